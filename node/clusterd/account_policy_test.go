package clusterd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	pb "quorate/cluster/clusterpb"
	"quorate/node/users/signin"
	"quorate/test/kit/wait"
)

func (a *accountNode) requireSecondFactor(role string) *apipb.SignInPolicyInfo {
	a.t.Helper()
	res, err := a.root.Accounts.SignInPolicySet(a.t.Context(), connect.NewRequest(&apipb.SignInPolicySetRequest{SecondFactor: role}))
	must(a.t, err)
	return res.Msg
}

func (a *accountNode) propose(c *pb.Command) {
	a.t.Helper()
	_, err := a.current().admin.Propose(a.t.Context(), c)
	must(a.t, err)
}

// enrolAtSignIn completes the page that demands a second factor, and returns the key and the recovery codes.
func (v *visitor) enrolAtSignIn() (key string, recovery []string) {
	v.a.t.Helper()
	ticket := v.sees("Your role needs a second factor").field("ticket")
	_, rest, _ := strings.Cut(v.page, `data-name="key">`)
	grouped, _, _ := strings.Cut(rest, "<")
	key = strings.ReplaceAll(grouped, " ", "")
	if v.isSignedIn() {
		v.a.t.Fatal("the user is signed in before the second factor is set up")
	}
	v.post("/signin", "ticket", ticket, "code", "wrong").sees("check the clock").sees(grouped)
	v.post("/signin", "ticket", ticket, "code", codeAt(v.a.t, key, time.Now())).sees("not shown again")
	recovery = recoveryCode.FindAllString(v.text(), -1)
	v.open("/account").sees("an authenticator app")
	return key, recovery
}

func TestRoleNeedsASecondFactor(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	a.addUser("ben", "reader", "operator:web")
	a.addUser("rita", "reader")
	old := a.mustLogin("anna", testPassword)
	if got := strings.Join(a.requireSecondFactor("operator").NotEnrolled, " "); got != "anna ben" {
		t.Errorf("the users without a second factor are %q, want anna and ben", got)
	}
	must(t, note(t, old, "an existing access file works"))

	anna := a.visit().post("/signin", "user", "anna", "password", testPassword)
	_, recovery := anna.enrolAtSignIn()
	anna.post("/account/second-factor", "remove", "yes", "password", testPassword, "current_code", recovery[0]).sees("not remove it")

	_, err := a.login("ben", testPassword, "")
	enrolment, is := errors.AsType[*client.EnrolmentError](err)
	if !is {
		t.Fatalf("the login of an operator by tag = %v, want an EnrolmentError", err)
	}
	server, err := client.FindLoginServer(t.Context(), a.opt.Listen)
	must(t, err)
	_, file, recovery, err := server.Enrol(t.Context(), "ben", testPassword, enrolment.Key, codeAt(t, enrolment.Key, time.Now()))
	must(t, err)
	own, err := using(t, file).Accounts.OwnAccount(t.Context(), connect.NewRequest(&apipb.OwnAccountRequest{}))
	if err != nil || !own.Msg.Account.SecondFactor || len(recovery) != 10 {
		t.Errorf("after the enrolment: %v, %v and %d recovery codes, want a second factor and 10", own, err, len(recovery))
	}
	const otherKey = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	_, _, _, err = server.Enrol(t.Context(), "ben", testPassword, otherKey, codeAt(t, otherKey, time.Now()))
	wantError(t, "a second enrolment with the password alone", err, "the code is wrong")

	rita := a.signedIn("rita", testPassword)
	a.setUser(&apipb.AccountSetRequest{Name: "rita", Grants: grantsOf("admin")})
	if rita.isSignedIn() {
		t.Error("a session without a second factor has gained a role that needs one")
	}
	a.setUser(&apipb.AccountSetRequest{Name: "anna", RemoveSecondFactor: true})
	a.visit().post("/signin", "user", "anna", "password", testPassword).enrolAtSignIn()
}

