package signin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/member"
	"quorate/node/users/signin/ldap"
)

// SessionTime is the lifetime of a session in the console.
const SessionTime = 12 * time.Hour

// recheckTimeout limits one pass over the users of a directory.
const recheckTimeout = 50 * time.Second

// outage is how long the users of a directory could not be checked, as far as this node knows.
type outage struct {
	since    map[string]time.Time // by user
	reported bool
}

// recheckDirectories looks up the signed-in users of LDAP directories periodically, while this node leads.
func (s *Service) recheckDirectories(m *member.Member) {
	outages := map[string]*outage{}
	for receive(m.Ctx, time.After(s.RecheckEvery)) {
		previous := outages
		outages = map[string]*outage{}
		if m.LeaderNode() != m.ID.NodeID {
			continue
		}
		var all sync.WaitGroup
		for d, users := range signedInUsers(m, time.Now()) {
			o := previous[d.Name]
			if o == nil {
				o = &outage{}
			}
			outages[d.Name] = o
			all.Go(func() { s.recheckDirectory(m, d, users, o) })
		}
		all.Wait()
	}
}

// signedInUsers returns copies of the LDAP directories, each with the users who may have a session or a
// certificate.
func signedInUsers(m *member.Member, now time.Time) map[*pb.UserDirectory][]*pb.Account {
	out := map[*pb.UserDirectory][]*pb.Account{}
	m.DB.View(func(s *pb.State) {
		certified := map[string]bool{}
		for _, c := range s.GetCluster().GetTrust().GetAdministrators() {
			certified[c.User] = certified[c.User] || len(c.AccountStamp) > 0
		}
		for _, d := range s.UserDirectories {
			var users []*pb.Account
			for _, a := range s.Accounts {
				// The extra hour allows for the clocks of other nodes.
				active := certified[a.Name] || now.Sub(time.UnixMilli(a.SignedInMs)) < SessionTime+time.Hour
				if a.Directory == d.Name && d.Ldap != nil && len(a.Groups) > 0 && active {
					users = append(users, proto.CloneOf(a))
				}
			}
			if len(users) > 0 {
				out[proto.CloneOf(d)] = users
			}
		}
	})
	return out
}

func (s *Service) recheckDirectory(m *member.Member, d *pb.UserDirectory, users []*pb.Account, o *outage) {
	ctx, cancel := context.WithTimeout(m.Ctx, recheckTimeout)
	defer cancel()
	conn, connectErr := ldap.Connect(ctx, d)
	if connectErr == nil {
		defer conn.Close()
	}
	var failure error
	unchecked := map[string]time.Time{}
	for _, a := range users {
		change, err := &pb.AccountRecheck{Name: a.Name, Stamp: a.Stamp}, connectErr
		if err == nil {
			var reason message.Text
			change.Groups, reason, err = lookUpAgain(conn, d, a)
			change.Reason, change.CodedReason = messagepb.Split(reason)
		}
		if err != nil {
			if failure, unchecked[a.Name] = err, o.since[a.Name]; unchecked[a.Name].IsZero() {
				unchecked[a.Name] = time.Now()
			}
			if time.Since(unchecked[a.Name]) < s.OutageGrace {
				continue
			}
			change.Reason, change.CodedReason = messagepb.Split(catalog.AccountUnconfirmed.With())
		}
		if slices.Equal(change.Groups, a.Groups) {
			continue
		}
		if _, err := m.Propose(m.Ctx, &pb.Command{Kind: &pb.Command_AccountRecheck{AccountRecheck: change}}); err != nil {
			s.log.Warn("cannot record the change of a directory's user", zap.String("user", a.Name), zap.Error(err))
		}
	}
	o.since = unchecked
	if failure == nil {
		o.reported = false
	} else if !o.reported {
		o.reported = warn(m, d.Name,
			catalog.DirectoryUnreachable.With(d.Name, fmt.Sprintf("%.0f", s.OutageGrace.Minutes()), oneLine(failure))) == nil
	}
}

// lookUpAgain returns the groups of a user that have a role, or the reason why the user has no access.
func lookUpAgain(conn *ldap.Conn, d *pb.UserDirectory, a *pb.Account) (groups []string, reason message.Text, err error) {
	u, err := conn.FindAgain(strings.TrimPrefix(a.Name, d.Name+`\`), a.Subject)
	switch {
	case errors.Is(err, ldap.ErrNoUser):
		return nil, catalog.UserGoneFromDirectory.With(), nil
	case errors.Is(err, ldap.ErrAmbiguous):
		return nil, catalog.UserAmbiguousInDirectory.With(), nil
	case err != nil:
		return nil, message.Text{}, err
	case u.ExpiryUnknown && time.Since(time.UnixMilli(a.SignedInMs)) > SessionTime: // only a bind reveals an expiry
		return nil, catalog.ExpiryUnknown.With(), nil
	case u.Disabled:
		return nil, catalog.DisabledInDirectory.With(), nil
	}
	groups, err = conn.GroupsOf(u)
	return cluster.MappedGroups(d, groups), message.Text{}, err
}
