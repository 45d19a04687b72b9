package servers

import (
	"context"
	"net"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/node/member"
)

// looking is a fake server that reaches either all addresses or none.
type looking struct {
	apipbconnect.NodeServiceClient
	reaches bool
}

func (l looking) Reach(_ context.Context, r *connect.Request[apipb.ReachRequest]) (*connect.Response[apipb.ReachResponse], error) {
	res := &apipb.ReachResponse{}
	for _, a := range r.Msg.Addresses {
		res.Results = append(res.Results, &apipb.Reached{Address: a, Ok: l.reaches, Error: "no route to host"})
	}
	return connect.NewResponse(res), nil
}

// port returns an open or a closed port on 127.0.0.1.
func port(t *testing.T, open bool) uint32 {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if open {
		t.Cleanup(func() { _ = l.Close() })
	} else if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return uint32(l.Addr().(*net.TCPAddr).Port)
}

// TestUnreachableServerIsRefused checks that a server is not added if it could only become a node that is
// down.
func TestUnreachableServerIsRefused(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Nodes = map[uint64]*pb.Node{1: {Id: 1, Name: "s1", Addresses: []*pb.NodeAddress{{Host: "192.0.2.1"}}, ApiPort: 7400, KeeperPort: 7401}}
	})
	for _, c := range []struct {
		there, back bool
		want        string
	}{
		{true, true, ""},
		{false, true, "s1 cannot reach clusterd of s2"},
		{true, false, "s2 cannot reach"},
	} {
		about := &apipb.NodeDescription{Name: "s2", Addresses: []*apipb.Address{{Host: "127.0.0.1"}}, ApiPort: port(t, c.there)}
		node := &peer.Node{NodeServiceClient: looking{reaches: c.back}, Name: "s2"}
		err := checkJoinable(t.Context(), m, &member.Enrollee{Node: node, About: about})
		if c.want == "" && err != nil ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "s2 was not added")) {
			t.Errorf("Joinable with s2 reachable = %v and s1 reachable = %v returned %v, want a refusal with %q (empty: success)",
				c.there, c.back, err, c.want)
		}
	}
}
