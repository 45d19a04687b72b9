package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func user(name, cert string, role pb.UserRole, renews string) *pb.Command {
	return &pb.Command{AtMs: 1000, AskedBy: "root@s1", Kind: &pb.Command_AdministratorAdd{AdministratorAdd: &pb.AdministratorAdd{
		Administrator: &pb.Administrator{User: name, Certificate: []byte(cert), Authority: 1, UntilMs: 2000, Role: role}, Renews: []byte(renews),
	}}}
}

func revoke(name string) *pb.Command {
	return &pb.Command{AtMs: 1500, Kind: &pb.Command_AdministratorRemove{AdministratorRemove: &pb.AdministratorRemove{User: name}}}
}

// TestRolesOfUsers checks that a user has one role, which a renewal keeps and a revocation ends.
func TestRolesOfUsers(t *testing.T) {
	d := newDB(t)
	s := d.State()
	s.Cluster.Trust = FirstTrust([]byte("ca"))
	const reader, operator, admin = pb.UserRole_USER_ROLE_READER, pb.UserRole_USER_ROLE_OPERATOR, pb.UserRole_USER_ROLE_ADMIN
	has := func(name, cert string, want pb.UserRole) {
		t.Helper()
		if role, err := RoleOfUser(s, name, []byte(cert)); err != nil || role != want || AdmitsAdministrator(s, name, 0, []byte(cert)) != nil {
			t.Errorf("%s has by %s the role %v, %v; want %v", name, cert, role, err, want)
		}
	}
	hasNone := func(name, cert string) {
		t.Helper()
		if role, err := RoleOfUser(s, name, []byte(cert)); err == nil || AdmitsAdministrator(s, name, 0, []byte(cert)) == nil {
			t.Errorf("user %s with the certificate %s has the role %v or is admitted, want a refusal", name, cert, role)
		}
	}
	hasNone("anna", "1")
	d.must(user("anna", "1", reader, ""))
	d.must(user("anna", "2", reader, ""))
	d.refused(user("anna", "3", admin, ""), "has the role reader")
	has("anna", "1", reader)
	// A renewed certificate keeps the role of the previous certificate, regardless of the role in the
	// command.
	d.must(user("anna", "4", admin, "1"))
	has("anna", "4", reader)
	d.refused(user("ben", "5", admin, "9"), "revoked")
	if n := d.must(revoke("anna")).Number; n != 3 {
		t.Errorf("revoking anna revoked %d certificates, want 3", n)
	}
	for _, cert := range []string{"1", "2", "4"} {
		hasNone("anna", cert)
	}
	d.refused(user("anna", "6", reader, "1"), "revoked")
	d.refused(revoke("anna"), "no valid certificate")
	d.must(user("anna", "7", operator, ""))
	has("anna", "7", operator)
	hasNone("anna", "1")
}

// TestRolesNeedAListOfAllUsers checks that roles are refused while unlisted older certificates are valid. A
// reader whose certificate left the list would otherwise be treated as an administrator.
func TestRolesNeedAListOfAllUsers(t *testing.T) {
	d := newDB(t)
	s := d.State()
	d.refused(user("rita", "1", pb.UserRole_USER_ROLE_READER, ""), "clusterctl trust rotate")
	d.must(authority("new", "old"))
	d.refused(user("rita", "1", pb.UserRole_USER_ROLE_READER, ""), "clusterctl trust rotate")
	// A listed administrator can still be revoked.
	d.must(user("anna", "2", pb.UserRole_USER_ROLE_ADMIN, ""))
	d.must(revoke("anna"))
	if _, err := RoleOfUser(s, "anna", []byte("2")); err == nil || AdmitsAdministrator(s, "anna", 0, []byte("2")) == nil {
		t.Error("a revoked certificate is still valid")
	}
	if role, err := RoleOfUser(s, "carl", []byte("9")); err != nil || role != pb.UserRole_USER_ROLE_ADMIN {
		t.Errorf("RoleOfUser of an administrator from an older version = %v, %v, want USER_ROLE_ADMIN", role, err)
	}
	s.Cluster.Trust = FirstTrust([]byte("ca"))
	s.Cluster.Format = MachineFormat - 1
	d.refused(user("rita", "1", pb.UserRole_USER_ROLE_READER, ""), "cluster upgrade")
}

// TestRevokedUsersDoNotCountTowardsTheLimit checks that revoked users do not use up the limit on certificates.
func TestRevokedUsersDoNotCountTowardsTheLimit(t *testing.T) {
	d := newDB(t)
	d.State().Cluster.Trust = FirstTrust([]byte("ca"))
	for i := range maxAdministrators {
		d.State().Cluster.Trust.Administrators = append(d.State().Cluster.Trust.Administrators,
			&pb.Administrator{User: "bot", Certificate: []byte{1, byte(i), byte(i >> 8)}, UntilMs: 2000})
	}
	d.refused(user("anna", "1", pb.UserRole_USER_ROLE_ADMIN, ""), "clusterctl user revoke")
	d.must(revoke("bot"))
	d.must(user("anna", "1", pb.UserRole_USER_ROLE_ADMIN, ""))
}

// TestEventsNameTheRequestingUser checks that events name the requesting user, and no user for the cluster's own
// actions.
func TestEventsNameTheRequestingUser(t *testing.T) {
	d := newDB(t)
	d.State().Cluster.Trust = FirstTrust([]byte("ca"))
	d.must(user("anna", "1", pb.UserRole_USER_ROLE_ADMIN, ""))
	d.must(revoke("anna"))
	events := d.State().Events
	added, removed := events[len(events)-2], events[len(events)-1]
	if added.Kind != "administrator-added" || added.By != "root@s1" || removed.By != "" {
		t.Errorf("events = %v, %v, want a user only in the first", added, removed)
	}
}
