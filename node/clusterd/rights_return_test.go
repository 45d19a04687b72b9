package clusterd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/skip"
)

func (a *accountNode) restoreSettings(file []byte, passphrase string) (texts string) {
	a.t.Helper()
	request := &apipb.ClusterRestoreRequest{File: file, Passphrase: passphrase}
	stream, err := a.root.Cluster.ClusterRestore(a.t.Context(), connect.NewRequest(request))
	must(a.t, err)
	defer stream.Close()
	for stream.Receive() {
		texts += stream.Msg().String()
	}
	must(a.t, stream.Err())
	return texts
}

func TestRestoreBringsBackNoRemovedAccess(t *testing.T) {
	skip.IfShort(t)
	const passphrase = "a passphrase"
	old, next := withAccounts(t, soleMember(t)), withAccounts(t, soleMember(t))
	old.addUser("anna", "admin")
	old.addUser("fired", "admin")
	old.addProvider()
	peer := &pb.PeerAdd{Peer: &pb.Peer{Name: "far", Id: "far"}}
	_, err := old.current().admin.Propose(t.Context(), &pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: peer}})
	must(t, err)
	file := old.settingsBackup(passphrase)
	if texts := next.restoreSettings(file, passphrase); !strings.Contains(texts, "user anna, user fired, directory entra, peer far") {
		t.Errorf("a restore into a new cluster says %q, want it to name who gets access", texts)
	}
	next.wantRights("administrator fired", testPassword, "fired")

	for where, a := range map[string]*accountNode{"the same cluster": old, "a cluster that was restored before": next} {
		session := a.signedIn("fired", testPassword)
		_, err := a.root.Accounts.AccountRemove(t.Context(), connect.NewRequest(&apipb.AccountRemoveRequest{Name: "fired"}))
		must(t, err)
		_, err = a.root.Accounts.DirectoryRemove(t.Context(), connect.NewRequest(&apipb.DirectoryRemoveRequest{Name: "entra"}))
		must(t, err)
		_, err = a.current().admin.Propose(t.Context(), &pb.Command{Kind: &pb.Command_PeerRemove{PeerRemove: &pb.PeerRemove{Name: "far"}}})
		must(t, err)
		texts := a.restoreSettings(file, passphrase)
		s := a.current().db.Clone()
		if s.Accounts["fired"] != nil || len(s.UserDirectories)+len(s.Peers) > 0 || session.isSignedIn() {
			t.Errorf("a restore into %s brings back a removed user, directory, peer or session: %s", where, texts)
		}
		if !strings.Contains(texts, "the user fired is not restored") {
			t.Errorf("a restore into %s says %q, want it to name the user that it leaves out", where, texts)
		}
	}
}

// TestIdleStreamsEndWithTheRole calls the API as the web console does: with the rights that a session had when the call began.
func TestIdleStreamsEndWithTheRole(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	a.addUser("carl", "admin")
	begun := make(chan struct{}, 2)
	server := httptest.NewUnstartedServer(access.Guard(a.api.Services(), func(*http.Request) (access.Caller, error) {
		begun <- struct{}{}
		return access.Caller{Role: access.Administrator, User: "carl"}, nil
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	api := apipbconnect.NewClusterServiceClient(server.Client(), server.URL)
	events, err := api.Events(ctx, connect.NewRequest(&apipb.EventsRequest{Follow: true}))
	must(t, err)
	defer events.Close()
	awaitChange := func() bool {
		for events.Receive() {
			if events.Msg().Kind == "user-set" {
				return true
			}
		}
		return false
	}
	console := api.VmConsole(ctx)
	must(t, console.Send(nil)) // only the headers, so that the handler waits for a message
	defer context.AfterFunc(ctx, func() { _ = console.CloseRequest() })()
	<-begun
	<-begun

	a.setUser(&apipb.AccountSetRequest{Name: "carl", Grants: grantsOf("reader")})
	if _, err := console.Receive(); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("the console of a user who is now a reader ends with %v, want PermissionDenied", err)
	}
	if !awaitChange() {
		t.Fatalf("the events end with %v, although a reader may follow them", events.Err())
	}
	a.setUser(&apipb.AccountSetRequest{Name: "carl", Grants: grantsOf("none", "reader:web")})
	if awaitChange() || connect.CodeOf(events.Err()) != connect.CodePermissionDenied {
		t.Errorf("after the loss of the role for the cluster, the events continue or end with %v; want PermissionDenied", events.Err())
	}
}
