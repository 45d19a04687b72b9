package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
)

// SignInFormat is the first database format with a sign-in policy, records of sessions, second factors of directories' users,
// and a key of the console.
const SignInFormat = 17

// MaxWrongCodes is the number of wrong codes in a row that lock a second factor (NIST SP 800-63B, "Rate Limiting").
const MaxWrongCodes = 100

// defaultIdleTimeout applies until an administrator sets another.
const defaultIdleTimeout = 30 * time.Minute

// IdleTimeout returns how long a session lasts without activity, or 0 for no limit. Before SignInFormat there is none, because
// a node does not learn of the activity on the others.
func IdleTimeout(s *pb.State) time.Duration {
	switch {
	case FormatOf(s) < SignInFormat:
		return 0
	case s.SignInPolicy == nil || s.SignInPolicy.IdleMs == nil:
		return defaultIdleTimeout
	}
	return time.Duration(*s.SignInPolicy.IdleMs) * time.Millisecond
}

// SecondFactorFrom returns the lowest role that needs a second factor, or the role none.
func SecondFactorFrom(s *pb.State) pb.UserRole {
	if s.SignInPolicy == nil || s.SignInPolicy.SecondFactorFrom == nil {
		return pb.UserRole_USER_ROLE_NONE
	}
	return *s.SignInPolicy.SecondFactorFrom
}

// NeedsSecondFactor reports whether one of some roles needs a second factor. A role by tag needs it like that for the whole cluster.
func NeedsSecondFactor(s *pb.State, grants []*pb.Grant) bool {
	if includeOwner(grants) {
		return true
	}
	lowest := roleRanks[SecondFactorFrom(s)]
	return lowest > 0 && slices.ContainsFunc(grants, func(g *pb.Grant) bool { return roleRanks[g.Role] >= lowest })
}

// mustSignInAgain reports whether a change of an account's roles ends its sessions and access files. Open streams and pages
// keep the rights with which they began, so they must end when rights are lost. And what a password alone has opened must not
// gain a role that needs a second factor.
func mustSignInAgain(s *pb.State, a *pb.Account, before, after []*pb.Grant) bool {
	if !grantsInclude(after, before) {
		return true
	}
	return a.SecondFactor == nil && NeedsSecondFactor(s, after) && !grantsInclude(before, after)
}

// OldestAuthority returns the ID of the oldest CA that is trusted. It changes at the end of a rotation.
func OldestAuthority(s *pb.State) uint64 {
	if all := s.GetCluster().GetTrust().GetAuthorities(); len(all) > 0 {
		return all[0].Id
	}
	return 1 // the ID that the CA in the nodes' files gets
}
