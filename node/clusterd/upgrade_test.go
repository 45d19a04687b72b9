package clusterd

import (
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/wait"
)

func TestDatabaseOfAnOlderReleaseIsUpgradedBeforeItIsUsed(t *testing.T) {
	n := startUnjoinedNode(t, t.TempDir())
	must(t, n.Found(t.Context(), "c", cluster.OldestFormat))
	wait.For(t, "the database is upgraded", func() bool { return n.current().db.CheckUpgraded() == nil })
	if format := cluster.FormatOf(n.current().db.Clone()); format != cluster.PreviousFormat {
		t.Errorf("the format = %d, want %d, which leaves the way back to the previous release open", format, cluster.PreviousFormat)
	}
	a := withAccounts(t, n)
	a.addUser("anna", "admin")
	a.signedIn("anna", testPassword)
}

func TestChangesAreRefusedWhileTheDatabaseAwaitsItsUpgrade(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	m := a.current()
	older := m.db.Clone()
	older.Cluster.Format, older.Nodes[2] = 16, &pb.Node{Id: 2, Name: "old", State: pb.NodeState_NODE_STATE_UP}
	snapshot, err := proto.Marshal(older)
	must(t, err)
	must(t, m.db.Restore(snapshot))

	const waits = "these nodes run this version or are off: old"
	_, err = a.root.Cluster.ClusterUpgrade(t.Context(), connect.NewRequest(&apipb.ClusterUpgradeRequest{}))
	wantError(t, "a call that changes something", err, waits)
	_, err = m.Propose(t.Context(), &pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: 2}}})
	wantError(t, "a command", err, waits)
	status, err := a.root.Cluster.Status(t.Context(), connect.NewRequest(&apipb.StatusRequest{}))
	must(t, err)
	if !slices.ContainsFunc(status.Msg.Problems, func(p *apipb.ProblemInfo) bool { return strings.Contains(p.Text, waits) }) {
		t.Errorf("the problems are %v, want one with %q", status.Msg.Problems, waits)
	}
}
