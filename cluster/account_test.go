package cluster

import (
	"bytes"
	"fmt"
	"testing"

	pb "quorate/cluster/clusterpb"
)

var firstStamp = bytes.Repeat([]byte{1}, StampSize)

func withLocalUser(t *testing.T) *db {
	d := newDB(t)
	d.State().Cluster.Trust = FirstTrust(Format, []byte("ca"))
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
		if grants, err := GrantsOfUser(d.State(), "anna", []byte(certificate)); GrantsText(grants) != want {
			t.Errorf("the roles of certificate %s = %s, %v, want %s", certificate, GrantsText(grants), err, want)
		}
	}
	if grants, err := GrantsOfUser(d.State(), "anna", []byte("renewed")); GrantsText(grants) != `operator for the tag "web"` {
		t.Errorf("the roles of a renewed certificate = %s, %v, want those of the account", GrantsText(grants), err)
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
