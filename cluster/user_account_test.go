package cluster

import (
	"bytes"
	"fmt"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

var firstStamp = bytes.Repeat([]byte{1}, StampSize)

func withLocalUser(t *testing.T) *db {
	d := newDB(t)
	d.State().Cluster.Trust = FirstTrust([]byte("ca"))
	d.must(&pb.Command{Kind: &pb.Command_AccountAdd{AccountAdd: &pb.AccountAdd{ByRoot: true, Account: &pb.Account{
		Name: "anna", Stamp: firstStamp, PasswordHash: "hash", Grants: []*pb.Grant{{Role: pb.UserRole_USER_ROLE_OPERATOR, Tag: "web"}},
		SecondFactor: &pb.SecondFactor{Key: "key", RecoveryCodes: [][]byte{[]byte("one"), []byte("two")}},
	}}}})
	return d
}

// TestOneTimeCodesAreUsedOnce covers two nodes that have both accepted a code before either has recorded it.
func TestOneTimeCodesAreUsedOnce(t *testing.T) {
	d := withLocalUser(t)
	for i, c := range []struct {
		step     uint64
		recovery string
		valid    bool
	}{{7, "", true}, {7, "", false}, {6, "", false}, {0, "", false}, {0, "one", true}, {0, "one", false}, {8, "", true}, {0, "two", true}} {
		res := d.applyAccount(&pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: &pb.AccountSignIn{
			Account: &pb.Account{Name: "anna", Stamp: firstStamp}, TotpStep: c.step, RecoveryCode: []byte(c.recovery),
		}}})
		if (res.Code == pb.Code_CODE_OK) != c.valid {
			t.Errorf("sign-in %d with the step %d and the recovery code %q = %v, want valid = %v", i, c.step, c.recovery, res, c.valid)
		}
	}
}

func TestCertificatesOfAnAccountAreLimited(t *testing.T) {
	d := withLocalUser(t)
	for i := range maxLogins + 1 {
		login := user("anna", fmt.Sprint(i), pb.UserRole_USER_ROLE_NONE, "")
		login.GetAdministratorAdd().Administrator.AccountStamp = firstStamp
		d.must(login)
	}
	d.must(user("anna", "renewed", pb.UserRole_USER_ROLE_ADMIN, "5"))
	for certificate, want := range map[string]string{"0": "none", "1": "none", "2": `operator for the tag "web"`} {
		if grants, err := GrantsOfUser(d.State(), "anna", []byte(certificate)); GrantsText(grants).String() != want {
			t.Errorf("the roles of certificate %s = %s, %v, want %s", certificate, GrantsText(grants).String(), err, want)
		}
	}
	if grants, err := GrantsOfUser(d.State(), "anna", []byte("renewed")); GrantsText(grants).String() != `operator for the tag "web"` {
		t.Errorf("the roles of a renewed certificate = %s, %v, want those of the account", GrantsText(grants).String(), err)
	}
}

// TestRolesByTagNeedTheirFormat checks that no record with roles by tag reaches a node that would ignore them.
func TestRolesByTagNeedTheirFormat(t *testing.T) {
	d := withLocalUser(t)
	d.State().Cluster.Format = accountFormat - 1
	for _, role := range []pb.UserRole{pb.UserRole_USER_ROLE_NONE, pb.UserRole_USER_ROLE_READER} {
		add := user("tina", "1", role, "")
		add.GetAdministratorAdd().Administrator.Grants = []*pb.Grant{{Role: pb.UserRole_USER_ROLE_ADMIN, Tag: "web"}}
		if res, err := d.Apply(add, 1); err == nil && res.Code == pb.Code_CODE_OK {
			t.Errorf("a certificate with the role %v and a role by tag was recorded in format %d", role, accountFormat-1)
		}
	}
}

func setAccount(k *pb.AccountSet) *pb.Command {
	return &pb.Command{Kind: &pb.Command_AccountSet{AccountSet: k}}
}

func addAccount(name string, role pb.UserRole, byRoot bool) *pb.Command {
	account := &pb.Account{Name: name, Stamp: firstStamp, PasswordHash: "hash", Grants: []*pb.Grant{{Role: role}}}
	return &pb.Command{Kind: &pb.Command_AccountAdd{AccountAdd: &pb.AccountAdd{Account: account, ByRoot: byRoot}}}
}

