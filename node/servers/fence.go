package servers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/power"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
)

const (
	// optionsTimeout is the timeout for a fence agent to list its options.
	optionsTimeout = 20 * time.Second
	// powerTestTimeout limits a test of fence agents regardless of their own timeouts, because the caller is
	// waiting.
	powerTestTimeout = 2 * time.Minute
)

// FenceList implements the service.
func (h *Handlers) FenceList(
	ctx context.Context, _ *connect.Request[apipb.FenceListRequest],
) (*connect.Response[apipb.FenceListResponse], error) {
	m, _, err := h.nodeOrSelf(ctx, "")
	if err != nil {
		return nil, err
	}
	res := &apipb.FenceListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
			res.Nodes = append(res.Nodes, answer.Fence(s.Nodes[id]))
		}
	})
	return connect.NewResponse(res), nil
}

// FenceSet implements the service.
func (h *Handlers) FenceSet(ctx context.Context, r *connect.Request[apipb.FenceSetRequest]) (*connect.Response[apipb.FenceInfo], error) {
	m, id, err := h.nodeOrSelf(ctx, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	cmd := &pb.PowerSet{Node: id}
	if r.Msg.Agent != "" {
		var old *pb.PowerSwitch
		m.DB.View(func(s *pb.State) { old = s.Nodes[id].GetPower() })
		cmd.Switch = newSwitch(old, r.Msg)
		if err := cluster.CheckPowerSwitch(cmd.Switch); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		if err := checkFenceOptions(ctx, cmd.Switch); err != nil {
			return nil, err
		}
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerSet{PowerSet: cmd}}); err != nil {
		return nil, err
	}
	var res *apipb.FenceInfo
	m.DB.View(func(s *pb.State) {
		if n := s.Nodes[id]; n != nil {
			res = answer.Fence(n)
		}
	})
	return connect.NewResponse(res), nil
}

// newSwitch applies a request to the previous power switch, and returns the result.
func newSwitch(old *pb.PowerSwitch, r *apipb.FenceSetRequest) *pb.PowerSwitch {
	p := &pb.PowerSwitch{Agent: r.Agent, Options: map[string]string{}, Always: old.GetAlways(), StayOff: old.GetStayOff()}
	if old.GetAgent() == r.Agent {
		maps.Copy(p.Options, old.Options)
		p.TimeoutMs = old.TimeoutMs
	}
	maps.Copy(p.Options, r.Options)
	maps.DeleteFunc(p.Options, func(_, value string) bool { return value == "" })
	if r.Always != nil {
		p.Always = *r.Always
	}
	if r.StayOff != nil {
		p.StayOff = *r.StayOff
	}
	if r.TimeoutMs != nil {
		p.TimeoutMs = *r.TimeoutMs
	}
	return p
}

// checkFenceOptions refuses options that the fence agent does not know.
func checkFenceOptions(ctx context.Context, p *pb.PowerSwitch) error {
	ctx, cancel := context.WithTimeout(ctx, optionsTimeout)
	defer cancel()
	options, err := power.Options(ctx, p.Agent)
	if err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	var known []string
	for _, o := range options {
		known = append(known, o.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Options)) {
		if !slices.Contains(known, name) {
			return rpcerr.Invalid(catalog.NoSuchFenceOption.Err(p.Agent, name, message.ListOf(known, ", ")))
		}
	}
	return nil
}

// FenceTest implements the service.
func (h *Handlers) FenceTest(
	ctx context.Context, r *connect.Request[apipb.FenceTestRequest],
) (*connect.Response[apipb.FenceTestResponse], error) {
	m, _, err := h.nodeOrSelf(ctx, "")
	if err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	req := &apipb.TestPowerRequest{}
	for _, name := range r.Msg.Nodes {
		id, err := m.NodeNamed(name)
		if err != nil {
			return nil, err
		}
		if s.Nodes[id].Power == nil {
			return nil, rpcerr.Refused(catalog.NoFenceAgent.Err(name))
		}
		req.Nodes = append(req.Nodes, id)
	}
	if len(r.Msg.Nodes) == 0 {
		for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
			if s.Nodes[id].Power != nil {
				req.Nodes = append(req.Nodes, id)
			}
		}
	}
	var up []uint64
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if cluster.Responds(s.Nodes[id]) {
			up = append(up, id)
		}
	}
	answers := make([][]*apipb.PowerState, len(up))
	var wg sync.WaitGroup
	for i, from := range up {
		wg.Go(func() { answers[i] = testPowerFrom(ctx, m, s, from, req) })
	}
	wg.Wait()
	res := &apipb.FenceTestResponse{Results: slices.Concat(answers...)}
	slices.SortStableFunc(res.Results, func(a, b *apipb.PowerState) int { return strings.Compare(a.Node, b.Node) })
	return connect.NewResponse(res), nil
}