func TestProviderOrClusterChecksTheSecondFactor(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	p := a.addFullProvider(&apipb.DirectoryInfo{}, "", false)
	a.requireSecondFactor("admin")
	p.signIn(a, object{"groups": "boss@corp.test", "amr": []string{"pwd", "mfa"}}, nil).sees(signedInByProvider)
	_, recovery := p.signIn(a, object{"groups": "boss@corp.test", "amr": []string{"pwd"}}, nil).enrolAtSignIn()
	renamed := p.signIn(a, object{"groups": "boss@corp.test", "preferred_username": "anna2"}, nil).sees("The six digits")
	renamed.post("/signin", "ticket", renamed.field("ticket"), "code", recovery[0]).sees("Sign out")
}

func TestSecondFactorOfADirectoryUserWithServer(t *testing.T) {
	s, _ := startOpenLDAP(t)
	a := withAccounts(t, soleMember(t))
	a.addExampleDirectory(s, s.url)
	must(t, a.grant("unix", "ops", "admin"))
	a.requireSecondFactor("admin")
	anna := a.visit().post("/signin", "user", "anna", "password", directoryPassword)
	key, recovery := anna.enrolAtSignIn()
	if _, err := a.login("anna", directoryPassword, ""); !errors.Is(err, client.ErrNeedsCode) {
		t.Errorf("login without a code = %v, want ErrNeedsCode", err)
	}
	file, err := a.login("anna", directoryPassword, codeAt(t, key, time.Now().Add(30*time.Second)))
	must(t, err)
	_, err = file.Accounts.AccountRemove(t.Context(), connect.NewRequest(&apipb.AccountRemoveRequest{Name: `unix\anna`}))
	wantError(t, "removing the caller's own record", err, "your own second factor")
	replace := func(password string) *visitor {
		return anna.post("/account/second-factor", "key", key, "code", codeAt(t, key, time.Now()), "password", password,
			"current_code", recovery[0])
	}
	replace("a wrong password").sees("The current password is wrong")
	replace(directoryPassword).sees("recovery codes")

	a.signedIn("ben", directoryPassword).enrol(directoryPassword)
	a.visit().post("/signin", "user", "ben", "password", directoryPassword).sees("The six digits")
	a.setUser(&apipb.AccountSetRequest{Name: `unix\ben`, RemoveSecondFactor: true})
	a.signedIn("ben", directoryPassword)
}

func TestWrongCodesLockTheSecondFactor(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	key, recovery := a.signedIn("anna", testPassword).enrol(testPassword)
	first, err := a.signIn.SignIn(t.Context(), signin.Attempt{Name: "anna", Password: testPassword})
	must(t, err)
	// The typed name and the address differ, because the limits for 15 minutes would stop the attempts sooner.
	try := func(source int, code string) error {
		_, err := a.signIn.SignIn(t.Context(), signin.Attempt{
			Address: fmt.Sprintf("10.0.%d.%d:1", source/250, source%250), Name: fmt.Sprint(source),
			User: first.User, Stamp: first.Stamp, Code: code,
		})
		return err
	}
	guess := func(count int) {
		var all sync.WaitGroup
		for i := range count {
			all.Go(func() { _ = try(i, "wrong") })
		}
		all.Wait()
	}
	next := codeAt(t, key, time.Now().Add(30*time.Second))
	guess(cluster.MaxWrongCodes - 1)
	if err := try(500, "wrong"); !errors.Is(err, signin.ErrWrongCode) {
		t.Errorf("wrong code 100 = %v, want ErrWrongCode", err)
	}
	wait.For(t, "an event reports the lock", func() bool { return len(a.eventsOfKind("user-locked")) == 1 })
	if err := try(500, next); !errors.Is(err, signin.ErrLocked) {
		t.Fatalf("the right code after 100 wrong ones = %v, want ErrLocked", err)
	}
	must(t, try(500, recovery[0]))
	if err := try(500, "wrong"); !errors.Is(err, signin.ErrWrongCode) {
		t.Errorf("a wrong code after a recovery code = %v, want ErrWrongCode", err)
	}
	guess(cluster.MaxWrongCodes)
	wait.For(t, "the factor is locked again", func() bool { return len(a.eventsOfKind("user-locked")) == 2 })
	a.setUser(&apipb.AccountSetRequest{Name: "anna", Unlock: true})
	must(t, try(500, next))
}