func removeAccount(name string, byRoot bool) *pb.Command {
	return &pb.Command{Kind: &pb.Command_AccountRemove{AccountRemove: &pb.AccountRemove{Name: name, ByRoot: byRoot}}}
}

func TestChangesThatEndTheSessionsOfAnAccount(t *testing.T) {
	reader := []*pb.Grant{{Role: pb.UserRole_USER_ROLE_READER}}
	for name, c := range map[string]struct {
		change    *pb.AccountSet
		signedOut bool
	}{
		"nothing":               {&pb.AccountSet{Disabled: new(false)}, false},
		"one more role":         {&pb.AccountSet{Grants: reader}, false},
		"only a lower role":     {&pb.AccountSet{Grants: reader, OnlyTheseGrants: true}, true},
		"a password":            {&pb.AccountSet{PasswordHash: "new"}, true},
		"another second factor": {&pb.AccountSet{SecondFactor: &pb.SecondFactor{Key: "new"}}, true},
		"no second factor":      {&pb.AccountSet{RemoveSecondFactor: true}, true},
		"disabled":              {&pb.AccountSet{Disabled: new(true)}, true},
	} {
		d := withLocalUser(t)
		c.change.Name = "anna"
		d.must(setAccount(c.change))
		if signedOut := !bytes.Equal(d.State().Accounts["anna"].Stamp, firstStamp); signedOut != c.signedOut {
			t.Errorf("%s: signed out = %v, want %v", name, signedOut, c.signedOut)
		}
	}
}

func TestOnlyRootMakesTheFirstAdministratorAndRemovesTheLast(t *testing.T) {
	const admin = pb.UserRole_USER_ROLE_ADMIN
	d := withLocalUser(t)
	promote := &pb.AccountSet{Name: "anna", Grants: []*pb.Grant{{Role: admin}}}
	d.refusedAs(addAccount("ben", admin, false), catalog.FirstAdministratorNeedsRoot.With())
	d.refusedAs(setAccount(promote), catalog.FirstAdministratorNeedsRoot.With())
	d.must(addAccount("ben", admin, true))
	d.refusedAs(addAccount("BEN", admin, true), catalog.UserExists.With("ben"))
	d.refusedAs(removeAccount("ben", false), catalog.LastAdministrator.With("ben"))
	d.refusedAs(setAccount(&pb.AccountSet{Name: "ben", Disabled: new(true)}), catalog.LastAdministrator.With("ben"))
	d.must(setAccount(promote))
	d.must(removeAccount("ben", false))
	d.must(removeAccount("anna", true))
	if accounts := d.State().Accounts; len(accounts) > 0 {
		t.Errorf("accounts = %v, want none", accounts)
	}
}

func TestAdministratorCannotChangeAnOwner(t *testing.T) {
	d := withLocalUser(t)
	refusal := catalog.OwnerNeedsRoot.With("ben")
	d.refusedAs(addAccount("ben", pb.UserRole_USER_ROLE_OWNER, false), refusal)
	d.must(addAccount("ben", pb.UserRole_USER_ROLE_OWNER, true))
	d.refusedAs(removeAccount("ben", false), refusal)
	d.refusedAs(setAccount(&pb.AccountSet{Name: "ben", PasswordHash: "new"}), refusal)
	own := &pb.AccountSet{Name: "ben", PasswordHash: "new", IfStamp: firstStamp}
	d.must(setAccount(own))
	d.refusedAs(setAccount(own), catalog.UserChanged.With("ben"))
}

func TestWrongCodesLockAnAccountUntilItIsUnlocked(t *testing.T) {
	d := withLocalUser(t)
	wrong := &pb.AccountWrongCodes{Name: "anna", Stamp: firstStamp, Count: MaxWrongCodes + 1}
	d.must(&pb.Command{Kind: &pb.Command_AccountWrongCodes{AccountWrongCodes: wrong}})
	right := &pb.AccountSignIn{Account: &pb.Account{Name: "anna", Stamp: firstStamp}, TotpStep: 1}
	signIn := &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: right}}
	d.refusedAs(signIn, catalog.CodeAlreadyUsed.With())
	d.must(setAccount(&pb.AccountSet{Name: "anna", Unlock: true}))
	d.must(signIn)
}