// TestPower implements the service.
func (h *Handlers) TestPower(
	ctx context.Context, r *connect.Request[apipb.TestPowerRequest],
) (*connect.Response[apipb.TestPowerResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, powerTestTimeout)
	defer cancel()
	s := m.DB.Clone()
	results := make([]*apipb.PowerState, len(r.Msg.Nodes))
	var wg sync.WaitGroup
	for i, id := range r.Msg.Nodes {
		n := s.Nodes[id]
		if n.GetPower() == nil {
			return nil, rpcerr.Refused(catalog.NoFenceAgentHere.Err(id))
		}
		wg.Go(func() {
			began := time.Now()
			on, err := agent.SwitchOf(n.Power).IsOn(ctx)
			results[i] = &apipb.PowerState{Node: n.Name, From: m.ID.NodeName, On: on, TookMs: time.Since(began).Milliseconds()}
			if err != nil {
				results[i].On, results[i].Error = false, err.Error()
			}
		})
	}
	wg.Wait()
	return connect.NewResponse(&apipb.TestPowerResponse{Results: results}), nil
}

// FenceNow implements the service.
func (h *Handlers) FenceNow(
	ctx context.Context, r *connect.Request[apipb.FenceNowRequest],
) (*connect.Response[apipb.FenceNowResponse], error) {
	m, id, err := h.nodeOrSelf(ctx, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	res := &apipb.FenceNowResponse{Node: r.Msg.Node}
	if slices.Contains(m.Standing().Fatal(), id) {
		return nil, rpcerr.Refused(catalog.FenceWouldEndQuorum.Err(r.Msg.Node))
	}
	reason := catalog.FencedByAdministrator.With()
	cut := &pb.PowerCut{Node: id, Reason: reason.String(), CodedReason: messagepb.Of(reason)}
	m.DB.View(func(s *pb.State) { res.Agent, cut.Epoch = s.Nodes[id].GetPower().GetAgent(), s.Nodes[id].GetEpoch() })
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerCut{PowerCut: cut}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

// endWaitForEviction fences a silent node, so that it can be removed like a dead one. It refuses a node whose VMs are known to run.
func endWaitForEviction(ctx context.Context, m *member.Member, id uint64) error {
	if err := m.Barrier(ctx); err != nil { // the node may have come back
		return err
	}
	n := m.DB.Clone().Nodes[id]
	switch {
	case n.GetSilence() == nil:
		return nil
	case cluster.IsIsolated(n):
		return rpcerr.Refused(catalog.EvictIsolated.Err(n.Name))
	case slices.Contains(m.Standing().Fatal(), id): // only its noded is silent
		return rpcerr.Refused(catalog.FenceWouldEndQuorum.Err(n.Name))
	}
	cut := &pb.PowerCut{Node: id, Epoch: n.Epoch}
	cut.Reason, cut.CodedReason = messagepb.Split(catalog.FencedByAdministrator.With())
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerCut{PowerCut: cut}})
	return err
}

// testPowerFrom asks a node to query the fence agents of other nodes. If that node does not respond, the test
// fails for each of them.
func testPowerFrom(ctx context.Context, m *member.Member, s *pb.State, from uint64, req *apipb.TestPowerRequest) []*apipb.PowerState {
	// a node never fences itself
	req = &apipb.TestPowerRequest{Nodes: slices.DeleteFunc(slices.Clone(req.Nodes), func(id uint64) bool { return id == from })}
	if len(req.Nodes) == 0 {
		return nil
	}
	ask := m.Local.TestPower
	rem, done, err := m.RemoteTo(from)
	if from != m.ID.NodeID && err == nil {
		defer done()
		ask = rem.TestPower
	}
	res, err := ask(ctx, connect.NewRequest(req))
	if err == nil {
		return res.Msg.Results
	}
	var out []*apipb.PowerState
	for _, id := range req.Nodes {
		out = append(out, &apipb.PowerState{
			Node: cluster.NodeName(s, id), From: cluster.NodeName(s, from),
			Error: fmt.Sprintf("%s did not respond: %v", cluster.NodeName(s, from), err),
		})
	}
	return out
}
