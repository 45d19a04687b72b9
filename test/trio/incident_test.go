package trio

import (
	"io"
	"mime/quotedprintable"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/mailtest"
	"quorate/test/kit/skip"
)

func TestPowerCutSendsOneMailAndOneWhenItIsOver(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	c, server := Start(t), &mailtest.Server{}
	leads := c.Status(c.Nodes[0]).Quorum.Leader
	lost := c.Nodes[slices.IndexFunc(c.Nodes[:], func(n *Node) bool { return n.Name == leads })]
	api, vms := lost.Root().Cluster, []string{"dc", "erp", "sql", "web"}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range vms {
		must(api.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{Name: name, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})))
		must(api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: name})))
		start := &apipb.VmStartRequest{Name: name, Wait: true, Place: &apipb.StartPlace{Node: lost.Name}}
		must(api.VmStart(t.Context(), connect.NewRequest(start)))
	}
	must(api.NotifyAdd(t.Context(),
		connect.NewRequest(&apipb.NotifyAddRequest{Name: "ops", Mail: []string{"ops@example.com"}, Server: server.Start(t)})))
	nextMail := func() string {
		c.Until("a mail arrives", func() bool { return len(server.Got) > 0 })
		_, body, _ := strings.Cut(<-server.Got, "\r\n\r\n")
		text, err := io.ReadAll(quotedprintable.NewReader(strings.NewReader(body)))
		must(nil, err)
		return string(text)
	}

	lost.PowerOff()
	first := nextMail()
	for _, name := range vms {
		if on := c.Running(name); len(on) != 1 || !strings.Contains(first, name+" is online on "+on[0].Name) {
			t.Fatalf("the first mail does not say where %s runs:\n%s", name, first)
		}
	}
	if !strings.Contains(first, "node "+lost.Name+" is down") {
		t.Errorf("the first mail does not name the node:\n%s", first)
	}
	lost.Start()
	if second := nextMail(); !strings.HasPrefix(second, "resolved: node ") {
		t.Errorf("the second mail does not say that it is over:\n%s", second)
	}
}

func TestFailedTestIsKnownOnEveryNode(t *testing.T) {
	t.Parallel()
	c := Start(t)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer hook.Close()
	api := c.Nodes[0].Root().Cluster
	if _, err := api.NotifyAdd(t.Context(), connect.NewRequest(&apipb.NotifyAddRequest{Name: "chat", Webhook: hook.URL})); err != nil {
		t.Fatal(err)
	}
	if _, err := api.NotifyTest(t.Context(), connect.NewRequest(&apipb.NotifyTestRequest{Name: "chat"})); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		res, err := n.Root().Cluster.NotifyList(t.Context(), connect.NewRequest(&apipb.NotifyListRequest{}))
		if err != nil || !strings.Contains(res.Msg.Targets[0].Failing, "403") {
			t.Errorf("%s lists %v, %v, want the failure of the test", n.Name, res, err)
		}
	}
}
