package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

const directoryUser = `corp\ben`

func setProvider(name, client string, add bool) *pb.Command {
	directory := &pb.UserDirectory{Name: name, Oidc: &pb.OidcSettings{ClientId: client}}
	return &pb.Command{Kind: &pb.Command_UserDirectorySet{UserDirectorySet: &pb.UserDirectorySet{Directory: directory, Add: add}}}
}

func grantToGroup(id string, role pb.UserRole) *pb.Command {
	group := &pb.DirectoryGroup{Id: id, Name: id, Grants: []*pb.Grant{{Role: role}}}
	return &pb.Command{Kind: &pb.Command_UserDirectoryGrant{UserDirectoryGrant: &pb.UserDirectoryGrant{Directory: "corp", Group: group}}}
}

func signInByDirectory(name, subject string) *pb.Command {
	account := &pb.Account{Name: name, Stamp: firstStamp, Directory: "corp", Subject: subject, Groups: []string{"it", "sales"}}
	return &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: &pb.AccountSignIn{Account: account}}}
}

// withDirectoryUser returns a database in which directoryUser has signed in with the subject 1, and is an operator by the group it.
func withDirectoryUser(t *testing.T) *db {
	d := withLocalUser(t)
	d.must(setProvider("corp", "client", true))
	d.must(grantToGroup("it", pb.UserRole_USER_ROLE_OPERATOR))
	d.must(signInByDirectory(directoryUser, "1"))
	return d
}

func TestDirectoryUserIsSignedOutOnlyForALostRole(t *testing.T) {
	recheck := func(groups ...string) *pb.Command {
		found := &pb.AccountRecheck{Name: directoryUser, Stamp: firstStamp, Groups: groups}
		return &pb.Command{Kind: &pb.Command_AccountRecheck{AccountRecheck: found}}
	}
	for name, c := range map[string]struct {
		change    *pb.Command
		role      string
		signedOut bool
	}{
		"a higher role":          {grantToGroup("it", pb.UserRole_USER_ROLE_ADMIN), "admin", false},
		"a lower role":           {grantToGroup("it", pb.UserRole_USER_ROLE_READER), "reader", true},
		"no role":                {grantToGroup("it", pb.UserRole_USER_ROLE_NONE), "none", true},
		"another group's role":   {grantToGroup("board", pb.UserRole_USER_ROLE_ADMIN), "operator", false},
		"still in the group":     {recheck("it"), "operator", false},
		"no longer in the group": {recheck("sales"), "none", true},
		"another sign-in":        {signInByDirectory(directoryUser, "1"), "operator", false},
		"new settings":           {setProvider("corp", "client", false), "operator", false},
	} {
		d := withDirectoryUser(t)
		d.must(c.change)
		a := d.State().Accounts[directoryUser]
		role, signedOut := GrantsText(AccountGrants(d.State(), a)).String(), !bytes.Equal(a.Stamp, firstStamp)
		if role != c.role || signedOut != c.signedOut {
			t.Errorf("%s: role %s, signed out = %v, want %s, %v", name, role, signedOut, c.role, c.signedOut)
		}
	}
}

func TestDirectoryUserIsIdentifiedByTheSubject(t *testing.T) {
	const renamed = `corp\benjamin`
	d := withDirectoryUser(t)
	d.refusedAs(signInByDirectory(directoryUser, "2"), catalog.NameOfOtherDirectoryUser.With(directoryUser))
	d.must(setAccount(&pb.AccountSet{Name: directoryUser, SecondFactor: &pb.SecondFactor{Key: "key"}}))
	d.must(signInByDirectory(renamed, "1"))
	accounts := d.State().Accounts
	if accounts[directoryUser] != nil || accounts[renamed].GetSecondFactor().GetKey() != "key" {
		t.Fatalf("accounts = %v, want only the new name, with the second factor", accounts)
	}
	if groups := accounts[renamed].Groups; !slices.Equal(groups, []string{"it"}) {
		t.Errorf("stored groups = %v, want only the one with a role", groups)
	}
	d.must(setAccount(&pb.AccountSet{Name: renamed, Disabled: new(true)}))
	d.refusedAs(signInByDirectory(directoryUser, "1"), catalog.UserDisabled.With(renamed))
}

func TestNewClientIDAllowsOneNewSubject(t *testing.T) {
	d := withDirectoryUser(t)
	d.must(setProvider("corp", "another client", false))
	d.must(signInByDirectory(directoryUser, "2"))
	if bytes.Equal(d.State().Accounts[directoryUser].Stamp, firstStamp) {
		t.Error("the sessions of the former subject are still valid")
	}
	d.refusedAs(signInByDirectory(directoryUser, "3"), catalog.NameOfOtherDirectoryUser.With(directoryUser))
}

func TestFullListDropsTheOldestUserWithoutASecondFactor(t *testing.T) {
	d := withDirectoryUser(t)
	d.must(setAccount(&pb.AccountSet{Name: directoryUser, SecondFactor: &pb.SecondFactor{Key: "key"}}))
	for i := 1; i < maxAccounts; i++ {
		name := fmt.Sprint(`corp\user`, i)
		d.State().Accounts[name] = &pb.Account{Name: name, Stamp: firstStamp, Directory: "corp", Subject: name, SignedInMs: int64(i)}
	}
	d.must(signInByDirectory(`corp\new`, "2"))
	for name, want := range map[string]bool{"anna": true, directoryUser: true, `corp\user1`: false, `corp\user2`: true, `corp\new`: true} {
		if _, kept := d.State().Accounts[name]; kept != want {
			t.Errorf("%s is stored = %v, want %v", name, kept, want)
		}
	}
}

func TestRemovedDirectoryTakesItsUsersAlong(t *testing.T) {
	d := withDirectoryUser(t)
	d.must(&pb.Command{Kind: &pb.Command_UserDirectoryRemove{UserDirectoryRemove: &pb.UserDirectoryRemove{Name: "corp"}}})
	if accounts := d.State().Accounts; len(accounts) != 1 || accounts["anna"] == nil {
		t.Errorf("accounts = %v, want only the local one", accounts)
	}
	d.refusedAs(signInByDirectory(directoryUser, "1"), catalog.NoSuchDirectory.With("corp"))
	d.refusedAs(setProvider("corp", "client", false), catalog.NoSuchDirectory.With("corp"))
}

func TestDirectoriesAreLimited(t *testing.T) {
	d := withLocalUser(t)
	for i := range maxUserDirectories {
		d.must(setProvider(fmt.Sprint("corp", i), "client", true))
	}
	d.refusedAs(setProvider("more", "client", true), catalog.TooManyDirectories.With(maxUserDirectories))
}
