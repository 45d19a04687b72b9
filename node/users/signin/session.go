package signin

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Session is what the cookie of a session says.
type Session struct {
	ID, User   string
	Credential []byte
	// Since is the sign-in. Until is SessionTime later, or else after that of all ended sessions, which tells it from them.
	Since, Until time.Time
	// NewestNode is the highest ID of a node at the sign-in, or 0 in the cookie of an older version.
	NewestNode           uint64
	Display, Provisional bool
}

// InTime reports whether a session that began at since has not expired. One that began in the future is from a wrong clock, and
// would last until then.
func InTime(since, now time.Time) bool {
	age := now.Sub(since)
	return age > -cluster.ClockSkew && age < SessionTime
}

// record returns the record of a session that was not used after its sign-in.
func (s Session) record() *pb.Session {
	since := s.Since.UnixMilli()
	return &pb.Session{
		Id: s.ID, User: s.User, Credential: s.Credential, SinceMs: since, UntilMs: s.Until.UnixMilli(), ActiveMs: since, Display: s.Display,
	}
}

// Reasons for which a session is not valid.
var (
	errEnded       = catalog.SessionEnded.Err()
	errIdle        = catalog.SessionIdle.Err()
	errProvisional = catalog.QuorumIsBack.Err()
)

// NewSession returns a session that begins now, without its ID and credential.
func (s *Service) NewSession(user string) Session {
	now := time.Now().Truncate(time.Second)
	session := Session{User: user, Since: now, Until: now.Add(SessionTime)}
	s.view(func(state *pb.State) {
		for id := range state.Nodes {
			session.NewestNode = max(session.NewestNode, id)
		}
		if ended := time.UnixMilli(state.Sessions[user].GetEndedUntilMs()); !session.Until.After(ended) {
			session.Until = ended.Truncate(time.Second).Add(time.Second)
		}
	})
	return session
}

// view reads the replica, if this node is in a cluster.
func (s *Service) view(read func(*pb.State)) {
	if m, err := s.member(); err == nil {
		m.DB.View(read)
	}
}

// IdleTimeout returns how long a session lasts without activity, or 0 for no limit.
func (s *Service) IdleTimeout() (limit time.Duration) {
	s.view(func(state *pb.State) { limit = cluster.IdleTimeout(state) })
	return limit
}

// CheckSession returns an error if a session was ended or is idle. It needs no quorum.
func (s *Service) CheckSession(session Session) error {
	m, err := s.member()
	if err != nil {
		return err
	}
	if session.Provisional && hasQuorum(m) && m.LeaderNode() != 0 {
		return errProvisional
	}
	known := session.record()
	known.ActiveMs = max(known.ActiveMs, s.activity.of(session.ID).GetActiveMs())
	m.DB.View(func(state *pb.State) {
		record, ended := cluster.RecordOfSession(state, known.User, known.Id, known.UntilMs)
		known.ActiveMs = max(known.ActiveMs, record.GetActiveMs())
		// Only the nodes of that time were told if a session without a record was ended.
		addedLater := session.NewestNode != 0 && m.ID.NodeID > session.NewestNode
		switch {
		case ended || record == nil && addedLater:
			err = errEnded
		case cluster.SessionIsIdle(state, known, time.Now().UnixMilli()):
			err = errIdle
		}
	})
	return err
}

// UseSession notes that the user of a valid session has done something.
func (s *Service) UseSession(session Session, address, userAgent string) {
	used := session.record()
	used.ActiveMs = time.Now().UnixMilli()
	used.Address, _, _ = net.SplitHostPort(address)
	used.Browser = browserName(userAgent)
	s.activity.set(used)
}

// browserName shortens a User-Agent to what lets users recognize their sessions. Most browsers also name those from which they
// descend, so the order matters.
func browserName(userAgent string) string {
	first := func(names [][2]string) string {
		for _, name := range names {
			if strings.Contains(userAgent, name[0]) {
				return name[1]
			}
		}
		return ""
	}
	browser := first([][2]string{{"Edg/", "Edge"}, {"Firefox/", "Firefox"}, {"Chrome/", "Chrome"}, {"Safari/", "Safari"}})
	system := first([][2]string{
		{"Windows", "Windows"}, {"Android", "Android"}, {"like Mac OS X", "iOS"}, {"Mac OS X", "macOS"}, {"Linux", "Linux"},
	})
	if browser != "" && system != "" {
		return browser + ", " + system
	}
	return cmp.Or(browser, fmt.Sprintf("%.40s", strings.ToValidUTF8(userAgent, "?")))
}

// WatchSignOuts names the function that knows the sessions that were ended on this node. Record ends them in the database.
func (s *Service) WatchSignOuts(signedOut func(*pb.Session) bool) {
	s.activity.mu.Lock()
	defer s.activity.mu.Unlock()
	s.activity.signedOut = signedOut
}

// maxActive bounds the memory of activity while the database cannot limit the sessions of a user.
const maxActive = 20_000

// activity is what this node knows about sessions, ahead of the database.
type activity struct {
	mu        sync.Mutex
	latest    map[string]*pb.Session // by ID; a value is never changed
	signedOut func(*pb.Session) bool
}

func (a *activity) of(id string) *pb.Session {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.latest[id]
}

func (a *activity) set(used *pb.Session) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.latest == nil {
		a.latest = map[string]*pb.Session{}
	}
	if len(a.latest) < maxActive || a.latest[used.Id] != nil {
		a.latest[used.Id] = used
	}
}

// unexpired forgets the sessions that have expired, and returns the others.
func (a *activity) unexpired() []*pb.Session {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now().UnixMilli()
	maps.DeleteFunc(a.latest, func(_ string, used *pb.Session) bool { return used.UntilMs <= now })
	return slices.Collect(maps.Values(a.latest))
}

func (a *activity) forget(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.latest, id)
}

func (a *activity) isSignedOut(session *pb.Session) bool {
	a.mu.Lock()
	signedOut := a.signedOut
	a.mu.Unlock()
	return signedOut != nil && signedOut(session)
}
