package trio

import (
	"slices"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"quorate/cluster/api/apipb"
)

// addNotes adds more events than the database keeps.
func addNotes(t *testing.T, n *Node) {
	t.Helper()
	var flood errgroup.Group
	flood.SetLimit(32)
	for range 1100 {
		flood.Go(func() error {
			_, err := n.Root().Cluster.EventAdd(t.Context(), connect.NewRequest(&apipb.EventAddRequest{Text: "flood"}))
			return err
		})
	}
	if err := flood.Wait(); err != nil {
		t.Fatal(err)
	}
}

func TestAFloodOfEventsDisplacesNoOlderOne(t *testing.T) {
	t.Parallel()
	n := Start(t).Nodes[0]
	before := events(t, n)
	addNotes(t, n)
	if after := events(t, n); !slices.Equal(after[:len(before)], before) {
		t.Errorf("after the flood the events begin with %q, want %q", after[0], before[0])
	}
}
