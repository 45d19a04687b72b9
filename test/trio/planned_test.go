package trio

import (
	"slices"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// eventsAfter returns the cluster's events after the one with this ID.
func eventsAfter(t *testing.T, n *Node, after uint64) (all []*apipb.Event) {
	t.Helper()
	stream, err := n.Root().Cluster.Events(t.Context(), connect.NewRequest(&apipb.EventsRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	for stream.Receive() {
		if e := stream.Msg(); e.Id > after {
			all = append(all, e)
		}
	}
	if err := stream.Err(); err != nil {
		t.Fatal(err)
	}
	return all
}

// awaitState waits until the first node reports a state of another one.
func (c *Cluster) awaitState(n *Node, state string) {
	c.t.Helper()
	c.Until(n.Name+" is "+state, func() bool {
		return slices.ContainsFunc(c.Status(c.Nodes[0]).Nodes, func(i *apipb.NodeInfo) bool { return i.Name == n.Name && i.State == state })
	})
}

func TestPlannedStopsRaiseNoAlarm(t *testing.T) {
	c := Start(t)
	first, n := c.Nodes[0], c.Nodes[1]
	before := eventsAfter(t, first, 0)
	drain := func() {
		req := &apipb.NodeDrainRequest{Force: "save", Shutdown: true}
		if _, err := n.Root().Cluster.NodeDrain(t.Context(), connect.NewRequest(req)); err != nil {
			t.Fatal(err)
		}
		c.awaitState(n, "drained")
	}

	// clusterd is restarted slowly.
	n.Terminate()
	c.awaitState(n, "unmonitored")
	n.Start()
	c.awaitState(n, "up")

	// The server shuts down. It reports that it stopped while noded is still running.
	drain()
	n.Terminate()
	c.awaitState(n, "down")
	if n.leased() {
		t.Error("the node still has its lease although it is down")
	}
	if p := c.Status(first).Problems; slices.ContainsFunc(p, func(p *apipb.ProblemInfo) bool { return p.Severity == "error" }) {
		t.Errorf("problems after a planned stop = %v, want no errors", p)
	}
	n.PowerOff()
	n.Start()
	c.awaitState(n, "up")

	// Only noded is stopped, and started again.
	drain()
	n.unplug()
	c.awaitState(n, "down")
	if err := n.startNoded(); err != nil {
		t.Fatal(err)
	}
	c.awaitState(n, "up")

	stops := 0
	for _, e := range eventsAfter(t, first, before[len(before)-1].Id) {
		if e.Level != "info" {
			t.Errorf("unexpected %s event %s: %s", e.Level, e.Kind, e.Text)
		}
		if e.Kind == "node-stopped" {
			stops++
		}
	}
	if stops != 2 {
		t.Errorf("%d events node-stopped, want 2", stops)
	}
}
