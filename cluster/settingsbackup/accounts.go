package settingsbackup

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
)

// keepAccounts moves the local users, the directories and the rules for signing in from s to out.
func keepAccounts(out, s *pb.State, secrets bool) {
	out.Accounts, out.UserDirectories = s.Accounts, s.UserDirectories
	out.SignInPolicy = s.SignInPolicy
	// The users of a directory are recorded again when they sign in.
	maps.DeleteFunc(out.Accounts, func(_ string, a *pb.Account) bool { return a.Directory != "" })
	for _, a := range out.Accounts {
		a.SinceMs = 0
		a.SignedInMs = 0
		a.Places = nil
		a.WrongCodes = 0
		if !secrets {
			a.SecondFactor = nil
		} else if a.SecondFactor != nil {
			a.SecondFactor.UsedStep = 0
		}
	}
}

// accounts returns the steps for the directories, and for the local users who were saved with their passwords.
func accounts(now, saved *pb.State) (out []Step) {
	for _, name := range slices.Sorted(maps.Keys(saved.Accounts)) {
		if a := saved.Accounts[name]; a.PasswordHash != "" && cluster.AccountNamed(now, name) == nil {
			add := &pb.AccountAdd{Account: proto.CloneOf(a), ByRoot: true}
			_, _ = rand.Read(add.Account.Stamp) // no earlier session or access file fits the new stamp; Read never fails
			out = append(out, Step{"user " + name, &pb.Command{Kind: &pb.Command_AccountAdd{AccountAdd: add}}})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(saved.UserDirectories)) {
		d, is := proto.CloneOf(saved.UserDirectories[name]), proto.CloneOf(cluster.UserDirectoryNamed(now, name))
		set := &pb.UserDirectorySet{Directory: d, Add: is == nil}
		if is != nil { // an earlier restore may have lacked only the secret
			if is.Secret != "" || d.Secret == "" || !proto.Equal(is.Ldap, d.Ldap) || !proto.Equal(is.Oidc, d.Oidc) {
				continue
			}
			is.Secret, set.Directory = d.Secret, is
		}
		out = append(out, Step{"directory " + name, &pb.Command{Kind: &pb.Command_UserDirectorySet{UserDirectorySet: set}}})
	}
	return out
}

// missingSecrets describes what a backup without secrets cannot restore of users and directories.
func missingSecrets(now *pb.State, b *Backup) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(b.State.Accounts)) {
		if a := b.State.Accounts[name]; !b.Secrets && !a.Disabled && cluster.AccountNamed(now, name) == nil {
			out = append(out, fmt.Sprintf("the backup has no password for %s, who had the role %s: `clusterctl user add %s --ask-password`",
				name, cluster.GrantsText(a.Grants), shell.Quote(name)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b.State.UserDirectories)) {
		if !b.Secrets && cluster.UserDirectoryNamed(now, name).GetSecret() == "" {
			out = append(out, fmt.Sprintf("the backup has no secret for the directory %s: `clusterctl directory set %s --secret-file FILE`",
				name, shell.Quote(name)))
		}
	}
	return out
}
