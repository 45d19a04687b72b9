package signin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/node/member"
	"quorate/node/users/signin/throttle"
)

// The numbers of failures that are allowed within throttle.Window.
const (
	// maxUserFailures applies to each usual place of a user, and to all other places together.
	maxUserFailures = 10
	// maxSourceFailures applies to all names that a source tries, except those whose usual place it is.
	maxSourceFailures = 20
)

// login is a typed name: USER, DOMAIN\USER or USER@DOMAIN.
type login struct {
	user, domain string
	principal    string // the whole name, if it has the form USER@DOMAIN
}

func parseLogin(typed string) login {
	typed = names.Clean(typed)
	if domain, user, is := strings.Cut(typed, `\`); is {
		if domain == "." { // as in Windows, .\USER is a local user
			domain = ""
		}
		return login{user: user, domain: domain}
	}
	if at := strings.LastIndex(typed, "@"); at >= 0 {
		return login{user: typed[:at], domain: typed[at+1:], principal: typed}
	}
	return login{user: typed}
}

func (l login) unqualified() bool { return l.domain == "" && l.principal == "" }

// folded is the same for all ways to type a user's name. Upper case comes first, because some letters have two
// lower cases.
func (l login) folded() string { return strings.ToLower(strings.ToUpper(l.user)) }

// belongsTo reports whether the typed domain is a name of the directory.
func (l login) belongsTo(d *pb.UserDirectory) bool {
	return slices.ContainsFunc(append([]string{d.Name}, d.Ldap.GetDomains()...), func(name string) bool {
		return strings.EqualFold(name, l.domain)
	})
}

// trial is one attempt while it is checked.
type trial struct {
	Attempt
	service *Service
	m       *member.Member
	login   login

	account     *pb.Account         // a copy of the local user with the typed name, or of the user whose first factor was right
	directories []*pb.UserDirectory // copies of the LDAP directories in which the name may be
	place       string              // the origin, if it is a usual place of the user
	found       string              // the name of the user whom a directory has found
	multiFactor bool                // a provider has checked a second factor
	reserved    []throttle.Limit
}

// load reads what the attempt needs from the replica.
func (t *trial) load() {
	t.account = nil
	t.directories = nil
	t.place = ""
	t.m.DB.View(func(s *pb.State) {
		if t.Stamp != nil {
			t.account = proto.CloneOf(s.Accounts[t.User])
		} else if a := cluster.AccountNamed(s, t.login.user); a != nil && a.Directory == "" && t.login.unqualified() {
			t.account = proto.CloneOf(a)
		}
		var others []*pb.UserDirectory
		for _, name := range slices.Sorted(maps.Keys(s.UserDirectories)) {
			switch d := s.UserDirectories[name]; {
			case d.Ldap == nil:
			case t.login.unqualified() || t.login.belongsTo(d):
				t.directories = append(t.directories, proto.CloneOf(d))
			case t.login.principal != "": // a principal name may have any suffix
				others = append(others, proto.CloneOf(d))
			}
		}
		if len(t.directories) == 0 {
			t.directories = others
		}
		t.place = t.usualPlace(func(hash []byte) bool {
			for _, a := range s.Accounts {
				if (t.account == nil && a.Directory != "" || a.Name == t.account.GetName()) && hasPlace(a, hash) {
					return true
				}
			}
			return false
		})
	})
}

// places returns the names of the attempt's origin, the most specific first. A browser is recognized even if
// it shares its address with a stranger.
func (t *trial) places() (places []string) {
	if t.Browser != "" {
		places = append(places, "browser "+t.Browser)
	}
	return append(places, "source "+throttle.SourceOf(t.Address))
}

// placeHash is how an account stores a place. It includes the typed name, so that the usual places of a
// directory's user are known before the directory is asked.
func (t *trial) placeHash(place string) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", t.login.folded(), place))
	return sum[:16]
}

func (t *trial) placeHashes() (hashes [][]byte) {
	for _, place := range t.places() {
		hashes = append(hashes, t.placeHash(place))
	}
	return hashes
}

func (t *trial) usualPlace(known func(hash []byte) bool) string {
	for _, place := range t.places() {
		if known(t.placeHash(place)) {
			return place
		}
	}
	return ""
}

func hasPlace(a *pb.Account, hash []byte) bool {
	return slices.ContainsFunc(a.GetPlaces(), func(place []byte) bool { return bytes.Equal(place, hash) })
}

// limits returns the limits of the attempt. Failures elsewhere do not count at a usual place, so a stranger
// cannot lock a user out there.
func (t *trial) limits() []throttle.Limit {
	user := throttle.Limit{Key: throttle.KeyOf("user", t.login.folded(), t.place), Failures: maxUserFailures}
	if t.place != "" {
		return []throttle.Limit{user}
	}
	return []throttle.Limit{user, sourceLimit(t.Address)}
}

func sourceLimit(address string) throttle.Limit {
	return throttle.Limit{Key: throttle.KeyOf("source", throttle.SourceOf(address)), Failures: maxSourceFailures}
}

func (t *trial) gates() gates {
	if t.place != "" {
		return t.service.usual
	}
	return t.service.strange
}

// knownName returns the name of the user for logs and events. It is empty for an unknown name, which may be a
// password.
func (t *trial) knownName() string {
	if t.account != nil {
		return t.account.Name
	}
	return t.found
}

func (t *trial) run(ctx context.Context) (Result, error) {
	current := isCurrent(ctx, t.m)
	t.load() // the user may have been added on another node a moment ago
	if t.Stamp != nil {
		if t.account == nil || !bytes.Equal(t.Stamp, t.account.Stamp) {
			return Result{}, ErrWrong
		}
		return t.finish(ctx, current)
	}
	// Samba ignores what follows a NUL in a filter, even if that is escaped.
	if t.Password == "" || t.login.user == "" || strings.ContainsFunc(t.login.user+t.login.domain, unicode.IsControl) {
		return Result{}, ErrWrong
	}
	// An unqualified name takes the same steps whether or not it is a local user's, so that neither the
	// duration nor the error reveals that.
	if t.login.unqualified() {
		if err := t.checkLocalPassword(ctx); err == nil {
			return t.finish(ctx, current)
		} else if !errors.Is(err, ErrWrong) {
			return Result{}, err
		}
	}
	return t.askDirectories(ctx, current)
}

// currentTimeout limits the wait for a leader, so that local users can sign in without one.
const currentTimeout = 8 * time.Second

// isCurrent waits until the replica is current, and reports whether it is. It does not wait without quorum.
func isCurrent(ctx context.Context, m *member.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, currentTimeout)
	defer cancel()
	return hasQuorum(m) && m.Barrier(ctx) == nil
}

func hasQuorum(m *member.Member) bool {
	votes := m.Votes()
	return votes.Have >= votes.Needed
}
