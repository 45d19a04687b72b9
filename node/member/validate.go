package member

import (
	"context"
	"maps"
	"slices"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/node/member/validate"
)

// ToAsk returns validation clients for all nodes of the cluster. This node is called directly.
func (m *Member) ToAsk() (members []validate.Member, done func(), err error) {
	var closers []func()
	done = func() {
		for _, f := range closers {
			f()
		}
	}
	var ids []uint64
	m.DB.View(func(s *pb.State) { ids = slices.Sorted(maps.Keys(s.Nodes)) })
	for _, id := range ids {
		one, end, err := m.ToAskOne(id)
		if err != nil {
			done()
			return nil, nil, err
		}
		members, closers = append(members, one), append(closers, end)
	}
	return members, done, nil
}

// ToAskOne returns a validation client for one node. This node is called directly.
func (m *Member) ToAskOne(id uint64) (one validate.Member, done func(), err error) {
	if id == m.ID.NodeID {
		return validate.Member{Name: m.Server.Opt.Name, Node: Asked{Service: LocalNode{m.Local}}}, func() {}, nil
	}
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return one, nil, err
	}
	return validate.Member{Name: r.Name, Node: Asked{Service: r}}, done, nil
}

// DescribeOthers returns the descriptions of the other members. Members that do not respond are omitted.
func (m *Member) DescribeOthers(ctx context.Context) (out []*apipb.NodeDescription) {
	var ids []uint64
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			if n.Id != m.ID.NodeID && cluster.Responds(n) {
				ids = append(ids, n.Id)
			}
		}
	})
	found := make([]*apipb.NodeDescription, len(ids))
	var g errgroup.Group
	for i, id := range ids {
		g.Go(func() error {
			r, done, err := m.RemoteTo(id)
			if err != nil {
				return err
			}
			defer done()
			ctx, cancel := context.WithTimeout(ctx, localdb.ReadTimeout)
			defer cancel()
			d, err := r.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
			if err == nil {
				found[i] = d.Msg
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		m.Log.Warn("a member does not report its properties, so new servers are not compared with it", zap.Error(err))
	}
	return slices.DeleteFunc(found, func(d *apipb.NodeDescription) bool { return d == nil })
}

// LocalNode lets this node call its own handlers as a client.
type LocalNode struct {
	apipbconnect.NodeServiceHandler
}

// Asked adapts a node's service to validate.Node.
type Asked struct{ Service nodeService }

// nodeService holds the methods that a node's clients and handlers have in common.
type nodeService interface {
	Describe(context.Context, *connect.Request[apipb.DescribeRequest]) (*connect.Response[apipb.NodeDescription], error)
	SanDiscover(context.Context, *connect.Request[apipb.SanDiscoverRequest]) (*connect.Response[apipb.SanDiscoverResponse], error)
	SanList(context.Context, *connect.Request[apipb.SanListRequest]) (*connect.Response[apipb.SanListResponse], error)
	ProbeLun(context.Context, *connect.Request[apipb.ProbeLunRequest]) (*connect.Response[apipb.ProbeLunResponse], error)
	Reach(context.Context, *connect.Request[apipb.ReachRequest]) (*connect.Response[apipb.ReachResponse], error)
	Survey(context.Context, *connect.Request[apipb.SurveyRequest]) (*connect.Response[apipb.SurveyResponse], error)
}

// Describe implements validate.Node.
func (a Asked) Describe(ctx context.Context) (*apipb.NodeDescription, error) {
	res, err := a.Service.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// SanDiscover implements validate.Node.
func (a Asked) SanDiscover(ctx context.Context, portal string) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanDiscover(ctx, connect.NewRequest(&apipb.SanDiscoverRequest{Portal: portal}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// SanList implements validate.Node.
func (a Asked) SanList(ctx context.Context) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// SanDevice implements validate.Kernel.
func (a Asked) SanDevice(ctx context.Context, path string) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{Device: path}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// ProbeLun implements validate.Node.
func (a Asked) ProbeLun(ctx context.Context, r *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error) {
	res, err := a.Service.ProbeLun(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// Reach implements validate.Node.
func (a Asked) Reach(ctx context.Context, addresses []string) ([]*apipb.Reached, error) {
	return a.ReachSized(ctx, addresses, nil)
}

// ReachSized implements validate.Sizer.
func (a Asked) ReachSized(ctx context.Context, addresses []string, sizes []uint32) ([]*apipb.Reached, error) {
	res, err := a.Service.Reach(ctx, connect.NewRequest(&apipb.ReachRequest{Addresses: addresses, Sizes: sizes}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Results, nil
}

// ReachGossip implements validate.Gossiper.
func (a Asked) ReachGossip(ctx context.Context, addresses []string) ([]*apipb.Reached, error) {
	res, err := a.Service.Reach(ctx, connect.NewRequest(&apipb.ReachRequest{Addresses: addresses, Gossip: true}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Results, nil
}

// Survey implements validate.Surveyor.
func (a Asked) Survey(ctx context.Context, hosts []string) (*apipb.SurveyResponse, error) {
	res, err := a.Service.Survey(ctx, connect.NewRequest(&apipb.SurveyRequest{Hosts: hosts}))
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, validate.ErrOlder
	}
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// ProbeVLANs sends and receives tagged frames for the validation of VLANs.
func (a Asked) ProbeVLANs(ctx context.Context, r *apipb.ProbeVlansRequest) (*apipb.ProbeVlansResponse, error) {
	service, ok := a.Service.(interface {
		ProbeVlans(context.Context, *connect.Request[apipb.ProbeVlansRequest]) (*connect.Response[apipb.ProbeVlansResponse], error)
	})
	if !ok {
		return nil, validate.ErrOlder
	}
	res, err := service.ProbeVlans(ctx, connect.NewRequest(r))
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, validate.ErrOlder
	}
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
