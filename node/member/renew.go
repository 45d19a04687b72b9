package member

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
)

// RenewAuthority replaces the CA before it expires, and with it the certificates of all nodes. The leader
// calls it periodically.
func (m *Member) RenewAuthority(ctx context.Context, now time.Time) error {
	due, needed, err := authorityEnds(m.DB.Trust(), now)
	if err != nil || !due {
		return err
	}
	return m.Rotate(ctx, needed, func(*apipb.Progress) error { return nil })
}

// authorityEnds reports whether at most a third of the oldest CA's lifetime is left, and whether a user still
// needs that CA. User certificates are valid for a year, and the newest CA renews them. The clock may be wrong, so one that
// has expired counts until its user has a certificate of the newest CA.
func authorityEnds(t *pb.Trust, now time.Time) (due, needed bool, err error) {
	if len(t.GetAuthorities()) == 0 {
		return false, false, nil
	}
	oldest, err := x509.ParseCertificate(t.Authorities[0].Certificate)
	if err != nil || now.Before(trust.RenewableFrom(oldest)) {
		return false, false, err
	}
	newest := t.Authorities[len(t.Authorities)-1].Id
	isNew := func(a *pb.Administrator) bool { return a.Authority == newest && len(t.Authorities) > 1 }
	renewed := map[string]bool{}
	for _, a := range t.Administrators {
		renewed[a.User] = renewed[a.User] || isNew(a)
	}
	return true, t.Authorities[0].Unlisted || slices.ContainsFunc(t.Administrators, func(a *pb.Administrator) bool {
		replaced := renewed[a.User] && a.UntilMs <= now.UnixMilli()
		return a.RevokedMs == 0 && !isNew(a) && !replaced
	}), nil
}
