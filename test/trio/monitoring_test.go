package trio

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/test/kit/mailtest"
)

// TestMonitoring uses its own cluster, because it fails two of the nodes.
func TestMonitoring(t *testing.T) {
	c := Start(t)
	c.Machine(c.Nodes[1], "web")
	nodesAreMeasured(t, c, "web")
	logsComeFromEveryNode(t, c)
	peopleUseTheWebConsole(t, c, "web")
	examplesRun(t, c.Nodes[0], "web")
	notificationsOutliveTheirLeader(t, c)
}

// nodesAreMeasured checks the endpoints for Prometheus and load balancers.
func nodesAreMeasured(t *testing.T, c *Cluster, machine string) {
	c.Until("one node says that "+machine+" runs there", func() bool {
		on := 0
		for _, n := range c.Nodes {
			if status, _ := n.Get("/health?group=" + strings.ToUpper(machine)); status == http.StatusOK {
				on++
			}
		}
		return on == 1
	})
	leaders := 0
	for _, n := range c.Nodes {
		c.Until(n.Name+" is healthy", func() bool { status, _ := n.Get("/health"); return status == http.StatusOK })
		if status, text := n.Get("/health?group=none"); status != http.StatusNotFound {
			t.Errorf("/health of an unknown group = %d %s, want 404", status, text)
		}
		status, text := n.Get("/metrics")
		if status != http.StatusOK {
			t.Fatalf("GET on %s returned status %d, want 200: %s", n.Name, status, text)
		}
		for _, line := range []string{
			"quorate_member 1", "quorate_quorum 1", "quorate_votes 3", "quorate_votes_needed 2", `quorate_node_up{node="s3"} 1`,
			"quorate_noded_up 1", "quorate_lease_valid 1",
			`quorate_groups_wanted{type="vm"} 1`, `quorate_groups_online{type="vm"} 1`, `quorate_volume_state{state="direct",volume="Volume1"} 1`,
			`quorate_moves_total{result="failed"} 0`,
		} {
			if !strings.Contains(text, "\n"+line+"\n") {
				t.Errorf("the metrics of %s lack the line %s", n.Name, line)
			}
		}
		if strings.Contains(text, "\nquorate_leader 1\n") {
			leaders++
			if strings.Contains(text, "\nquorate_commit_seconds_count 0\n") {
				t.Error("quorate_commit_seconds_count of the leader = 0, want commits")
			}
		}
		problems, err := promlint.New(strings.NewReader(text)).Lint()
		for _, p := range problems {
			if strings.HasPrefix(p.Metric, "quorate_") {
				t.Errorf("lint problem in the metric %s: %s", p.Metric, p.Text)
			}
		}
		if err != nil {
			t.Error(err)
		}
	}
	if leaders != 1 {
		t.Errorf("%d nodes report quorate_leader 1, want exactly one", leaders)
	}
}

// notificationsOutliveTheirLeader stops the leader after it has sent a node failure to a webhook, but before
// the response. The next leader must send the same message again.
func notificationsOutliveTheirLeader(t *testing.T, c *Cluster) {
	var mu sync.Mutex
	var lost string           // the node that fails first
	ids := []string{}         // IDs of the matching notifications
	told := map[string]bool{} // the nodes that the webhook was notified about
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m struct {
			ID    string
			Event struct{ Kind, Subject string }
		}
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		if m.Event.Kind != "node-down" {
			return
		}
		mu.Lock()
		told[m.Event.Subject] = true
		hold := m.Event.Subject == lost && len(ids) == 0
		if m.Event.Subject == lost {
			ids = append(ids, m.ID)
		}
		mu.Unlock()
		if hold {
			<-r.Context().Done() // until the leader has stopped
		}
	}))
	defer hook.Close()
	mail := &mailtest.Server{}
	api := c.Nodes[0].Root().Cluster
	for _, r := range []*apipb.NotifyAddRequest{
		{Name: "Hook", Webhook: hook.URL}, {Name: "mail", Mail: []string{"ops@example.com"}, Server: mail.Start(t), Kinds: []string{"node-down"}},
	} {
		if _, err := api.NotifyAdd(t.Context(), connect.NewRequest(r)); err != nil {
			t.Fatal(err)
		}
	}
	test, err := api.NotifyTest(t.Context(), connect.NewRequest(&apipb.NotifyTestRequest{Name: "hook"}))
	if err != nil || len(test.Msg.Results) != len(c.Nodes) ||
		slices.ContainsFunc(test.Msg.Results, func(r *apipb.SentTest) bool { return r.Error != "" }) {
		t.Fatalf("test notification = %v, %v, want a success from each node", test, err)
	}
	leads := c.Status(c.Nodes[0]).Quorum.Leader
	at := slices.IndexFunc(c.Nodes[:], func(n *Node) bool { return n.Name == leads })
	leader := c.Nodes[at]
	follower := c.Nodes[(at+1)%3]
	third := c.Nodes[(at+2)%3]
	mu.Lock()
	lost = follower.Name
	mu.Unlock()
	follower.PowerOff()
	c.Until("the webhook is notified that "+lost+" failed", func() bool { mu.Lock(); defer mu.Unlock(); return len(ids) == 1 })
	follower.Start()
	c.Until(lost+" is up again", func() bool {
		return slices.ContainsFunc(c.Status(third).Nodes, func(n *apipb.NodeInfo) bool { return n.Name == lost && n.State == "up" && n.Vote })
	})
	leader.PowerOff()
	c.Until("the next leader sends the remaining notifications", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(ids) > 1 && told[leader.Name]
	})
	if len(slices.Compact(ids)) != 1 || ids[0] == "" {
		t.Errorf("IDs of the repeated notification = %q, want one non-empty ID", ids)
	}
	for _, name := range []string{lost, leader.Name} {
		c.Until("mail says that "+name+" failed", func() bool {
			select {
			case text := <-mail.Got:
				return strings.Contains(text, "About:    "+name)
			default:
				return false
			}
		})
	}
}

// logsComeFromEveryNode requests one node's logs through another, also as an unauthorized user.
func logsComeFromEveryNode(t *testing.T, c *Cluster) {
	req := &apipb.LogCollectRequest{Node: "S2", SinceMs: 1, UntilMs: time.Now().UnixMilli()}
	ask := func(by *client.Client) (files []string, err error) {
		stream, err := by.Cluster.LogCollect(t.Context(), connect.NewRequest(req))
		if err != nil {
			return nil, err
		}
		defer func() { _ = stream.Close() }()
		for stream.Receive() {
			files = append(files, stream.Msg().File)
		}
		return slices.Compact(files), stream.Err()
	}
	// The response has either a journal or the reason why there is none.
	if files, err := ask(c.Nodes[0].Root()); err != nil || !slices.Contains(files, "clusterd.log") || !slices.Contains(files, "noded.log") {
		t.Errorf("log files of s2 = %v, %v, want clusterd.log and noded.log", files, err)
	}
	if _, err := ask(c.Administrator(c.Nodes[0])); connect.CodeOf(err) != connect.CodePermissionDenied ||
		!strings.Contains(err.Error(), "log collect") {
		t.Errorf("log request by a user other than root = %v, want PermissionDenied that suggests log collect", err)
	}
}
