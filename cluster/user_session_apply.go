package cluster

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// maxSessions limits the sessions of one user. The one that was used least recently ends first.
const maxSessions = 20

// applySession applies commands about sessions, the sign-in policy and the key of the console.
func (d *Database) applySession(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_SignInPolicySet:
		return d.signInPolicySet(c, k.SignInPolicySet)
	case *pb.Command_SessionsSeen:
		return d.sessionsSeen(c, k.SessionsSeen)
	case *pb.Command_AccessEnd:
		return d.accessEnd(c, k.AccessEnd)
	case *pb.Command_ConsoleKeySet:
		return d.consoleKeySet(k.ConsoleKeySet)
	}
	return nil
}

// RecordOfSession returns the record of a session, or nil. ended distinguishes a session that has no record any more from one
// that has none yet.
func RecordOfSession(s *pb.State, user, id string, untilMs int64) (record *pb.Session, ended bool) {
	all := s.Sessions[user]
	for _, open := range all.GetOpen() {
		if open.Id == id {
			return open, false
		}
	}
	return nil, untilMs <= all.GetEndedUntilMs()
}

// SessionIsIdle reports whether a session has not been used for the idle timeout.
func SessionIsIdle(s *pb.State, session *pb.Session, nowMs int64) bool {
	limit := IdleTimeout(s).Milliseconds()
	return limit > 0 && !session.Display && nowMs-session.ActiveMs >= limit
}

// endSessions removes the records that match, and notes that their cookies are not merely unrecorded.
func endSessions(all *pb.UserSessions, matches func(*pb.Session) bool) {
	all.Open = slices.DeleteFunc(all.Open, func(open *pb.Session) bool {
		if !matches(open) {
			return false
		}
		all.EndedUntilMs = max(all.EndedUntilMs, open.UntilMs)
		return true
	})
}

func (d *Database) sessionsOf(user string) *pb.UserSessions {
	if d.s.Sessions == nil {
		d.s.Sessions = map[string]*pb.UserSessions{}
	}
	if d.s.Sessions[user] == nil {
		d.s.Sessions[user] = &pb.UserSessions{}
	}
	return d.s.Sessions[user]
}

// maxUsersWithSessions is for how many users the database remembers ended sessions.
const maxUsersWithSessions = 10_000

// forgetExpiredSessions keeps the note that they have ended while there is space. Otherwise a clock that was ahead would revive
// the cookies that were signed out.
func (d *Database) forgetExpiredSessions(nowMs int64) {
	isFull := len(d.s.Sessions) > maxUsersWithSessions
	maps.DeleteFunc(d.s.Sessions, func(_ string, all *pb.UserSessions) bool {
		endSessions(all, func(open *pb.Session) bool { return open.UntilMs <= nowMs })
		return isFull && len(all.Open) == 0 && inFuture(nowMs, all.EndedUntilMs)
	})
}

func (d *Database) sessionsSeen(c *pb.Command, k *pb.SessionsSeen) *pb.Result {
	for _, seen := range k.Sessions {
		record, ended := RecordOfSession(d.s, seen.User, seen.Id, seen.UntilMs)
		switch {
		case record == nil && !ended:
			d.addSession(proto.CloneOf(seen))
		case record != nil && seen.ActiveMs > record.ActiveMs:
			record.ActiveMs = seen.ActiveMs
			record.Address = seen.Address
		}
	}
	d.forgetExpiredSessions(c.AtMs)
	return ok()
}

func (d *Database) addSession(session *pb.Session) {
	all := d.sessionsOf(session.User)
	if len(all.Open) >= maxSessions {
		leastUsed := slices.MinFunc(all.Open, func(a, b *pb.Session) int { return cmp.Compare(a.ActiveMs, b.ActiveMs) })
		endSessions(all, func(open *pb.Session) bool { return open == leastUsed })
	}
	session.Gossip = d.s.GetCluster().GetTrust().GetGossip()
	all.Open = append(all.Open, session)
}

func (d *Database) accessEnd(c *pb.Command, k *pb.AccessEnd) *pb.Result {
	all := d.sessionsOf(k.User)
	all.EndedUntilMs = max(all.EndedUntilMs, k.SessionsUntilMs)
	endSessions(all, func(open *pb.Session) bool {
		return open.UntilMs <= k.SessionsUntilMs || slices.Contains(k.Sessions, open.Id)
	})
	d.forgetExpiredSessions(c.AtMs)
	revoked := 0
	for _, hash := range k.Certificates {
		t := d.trust()
		certificate := certificateOf(t, hash)
		if certificate == nil || certificate.User != k.User || certificate.RevokedMs != 0 {
			continue
		}
		revoked++
		certificate.RevokedMs = max(c.AtMs, 1)
		if len(certificate.AccountStamp) > 0 { // as in signOut
			t.Administrators = slices.DeleteFunc(t.Administrators, func(other *pb.Administrator) bool { return other == certificate })
		}
	}
	if revoked > 0 {
		d.event(c, k.User, catalog.UserSignedOutAccessFiles.With(revoked, k.User))
	}
	return ok()
}

func (d *Database) signInPolicySet(c *pb.Command, k *pb.SignInPolicySet) *pb.Result {
	for _, all := range d.s.Sessions { // a longer timeout must not revive them
		endSessions(all, func(open *pb.Session) bool { return SessionIsIdle(d.s, open, c.AtMs) })
	}
	if d.s.SignInPolicy == nil {
		d.s.SignInPolicy = &pb.SignInPolicy{}
	}
	if k.Policy != nil {
		proto.Merge(d.s.SignInPolicy, k.Policy)
	}
	d.event(c, d.s.GetCluster().GetName(), catalog.SignInPolicySet.With(UserRoleWord(SecondFactorFrom(d.s)), IdleTimeout(d.s)))
	return ok()
}

// consoleKeySet accepts one key for each CA, so that nodes may propose one at the same time.
func (d *Database) consoleKeySet(k *pb.ConsoleKey) *pb.Result {
	if len(k.Seed) == 0 {
		return refuse(pb.Code_CODE_INVALID, catalog.ConsoleKeyMissing.With())
	}
	if k.Authority == OldestAuthority(d.s) && k.Authority != d.s.ConsoleKey.GetAuthority() {
		d.s.ConsoleKey = proto.CloneOf(k)
	}
	return ok()
}
