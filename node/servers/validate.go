package servers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"uuid"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/member/validate"
	"quorate/node/storage"
)

// Validate implements the service. Named nodes are enrolled for the validation without consuming their
// secrets. Without names, the cluster's own nodes are validated.
func (h *Handlers) Validate(
	ctx context.Context, r *connect.Request[apipb.ValidateRequest], out *connect.ServerStream[apipb.ValidateUpdate],
) error {
	if err := checkNamed(r.Msg.Nodes); err != nil {
		return err
	}
	portals, err := storage.ReadPortals(r.Msg.Portals)
	if err != nil {
		return err
	}
	disks, err := h.readDisks(r.Msg.Disks)
	if err != nil {
		return err
	}
	release, err := h.validations.take()
	if err != nil {
		return err
	}
	defer release()
	members, done, err := h.toValidate(ctx, r.Msg.Nodes)
	if err != nil {
		return err
	}
	defer done()
	opt := validate.Options{Portals: portals, Disks: disks, Session: uuid.New().String(), Now: time.Now}
	if m := h.member.Current(); m != nil {
		opt.State = m.DB.Clone()
	}
	var sendErr error
	_, err = validate.Run(ctx, members, opt, func(u *apipb.ValidateUpdate) {
		if sendErr == nil {
			sendErr = out.Send(u)
		}
	})
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return sendErr
}

// readDisks parses the names of kernel LUNs. It refuses them on a cluster member, which would test them over
// the path that its volumes use, and could consume the SAN's notifications meant for those.
func (h *Handlers) readDisks(texts []string) ([]string, error) {
	var out []string
	for _, text := range texts {
		name := strings.TrimSpace(text)
		switch {
		case !strings.HasPrefix(name, "/dev/"):
			return nil, rpcerr.Invalid(catalog.NotAKernelLUN.Err(fmt.Sprintf("%.100q", text)))
		case h.member.Current() != nil:
			return nil, rpcerr.Refused(catalog.KernelLUNTestInCluster.Err(name))
		case !slices.Contains(out, name):
			out = append(out, name)
		}
	}
	if len(out) > validate.MaxDisks {
		return nil, rpcerr.Invalid(catalog.TooManyLUNs.Err(len(out), validate.MaxDisks))
	}
	return out, nil
}

// toValidate returns the nodes to validate: the named ones, or those of the cluster. This node is called
// directly.
func (h *Handlers) toValidate(ctx context.Context, specs []string) (members []validate.Member, done func(), err error) {
	m := h.member.Current()
	if m != nil && len(specs) == 0 {
		return toAsk(m)
	}
	var closers []func()
	done = func() {
		for _, f := range closers {
			f()
		}
	}
	self := validate.Member{Name: h.server.Opt.Name, Node: askedNode{Service: localNode{NodeServiceHandler: h.Local}}}
	named := map[string]string{} // by server name: the --node value that named it
	for _, spec := range specs {
		id := uint64(0)
		if m != nil {
			id = memberNamed(ctx, m, spec)
		}
		switch {
		case id != 0:
			var one validate.Member
			var end func()
			if one, end, err = toAskOne(m, id); err == nil {
				members, closers = append(members, one), append(closers, end)
			}
		case h.isSelf(ctx, spec):
			members = append(members, self)
		default:
			var r *peer.Node
			if r, err = h.openEnrolment(ctx, spec); err == nil {
				members = append(members, validate.Member{Name: r.Name, Node: askedNode{Service: r}})
			}
		}
		if err != nil {
			done()
			return nil, nil, err
		}
		name := members[len(members)-1].Name
		if before := named[name]; before != "" {
			done()
			return nil, nil, sameServer(before, spec, name)
		}
		named[name] = spec
	}
	return members, done, nil
}

var _ validate.Node = askedNode{}

// toAsk returns validation clients for all nodes of the cluster. This node is called directly.
func toAsk(m *member.Member) (members []validate.Member, done func(), err error) {
	var closers []func()
	done = func() {
		for _, f := range closers {
			f()
		}
	}
	var ids []uint64
	m.DB.View(func(s *pb.State) { ids = slices.Sorted(maps.Keys(s.Nodes)) })
	for _, id := range ids {
		one, end, err := toAskOne(m, id)
		if err != nil {
			done()
			return nil, nil, err
		}
		members, closers = append(members, one), append(closers, end)
	}
	return members, done, nil
}

