package cluster

import (
	"bytes"
	"crypto/sha256"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/resources"
)

// accountFormat is the first database format with accounts, directories and roles by tag.
const accountFormat = 16

// StampSize is the length of an account's stamp, in bytes. It differs from that of a certificate's hash, so
// that a session can contain either.
const StampSize = 16

// NextStamp returns the stamp that an account gets when its sessions are ended.
func NextStamp(stamp []byte) []byte {
	sum := sha256.Sum256(stamp)
	return sum[:StampSize]
}

// AccountNamed returns the account with a name in any letter case, or nil.
func AccountNamed(s *pb.State, name string) *pb.Account { return labelled(s.Accounts, name) }

// UserDirectoryNamed returns the directory with a name in any letter case, or nil.
func UserDirectoryNamed(s *pb.State, name string) *pb.UserDirectory {
	return labelled(s.UserDirectories, name)
}

// labelled finds an object in a map whose keys differ in more than letter case.
func labelled[V any](all map[string]*V, name string) *V {
	if v := all[name]; v != nil {
		return v
	}
	for key, v := range all {
		if resources.SameLabel(key, name) {
			return v
		}
	}
	return nil
}

// AccountGrants returns a copy of the roles of an account: its own, or those of its groups.
func AccountGrants(s *pb.State, a *pb.Account) []*pb.Grant {
	if a.Directory == "" {
		return cloneGrants(a.Grants)
	}
	return GroupGrants(s.UserDirectories[a.Directory], a.Groups)
}

// GrantsOfUser returns the current roles of a user. credential is the SHA-256 of the user's certificate, or
// the stamp that the user's account had at the sign-in. It returns an error if that is no longer valid.
func GrantsOfUser(s *pb.State, user string, credential []byte) ([]*pb.Grant, error) {
	account := s.Accounts[user]
	if len(credential) != StampSize {
		if _, err := RoleOfUser(s, user, credential); err != nil {
			return nil, err
		}
		certificate := certificateOf(s.GetCluster().GetTrust(), credential)
		if len(certificate.GetAccountStamp()) == 0 {
			return CertificateGrants(certificate), nil
		}
		credential = certificate.AccountStamp
	}
	if account == nil || account.Disabled || !bytes.Equal(account.Stamp, credential) {
		return nil, catalog.SessionsEnded.Err(user)
	}
	return AccountGrants(s, account), nil
}

// MappedGroups returns those of a user's groups that have a role in a directory.
func MappedGroups(directory *pb.UserDirectory, groups []string) (out []string) {
	for _, g := range directory.GetGroups() {
		if slices.Contains(groups, g.Id) {
			out = append(out, g.Id)
		}
	}
	return out
}

// isLocalAdministrator reports whether an account can administer the whole cluster while directories are down.
func isLocalAdministrator(a *pb.Account) bool {
	return a.Directory == "" && !a.Disabled && grantsInclude(a.Grants, []*pb.Grant{{Role: pb.UserRole_USER_ROLE_ADMIN}})
}

// hasLocalAdministrator reports whether there is a local administrator other than the named one.
func hasLocalAdministrator(s *pb.State, except string) bool {
	for name, a := range s.Accounts {
		if name != except && isLocalAdministrator(a) {
			return true
		}
	}
	return false
}