func TestIdleSessionEnds(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	display := a.signedIn("anna", testPassword).post("/sessions/display")
	polling := a.signedIn("anna", testPassword)
	typing := a.signedIn("anna", testPassword)
	policy := &pb.SignInPolicy{IdleMs: new(int64(4000))} // shorter than the API allows
	a.propose(&pb.Command{Kind: &pb.Command_SignInPolicySet{SignInPolicySet: &pb.SignInPolicySet{Policy: policy}}})
	wait.For(t, "a session whose page only polls ends", func() bool {
		typing.post("/sessions/active")
		polling.open("/machine/screenshot?name=web")
		res, err := polling.http.Get(a.url + "/live")
		must(t, err)
		defer res.Body.Close()
		return res.StatusCode == http.StatusUnauthorized
	})
	if !typing.isSignedIn() {
		t.Error("the session of a user who types has ended")
	}
	display.open("/account").sees("This browser is a wall display").sees("reader")
	display.open("/users").sees("Your role does not allow this")
	display.post("/sessions").sees("Your role does not allow this")
	_, err := a.root.Accounts.SignInPolicySet(t.Context(), connect.NewRequest(&apipb.SignInPolicySetRequest{IdleMs: new(int64(0))}))
	must(t, err)
	if polling.isSignedIn() {
		t.Error("a longer timeout has revived an idle session")
	}
	_, err = a.root.Accounts.SignInPolicySet(t.Context(), connect.NewRequest(&apipb.SignInPolicySetRequest{IdleMs: new(int64(-60_000))}))
	wantError(t, "a negative timeout", err, "is -1 minutes")
}

func TestUsersSeeAndEndTheirSessions(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	a.addUser("ben", "operator:web")
	first := a.signedIn("ben", testPassword)
	second := a.signedIn("ben", testPassword)
	lost := a.mustLogin("ben", testPassword)
	ben := a.mustLogin("ben", testPassword)
	anna := a.mustLogin("anna", testPassword)
	end := func(by *client.Client, request *apipb.SessionEndRequest) error {
		_, err := by.Accounts.SessionEnd(t.Context(), connect.NewRequest(request))
		return err
	}
	res, err := ben.Accounts.SessionList(t.Context(), connect.NewRequest(&apipb.SessionListRequest{}))
	must(t, err)
	all := res.Msg.Sessions
	if len(all) != 4 || all[0].Address != "127.0.0.1" || all[2].Current || !all[3].Current {
		t.Fatalf("the sessions of ben = %v, want two from 127.0.0.1, and two access files of which the last is in use", all)
	}
	_, err = ben.Accounts.SessionList(t.Context(), connect.NewRequest(&apipb.SessionListRequest{User: "anna"}))
	wantError(t, "listing another user's sessions", err, "only an administrator")
	wantError(t, "ending another user's sessions", end(ben, &apipb.SessionEndRequest{User: "anna", All: true}), "only an administrator")
	wantError(t, "ending an ID of another user", end(anna, &apipb.SessionEndRequest{Ids: []string{all[0].Id}}), "has no session")

	must(t, end(ben, &apipb.SessionEndRequest{Ids: []string{all[1].Id[:8]}}))
	if second.isSignedIn() || !first.isSignedIn() {
		t.Error("after the end of the second session, want only the first")
	}
	first.sees("this session").post("/sessions/end", "id", all[2].Id).sees("no longer works")
	wantRevoked(t, lost)
	must(t, end(anna, &apipb.SessionEndRequest{User: "BEN", All: true}))
	wantRevoked(t, ben)
	if first.isSignedIn() {
		t.Error("a session remains after all were ended")
	}
	a.signedIn("ben", testPassword)

	_, err = a.root.Cluster.UserAdd(t.Context(), connect.NewRequest(&apipb.UserAddRequest{User: "monitor", Role: "reader"}))
	must(t, err)
	res, err = anna.Accounts.SessionList(t.Context(), connect.NewRequest(&apipb.SessionListRequest{User: "monitor"}))
	must(t, err)
	request := &apipb.SessionEndRequest{User: "monitor", Ids: []string{res.Msg.Sessions[0].Id}}
	wantError(t, "an administrator's revocation of a file from root", end(anna, request), "only root")
	must(t, end(a.root, request))
}
