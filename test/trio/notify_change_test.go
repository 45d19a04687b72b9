package trio

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestChangedTargetGetsWhatHasWaited(t *testing.T) {
	t.Parallel()
	c := &backupBench{Cluster: Start(t)}
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) }))
	defer broken.Close()
	tokens := make(chan string, 10)
	working := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { tokens <- r.Header.Get("Authorization") }))
	defer working.Close()
	admin := c.Administrator(c.Nodes[1])
	awaitState := func(want string) {
		t.Helper()
		c.Until("the target's state is "+want, func() bool {
			res, err := c.Nodes[2].Root().Cluster.NotifyList(t.Context(), connect.NewRequest(&apipb.NotifyListRequest{}))
			return err == nil && res.Msg.Targets[0].State == want
		})
	}
	change := func(r *apipb.NotifyTargetSetRequest) error {
		r.Name = "CHAT"
		_, err := admin.Notify.NotifyTargetSet(t.Context(), connect.NewRequest(r))
		return err
	}
	c.must(admin.Cluster.NotifyAdd(t.Context(), connect.NewRequest(&apipb.NotifyAddRequest{Name: "chat", Webhook: broken.URL, Secret: "old"})))
	awaitState("unknown")
	c.must(admin.Cluster.EventAdd(t.Context(), connect.NewRequest(&apipb.EventAddRequest{Text: "a new switch", Level: "warning"})))
	awaitState("failed")
	if err := change(&apipb.NotifyTargetSetRequest{Webhook: working.URL}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("another URL without a token: got %v, want a refusal", err)
	}
	c.must(nil, change(&apipb.NotifyTargetSetRequest{Webhook: working.URL, Secret: "new"}))
	awaitState("accepted")
	c.must(nil, change(&apipb.NotifyTargetSetRequest{Severity: "error"}))
	awaitState("accepted")
	c.must(admin.Cluster.EventAdd(t.Context(), connect.NewRequest(&apipb.EventAddRequest{Text: "a fire", Level: "error"})))
	c.Until("both notes have arrived", func() bool { return len(tokens) == 2 })
	if first, second := <-tokens, <-tokens; first != "Bearer new" || second != first {
		t.Errorf("the new server got %q and %q, want the new token twice", first, second)
	}
}
