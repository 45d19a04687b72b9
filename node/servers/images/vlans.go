package images

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netbridge"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent/survey"
	"quorate/node/link/peer"
)

const (
	// vlanProbeTime is long enough for a busy node that begins late.
	vlanProbeTime = 6 * time.Second
	// vlanCallTimeout limits a call of another node.
	vlanCallTimeout = 2 * time.Minute
)

type vlanPartner struct {
	node   *pb.Node
	remote *peer.Node
}

// vlanTest sends tagged frames between this node and the others, as validation does.
type vlanTest struct {
	state    *pb.State
	self     *pb.Node
	partners []vlanPartner
	// here runs this node's part.
	here func(context.Context, *apipb.ProbeVlansRequest) (*connect.Response[apipb.ProbeVlansResponse], error)
}

// PassingVLANs returns those of the VLANs that pass to another node and back. With nil it tests all that are in use.
func (s *Server) PassingVLANs(ctx context.Context, wanted []*pb.BridgeVlans) ([]*pb.BridgeVlans, error) {
	m, err := s.member()
	if err != nil {
		return nil, err
	}
	t := vlanTest{state: m.DB.Clone(), here: survey.ProbeVLANs}
	t.self = t.state.Nodes[m.ID.NodeID]
	for _, n := range partners(t.state, m.ID.NodeID) {
		remote, done, err := m.RemoteTo(n.Id)
		if err != nil {
			return nil, err
		}
		defer done()
		t.partners = append(t.partners, vlanPartner{n, remote})
	}
	return t.run(ctx, wanted)
}

func (t vlanTest) run(ctx context.Context, wanted []*pb.BridgeVlans) (passing []*pb.BridgeVlans, err error) {
	switch {
	case len(t.state.Nodes) == 1:
		return wanted, nil
	case len(t.partners) == 0:
		return nil, catalog.ProofLacksPartner.Err()
	case wanted == nil:
		if wanted, err = t.inUse(ctx); err != nil {
			return nil, err
		}
	}
	for _, b := range wanted {
		found := &pb.BridgeVlans{Bridge: b.Bridge}
		for chunk := range slices.Chunk(b.Ids, netbridge.MaxProbeVLANs) {
			ids, err := t.probe(ctx, b.Bridge, chunk)
			if err != nil {
				return nil, err
			}
			found.Ids = append(found.Ids, ids...)
		}
		if len(found.Ids) > 0 {
			passing = append(passing, found)
		}
	}
	return passing, nil
}

// counterpart returns another node's name for one of this node's bridges.
func (t vlanTest) counterpart(bridge string, on *pb.Node) string {
	for _, v := range t.state.VirtualNetworks {
		if cmp.Or(v.Nodes[t.self.GetId()], v.Bridge) == bridge {
			return cmp.Or(v.Nodes[on.Id], v.Bridge)
		}
	}
	return bridge
}

// configured returns the VLANs of a bridge by the virtual networks and the plan.
func (t vlanTest) configured(bridge string) (ids []uint32) {
	for _, v := range t.state.VirtualNetworks {
		if cmp.Or(v.Nodes[t.self.GetId()], v.Bridge) == bridge {
			ids = slices.Concat(ids, v.Trunk, []uint32{v.Vlan})
		}
	}
	for _, n := range t.state.NetworkPlan.GetNetworks() {
		if n.Bridge == bridge {
			ids = append(ids, n.VmVlans...)
		}
	}
	return slices.DeleteFunc(ids, func(id uint32) bool { return id == 0 })
}

// inUse adds the VLANs of running VMs to the configured ones. All VMs are on the other nodes.
func (t vlanTest) inUse(ctx context.Context) (all []*pb.BridgeVlans, err error) {
	ctx, cancel := context.WithTimeout(ctx, vlanCallTimeout)
	defer cancel()
	for _, b := range t.self.GetFacts().GetBridges().GetBridges() {
		all = append(all, &pb.BridgeVlans{Bridge: b.Name, Ids: t.configured(b.Name)})
	}
	for _, p := range t.partners {
		res, err := p.remote.Survey(ctx, connect.NewRequest(&apipb.SurveyRequest{}))
		if err != nil {
			return nil, catalog.WithCause.Err(p.node.Name, rpcerr.TextOf(err).Err())
		}
		for _, b := range all {
			for _, theirs := range res.Msg.Bridges {
				if theirs.Name == t.counterpart(b.Bridge, p.node) {
					b.Ids = append(b.Ids, theirs.GuestVlans...)
				}
			}
			slices.Sort(b.Ids)
			b.Ids = slices.Compact(b.Ids)
		}
	}
	return all, nil
}

// probe runs on all nodes at the same time. A node that cannot use the bridge receives nothing.
func (t vlanTest) probe(ctx context.Context, bridge string, ids []uint32) ([]uint32, error) {
	ctx, cancel := context.WithTimeout(ctx, vlanCallTimeout)
	defer cancel()
	session := rand.Text()
	request := func(sender, bridge string) *apipb.ProbeVlansRequest {
		return &apipb.ProbeVlansRequest{
			Session: session, Sender: sender, Bridge: bridge, Vlans: ids, DurationMs: uint32(vlanProbeTime.Milliseconds()),
		}
	}
	delivered := make([][]uint32, len(t.partners))
	faults := make([]error, len(t.partners))
	var calls sync.WaitGroup
	for i, p := range t.partners {
		calls.Go(func() {
			res, err := p.remote.ProbeVlans(ctx, connect.NewRequest(request(p.node.Name, t.counterpart(bridge, p.node))))
			if err == nil {
				delivered[i] = receivedFrom(res.Msg, t.self.GetName())
			} else if connect.CodeOf(err) != connect.CodeFailedPrecondition {
				faults[i] = catalog.WithCause.Err(p.node.Name, rpcerr.TextOf(err).Err())
			}
		})
	}
	var received []uint32
	if res, err := t.here(ctx, request(t.self.GetName(), bridge)); err == nil {
		for _, p := range t.partners {
			received = append(received, receivedFrom(res.Msg, p.node.Name)...)
		}
	}
	calls.Wait()
	sent := slices.Concat(delivered...)
	isLost := func(id uint32) bool { return !slices.Contains(sent, id) || !slices.Contains(received, id) }
	return slices.DeleteFunc(slices.Clone(ids), isLost), cmp.Or(faults...)
}

func receivedFrom(res *apipb.ProbeVlansResponse, sender string) (ids []uint32) {
	for _, nic := range res.Interfaces {
		for _, frames := range nic.Received {
			if frames.Sender == sender {
				ids = append(ids, frames.Vlans...)
			}
		}
	}
	return ids
}
