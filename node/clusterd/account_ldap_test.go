package clusterd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/encoding/unicode"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/node/options"
	"quorate/node/users/signin"
	"quorate/test/kit/wait"
)

const directoryPassword = "Пароль of-the 1 user"

// quickRechecks returns a node that looks up its signed-in users often.
func quickRechecks(t *testing.T, outageGrace time.Duration, changes ...func(*options.Node)) *accountNode {
	n := startUnjoinedNode(t, t.TempDir(), changes...)
	n.signIn.RecheckEvery, n.signIn.OutageGrace = 200*time.Millisecond, outageGrace
	must(t, n.Found(t.Context(), "c", cluster.Format))
	must(t, n.current().admin.WaitLeader(t.Context()))
	return withAccounts(t, n)
}

func (a *accountNode) addDirectory(info *apipb.DirectoryInfo, secret, ca string) (*apipb.DirectoryInfo, error) {
	res, err := a.root.Accounts.DirectorySet(a.t.Context(),
		connect.NewRequest(&apipb.DirectorySetRequest{Directory: info, Add: true, Secret: secret, Ca: &ca}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

func (a *accountNode) grant(directory, group string, roles ...string) error {
	_, err := a.root.Accounts.DirectoryGrant(a.t.Context(),
		connect.NewRequest(&apipb.DirectoryGrantRequest{Directory: directory, Group: group, Grants: grantsOf(roles...)}))
	return err
}

// wantRights signs in with each name, and checks the rights of the session.
func (a *accountNode) wantRights(want, password string, typedNames ...string) {
	a.t.Helper()
	for _, name := range typedNames {
		if got, err := a.rightsOf(name, password); got != want {
			a.t.Errorf("rights after a sign-in as %s = %q, %v, want %q", name, got, err, want)
		}
	}
}

func (a *accountNode) wantRefusal(want error, password string, typedNames ...string) {
	a.t.Helper()
	for _, name := range typedNames {
		if got, err := a.rightsOf(name, password); !errors.Is(err, want) {
			a.t.Errorf("sign-in as %s with the password %q = %q, %v, want %v", name, password, got, err, want)
		}
	}
}

func inDomain(name string) string { return "CN=" + ldap.EscapeDN(name) + ",CN=Users,DC=corp,DC=test" }

func (s *directoryServer) addDomainUser(name, logon, password string) {
	s.t.Helper()
	encoded, err := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(`"` + password + `"`)
	must(s.t, err)
	s.add(inDomain(name), "objectClass", "user", "sAMAccountName", logon, "userPrincipalName", logon+".mail@example.test",
		"unicodePwd", encoded, "userAccountControl", "512")
}

func (s *directoryServer) addDomainGroup(name string, members ...string) {
	s.t.Helper()
	pairs := []string{"objectClass", "group", "sAMAccountName", name}
	for _, member := range members {
		pairs = append(pairs, "member", inDomain(member))
	}
	s.add(inDomain(name), pairs...)
}

// addDomain adds the directory hq, after the mistakes that an administrator may make.
func (a *accountNode) addDomain(dc *directoryServer) {
	t := a.t
	settings := &apipb.DirectoryInfo{Name: "hq", Servers: []string{dc.host + ":1, " + dc.host}, BindUser: `CORP\reader`}
	_, err := a.addDirectory(settings, bindPassword, "")
	wantError(t, "adding a directory whose CA is unknown", err, "--ca-file")
	_, err = a.addDirectory(settings, "a wrong password", dc.ca)
	wantError(t, "adding a directory with a wrong password", err, "refuses the bind user")
	info, err := a.addDirectory(settings, bindPassword, dc.ca)
	must(t, err)
	if info.Kind != "active-directory" || info.Base != "DC=corp,DC=test" || strings.Join(info.Domains, " ") != "CORP corp.test" {
		t.Errorf("the directory is %v, want Active Directory with its base and both names of the domain", info)
	}
	must(t, a.grant("hq", `corp\vm operators`, "operator"))
	must(t, a.grant("HQ", inDomain("Web (Team)"), "admin:web"))
	wantError(t, "a role for a wildcard", a.grant("hq", "VM*", "admin"), "no group")
	wantError(t, "a role for a distribution group", a.grant("hq", "News", "admin"), "distribution group")
}

func TestActiveDirectoryWithServer(t *testing.T) {
	dc := startSamba(t)
	dc.addDomainUser("reader", "reader", bindPassword)
	for name, logon := range map[string]string{"Smith, Anna (IT)": "anna", "Борис": "борис", "carl": "carl", "dora": "dora", "emil": "emil"} {
		dc.addDomainUser(name, logon, directoryPassword)
	}
	dc.addDomainGroup("Helpdesk", "Smith, Anna (IT)", "dora", "emil")
	dc.addDomainGroup("IT", "Helpdesk")
	dc.addDomainGroup("VM Operators", "IT")
	dc.addDomainGroup("Web (Team)", "Smith, Anna (IT)", "Борис")
	dc.add(inDomain("News"), "objectClass", "group", "groupType", "2")
	a := quickRechecks(t, time.Hour)
	a.addDomain(dc)

	a.wantRights(`operator hq\anna admin:web`, directoryPassword, "anna", ` corp\ANNA `, `hq\anna`, "anna@corp.test", "anna.mail@example.test")
	a.wantRights(`user hq\борис admin:web`, directoryPassword, "Борис")
	a.wantRefusal(signin.ErrNoRole, directoryPassword, "carl")
	a.wantRefusal(signin.ErrWrong, "", "anna", `CORP\anna`)
	a.wantRefusal(signin.ErrWrong, "a wrong password", "anna")
	a.wantRefusal(signin.ErrWrong, directoryPassword, "ann*", "anna)(objectClass=*", "anna\x00", `other\anna`, "anna@other.test")

	a.addUser("anna", "admin")
	a.wantRefusal(signin.ErrWrong, directoryPassword, "anna")
	a.wantRefusal(signin.ErrWrong, testPassword, `CORP\anna`)
	domainAnna := a.signedIn(`CORP\anna`, directoryPassword)
	domainAnna.open("/account/password").sees("This page is for local users")

	must(t, dc.admin.ModifyDN(ldap.NewModifyDNRequest(inDomain("VM Operators"), "CN=Renamed", true, "")))
	dc.replace(inDomain("Renamed"), "sAMAccountName", "Renamed")
	dc.addDomainGroup("VM Operators", "carl")
	a.wantRefusal(signin.ErrNoRole, directoryPassword, "carl")

	dora := a.signedIn("dora", directoryPassword)
	emil := a.signedIn("emil", directoryPassword)
	file := a.mustLogin("dora", directoryPassword)
	must(t, note(t, file, "x"))
	boris := a.signedIn("борис", directoryPassword)
	dc.replace(inDomain("dora"), "userAccountControl", "514")
	dc.replace(inDomain("emil"), "accountExpires", "130000000000000000") // in 2012
	dc.replace(inDomain("Web (Team)"), "member", inDomain("Smith, Anna (IT)"))
	wait.For(t, "the disabled, expired and removed members are signed out", func() bool {
		return !dora.isSignedIn() && !emil.isSignedIn() && !boris.isSignedIn()
	})
	wantRevoked(t, file)
	a.wantRefusal(signin.ErrWrong, directoryPassword, "dora", "emil")
	found, err := a.root.Accounts.DirectoryLookup(t.Context(),
		connect.NewRequest(&apipb.DirectoryLookupRequest{Directory: "hq", User: "dora"}))
	if err != nil || !found.Msg.Disabled || len(found.Msg.Grants) != 1 {
		t.Errorf("lookup of dora = %v, %v, want a disabled operator", found, err)
	}

	dc.stop()
	wait.For(t, "an event reports the outage", func() bool { return len(a.eventsOfKind("directory-unreachable")) == 1 })
	a.wantRights("administrator anna", testPassword, "anna")
	a.wantRefusal(signin.ErrUnreachable, directoryPassword, `CORP\anna`)
	if !domainAnna.isSignedIn() {
		t.Error("a short outage of the directory has ended a session")
	}
	must(t, a.grant("hq", "web (team)", "none:web"))
	if domainAnna.isSignedIn() {
		t.Error("the session is still valid after its group has lost a role")
	}
}

func inExample(rdn string) string { return rdn + ",dc=example,dc=test" }

// addExampleDirectory fills an OpenLDAP server, and adds it as the directory unix.
func (a *accountNode) addExampleDirectory(s *directoryServer, url string) {
	s.add("dc=example,dc=test", "objectClass", "domain")
	s.add(inExample("ou=people"), "objectClass", "organizationalUnit")
	for _, name := range []string{"anna", "ben"} {
		s.add(inExample("uid="+name+",ou=people"), "objectClass", "account", "objectClass", "shadowAccount", "userPassword", directoryPassword)
	}
	s.add(inExample("cn=it"), "objectClass", "groupOfNames", "member", inExample("uid=anna,ou=people"), "member", inExample("cn=ops"))
	s.add(inExample("cn=ops"), "objectClass", "groupOfNames", "member", inExample("cn=it"))
	s.add(inExample("cn=web"), "objectClass", "posixGroup", "gidNumber", "500", "memberUid", "ben")
	_, err := a.addDirectory(&apipb.DirectoryInfo{
		Name: "unix", Servers: []string{url}, BindUser: inExample("cn=admin"), Base: inExample("ou=people"),
	}, bindPassword, s.ca)
	must(a.t, err)
	must(a.t, a.grant("unix", "ops", "operator"))
	must(a.t, a.grant("unix", "web", "reader:web"))
}

func TestOpenLDAPWithServer(t *testing.T) {
	s, startTLS := startOpenLDAP(t)
	a := quickRechecks(t, time.Second)
	_, err := a.addDirectory(&apipb.DirectoryInfo{Name: "unix", Servers: []string{startTLS}, BindUser: inExample("cn=admin")},
		bindPassword, "")
	wantError(t, "StartTLS with an unknown CA", err, "--ca-file")
	a.addExampleDirectory(s, startTLS)
	a.wantRights(`operator unix\anna`, directoryPassword, "anna", "Anna@example.test")
	a.wantRights(`user unix\ben reader:web`, directoryPassword, "ben")
	a.wantRefusal(signin.ErrWrong, "", "anna")
	a.wantRefusal(signin.ErrWrong, directoryPassword, "a*")

	anna, ben := a.signedIn("anna", directoryPassword), a.signedIn("ben", directoryPassword)
	s.replace(inExample("uid=ben,ou=people"), "shadowExpire", "1")
	wait.For(t, "the expired user is signed out", func() bool { return !ben.isSignedIn() })
	if !anna.isSignedIn() {
		t.Fatal("another user was signed out too")
	}
	s.stop()
	wait.For(t, "a long outage ends the sessions", func() bool { return !anna.isSignedIn() })
}