// toAskOne returns a validation client for one node. This node is called directly.
func toAskOne(m *member.Member, id uint64) (one validate.Member, done func(), err error) {
	if id == m.ID.NodeID {
		return validate.Member{Name: m.Server.Opt.Name, Node: askedNode{Service: localNode{m.Local}}}, func() {}, nil
	}
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return one, nil, err
	}
	return validate.Member{Name: r.Name, Node: askedNode{Service: r}}, done, nil
}

// describeOthers returns the descriptions of the other members. Members that do not respond are omitted.
func describeOthers(ctx context.Context, m *member.Member) (out []*apipb.NodeDescription) {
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

// localNode lets this node call its own handlers as a client.
type localNode struct {
	apipbconnect.NodeServiceHandler
}

// askedNode adapts a node's service to validate.Node.
type askedNode struct{ Service nodeService }

// nodeService holds the methods that a node's clients and handlers have in common.
type nodeService interface {
	Describe(context.Context, *connect.Request[apipb.DescribeRequest]) (*connect.Response[apipb.NodeDescription], error)
	SanDiscover(context.Context, *connect.Request[apipb.SanDiscoverRequest]) (*connect.Response[apipb.SanDiscoverResponse], error)
	SanList(context.Context, *connect.Request[apipb.SanListRequest]) (*connect.Response[apipb.SanListResponse], error)
	ProbeLun(context.Context, *connect.Request[apipb.ProbeLunRequest]) (*connect.Response[apipb.ProbeLunResponse], error)
	Reach(context.Context, *connect.Request[apipb.ReachRequest]) (*connect.Response[apipb.ReachResponse], error)
	Survey(context.Context, *connect.Request[apipb.SurveyRequest]) (*connect.Response[apipb.SurveyResponse], error)
	ProbeVlans(context.Context, *connect.Request[apipb.ProbeVlansRequest]) (*connect.Response[apipb.ProbeVlansResponse], error)
}

// Describe implements validate.Node.
func (a askedNode) Describe(ctx context.Context) (*apipb.NodeDescription, error) {
	res, err := a.Service.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// SanDiscover implements validate.Node.
func (a askedNode) SanDiscover(ctx context.Context, portal string) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanDiscover(ctx, connect.NewRequest(&apipb.SanDiscoverRequest{Portal: portal}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// SanList implements validate.Node.
func (a askedNode) SanList(ctx context.Context) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// SanDevice implements validate.Node.
func (a askedNode) SanDevice(ctx context.Context, path string) ([]*apipb.SanTarget, error) {
	res, err := a.Service.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{Device: path}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// ProbeLun implements validate.Node.
func (a askedNode) ProbeLun(ctx context.Context, r *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error) {
	res, err := a.Service.ProbeLun(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// ReachSized implements validate.Node.
func (a askedNode) ReachSized(ctx context.Context, addresses []string, sizes []uint32) ([]*apipb.Reached, error) {
	res, err := a.Service.Reach(ctx, connect.NewRequest(&apipb.ReachRequest{Addresses: addresses, Sizes: sizes}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Results, nil
}

// ReachGossip implements validate.Node.
func (a askedNode) ReachGossip(ctx context.Context, addresses []string) ([]*apipb.Reached, error) {
	res, err := a.Service.Reach(ctx, connect.NewRequest(&apipb.ReachRequest{Addresses: addresses, Gossip: true}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Results, nil
}

// Survey implements validate.Node.
func (a askedNode) Survey(ctx context.Context, hosts []string) (*apipb.SurveyResponse, error) {
	res, err := a.Service.Survey(ctx, connect.NewRequest(&apipb.SurveyRequest{Hosts: hosts}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// ProbeVLANs sends and receives tagged frames for the validation of VLANs.
func (a askedNode) ProbeVLANs(ctx context.Context, r *apipb.ProbeVlansRequest) (*apipb.ProbeVlansResponse, error) {
	res, err := a.Service.ProbeVlans(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
