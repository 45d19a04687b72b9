package images

import (
	"context"
	"net"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/resources/vm"
)

type probeHost interface {
	ProbeGuest(context.Context, *connect.Request[apipb.ProbeGuestRequest]) (*connect.Response[apipb.ProbeGuestResponse], error)
}

// ProbeGuest implements the service.
func (s *Server) ProbeGuest(
	ctx context.Context, r *connect.Request[apipb.ProbeGuestRequest],
) (*connect.Response[apipb.ProbeGuestResponse], error) {
	m, err := s.member()
	if err != nil {
		return nil, err
	}
	stream, err := m.Agent.Host.PassProbe(ctx, r.Msg.MachineType, r.Msg.Kvm, r.Msg.Stream)
	if err != nil {
		return nil, rpcerr.Refused(err)
	}
	return connect.NewResponse(&apipb.ProbeGuestResponse{Stream: stream}), nil
}

// partners returns the other nodes that can take part in a test.
func partners(s *pb.State, self uint64) []*pb.Node {
	return slices.DeleteFunc(cluster.SortedNodes(s), func(n *pb.Node) bool {
		return n.Id == self || !cluster.Responds(n) || n.Unmonitored
	})
}

// MigrateProbe has any other node boot the probe guest, receives it, and sends it back. The only node of a cluster is its own partner.
func (s *Server) MigrateProbe(ctx context.Context) error {
	m, err := s.member()
	if err != nil {
		return err
	}
	state := m.DB.Clone()
	self := state.Nodes[m.ID.NodeID]
	if self == nil {
		return catalog.NodeUnknown.Err(m.ID.NodeID)
	}
	if len(state.Nodes) == 1 {
		return s.roundTrip(ctx, state, self, self, s)
	}
	err = catalog.ProofLacksPartner.Err()
	for _, partner := range partners(state, self.Id) {
		client := migrationClient(m, state, self, partner)
		err = s.roundTrip(ctx, state, self, partner, apipbconnect.NewApplianceServiceClient(client, "https://"+partner.Name))
		client.CloseIdleConnections()
		if err == nil {
			break
		}
	}
	return err
}

// migrationClient reaches a node over the network that a migration would use.
func migrationClient(m *member.Member, s *pb.State, from, to *pb.Node) *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		route, _, _, err := m.Agent.FindRoute(ctx, to.Id, to.ApiPort, agent.MigrationRoutes(s, from, to))
		if err != nil {
			return nil, err
		}
		return m.Agent.Dial(ctx, to.Id, route.Endpoint(to.ApiPort), peer.ALPNHTTP2)
	}
	return &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, DialTLSContext: dial}}
}

func (s *Server) roundTrip(ctx context.Context, state *pb.State, self, partner *pb.Node, other probeHost) error {
	here, there := self.Facts, partner.Facts
	guest := &apipb.ProbeGuestRequest{
		MachineType: cluster.MachineTypeForNew(state, vm.DefaultMachineType),
		Kvm:         here.GetAccelerator() == "kvm" && there.GetAccelerator() == "kvm" && here.GetCpuVendor() == there.GetCpuVendor(),
	}
	visit := func(host probeHost) error {
		res, err := host.ProbeGuest(ctx, connect.NewRequest(guest))
		if err != nil {
			return rpcerr.TextOf(err).Err()
		}
		guest.Stream = res.Msg.Stream
		return nil
	}
	if err := visit(other); err != nil {
		return catalog.ProbeNotStarted.Err(partner.Name, err)
	}
	if err := visit(s); err != nil {
		return catalog.ProbeNotMigrated.Err(partner.Name, self.Name, err)
	}
	if err := visit(other); err != nil {
		return catalog.ProbeNotMigrated.Err(self.Name, partner.Name, err)
	}
	return nil
}
