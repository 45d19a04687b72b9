package clusterd

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/servers"
)

// interrupted is a fake server whose Join call is interrupted by the administrator.
type interrupted struct {
	apipbconnect.NodeServiceClient
	interrupt func()
}

func (i interrupted) Join(ctx context.Context, _ *connect.Request[apipb.JoinRequest]) (*connect.Response[apipb.JoinResponse], error) {
	i.interrupt()
	return nil, ctx.Err()
}

// TestInterruptedJoinLeavesNoNode checks that an interrupted join is rolled back. Otherwise a retry would
// consider the server a member.
func TestInterruptedJoinLeavesNoNode(t *testing.T) {
	n := startUnjoinedNode(t, t.TempDir())
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	m := n.current()
	if err := m.admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	s2 := &member.Enrollee{
		Node:  &peer.Node{NodeServiceClient: interrupted{interrupt: cancel}, Name: "s2"},
		About: &apipb.NodeDescription{Name: "s2", Version: cluster.Version, Format: cluster.Format},
	}
	if err := servers.AdmitNode(ctx, m.admin, s2, time.Minute); err == nil {
		t.Fatal("AdmitOne succeeded although the join was interrupted")
	}
	m.db.View(func(s *pb.State) {
		if len(s.Nodes) != 1 {
			t.Errorf("nodes after the interrupted join = %v, want only the founder", s.Nodes)
		}
	})
}

// joining is a fake server that joins and then never comes up.
type joining struct{ apipbconnect.NodeServiceClient }

func (joining) Join(context.Context, *connect.Request[apipb.JoinRequest]) (*connect.Response[apipb.JoinResponse], error) {
	return connect.NewResponse(&apipb.JoinResponse{}), nil
}

// TestNodeThatNeverComesUpIsRemoved checks that a node that never comes up is removed, so that the
// command can be retried.
func TestNodeThatNeverComesUpIsRemoved(t *testing.T) {
	n := startUnjoinedNode(t, t.TempDir())
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	m := n.current()
	if err := m.admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	csr, _, err := trust.NewRequest()
	must(t, err)
	s2 := &member.Enrollee{
		Node:  &peer.Node{NodeServiceClient: joining{}, Name: "s2"},
		About: &apipb.NodeDescription{Name: "s2", Version: cluster.Version, Format: cluster.Format, SigningRequest: csr},
	}
	if err := servers.AdmitNode(t.Context(), m.admin, s2, time.Millisecond); err == nil || !strings.Contains(err.Error(), "removed again") {
		t.Errorf("AdmitOne = %v, want an error that contains \"removed again\"", err)
	}
	m.db.View(func(s *pb.State) {
		if len(s.Nodes) != 1 {
			t.Errorf("nodes after the new node never came up = %v, want only the founder", s.Nodes)
		}
	})
}
