package member

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
)

// TestAuthorityIsReplacedBeforeItExpires checks when the CA is due for replacement, and that the old CA stays
// valid while a user needs it.
func TestAuthorityIsReplacedBeforeItExpires(t *testing.T) {
	a, err := trust.NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	first, second := &pb.Authority{Id: 1, Certificate: a.Certificate()}, &pb.Authority{Id: 2}
	user := func(authority uint64, years int, revoked int64) *pb.Administrator {
		return &pb.Administrator{Authority: authority, UntilMs: now.AddDate(years, 0, 0).UnixMilli(), RevokedMs: revoked}
	}
	for name, c := range map[string]struct {
		trust       *pb.Trust
		years       int
		due, needed bool
	}{
		"an older cluster":       {&pb.Trust{}, 14, false, false},
		"13 of 20 years":         {&pb.Trust{Authorities: []*pb.Authority{first}}, 13, false, false},
		"14 years, and no users": {&pb.Trust{Authorities: []*pb.Authority{first}}, 14, true, false},
		"a user": {
			&pb.Trust{Authorities: []*pb.Authority{first}, Administrators: []*pb.Administrator{user(1, 15, 0)}}, 14, true, true,
		},
		"a user of the first of two": {
			&pb.Trust{Authorities: []*pb.Authority{first, second}, Administrators: []*pb.Administrator{user(1, 15, 0)}}, 14, true, true,
		},
		"a user of the second": {
			&pb.Trust{Authorities: []*pb.Authority{first, second}, Administrators: []*pb.Administrator{user(2, 15, 0)}}, 14, true, false,
		},
		"a user who was revoked": {
			&pb.Trust{Authorities: []*pb.Authority{first}, Administrators: []*pb.Administrator{user(1, 15, 1)}}, 14, true, false,
		},
		"a certificate that has expired, if the clock is right": {
			&pb.Trust{Authorities: []*pb.Authority{first}, Administrators: []*pb.Administrator{user(1, 1, 0)}}, 14, true, true,
		},
		"a certificate that has expired, and was renewed": {
			&pb.Trust{Authorities: []*pb.Authority{first, second}, Administrators: []*pb.Administrator{user(1, 13, 0), user(2, 15, 0)}},
			14, true, false,
		},
		"users who are not listed": {
			&pb.Trust{Authorities: []*pb.Authority{{Certificate: a.Certificate(), Unlisted: true}, second}}, 14, true, true,
		},
	} {
		due, needed, err := authorityEnds(c.trust, now.AddDate(c.years, 0, 0))
		if err != nil || due != c.due || needed != c.needed {
			t.Errorf("%s: authorityEnds = due %v, needed %v, %v; want %v, %v, nil", name, due, needed, err, c.due, c.needed)
		}
	}
}
