package observe

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/observe/notifier"
)

// notifyTestTimeout is how long a node may take to send a test message.
const notifyTestTimeout = 45 * time.Second

func noTarget(name string) error {
	return rpcerr.NotFound(catalog.NoSuchNotifyTarget.Err(name))
}

// NotifyList implements the service.
func (h *Handlers) NotifyList(
	ctx context.Context, _ *connect.Request[apipb.NotifyListRequest],
) (*connect.Response[apipb.NotifyListResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	res := &apipb.NotifyListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, name := range slices.Sorted(maps.Keys(s.Notify)) {
			res.Targets = append(res.Targets, notifier.Info(s, s.Notify[name]))
		}
	})
	return connect.NewResponse(res), nil
}

// NotifyAdd implements the service.
func (h *Handlers) NotifyAdd(ctx context.Context, r *connect.Request[apipb.NotifyAddRequest]) (*connect.Response[apipb.NotifyInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	t, err := notifier.NewTarget(r.Msg)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NotifyAdd{NotifyAdd: &pb.NotifyAdd{Target: t}}}); err != nil {
		return nil, err
	}
	var res *apipb.NotifyInfo
	m.DB.View(func(s *pb.State) { res = notifier.Info(s, t) })
	res.Waiting = 0
	return connect.NewResponse(res), nil
}

// NotifyRemove implements the service.
func (h *Handlers) NotifyRemove(
	ctx context.Context, r *connect.Request[apipb.NotifyRemoveRequest],
) (*connect.Response[apipb.NotifyRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NotifyRemove{NotifyRemove: &pb.NotifyRemove{Name: r.Msg.Name}}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.NotifyRemoveResponse{}), nil
}

// NotifyTest implements the service. Any node may become the leader, so each sends its own message.
func (h *Handlers) NotifyTest(
	ctx context.Context, r *connect.Request[apipb.NotifyTestRequest],
) (*connect.Response[apipb.NotifyTestResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	names := map[uint64]string{}
	var target *pb.NotifyTarget
	m.DB.View(func(s *pb.State) {
		target = proto.CloneOf(s.Notify[r.Msg.Name])
		for id, n := range s.Nodes {
			if cluster.Responds(n) {
				names[id] = n.Name
			}
		}
	})
	if target == nil {
		return nil, noTarget(r.Msg.Name)
	}
	sending, cancel := context.WithTimeout(ctx, notifyTestTimeout)
	defer cancel()
	ids := slices.Sorted(maps.Keys(names))
	res := &apipb.NotifyTestResponse{Results: make([]*apipb.SentTest, len(ids))}
	var work sync.WaitGroup
	for i, id := range ids {
		work.Go(func() {
			res.Results[i] = &apipb.SentTest{Node: names[id]}
			send := h.SendTest
			if id != m.ID.NodeID {
				node, done, err := m.RemoteTo(id)
				if err != nil {
					res.Results[i].Error = err.Error()
					return
				}
				defer done()
				send = node.SendTest
			}
			if _, err := send(sending, connect.NewRequest(&apipb.SendTestRequest{Name: r.Msg.Name})); err != nil {
				res.Results[i].Error = err.Error()
				if ce := new(connect.Error); errors.As(err, &ce) {
					res.Results[i].Error = ce.Message()
				}
			}
		})
	}
	work.Wait()
	if err := recordTest(ctx, m, target, res.Results); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

// recordTest commits the outcome of a test. It has failed if any node could not send, because that node may be the next leader.
func recordTest(ctx context.Context, m *member.Member, t *pb.NotifyTarget, results []*apipb.SentTest) error {
	if len(results) == 0 {
		return nil
	}
	tried := &pb.NotifyTried{Name: t.Name, Id: t.Id, Test: true}
	if i := slices.IndexFunc(results, func(r *apipb.SentTest) bool { return r.Error != "" }); i >= 0 {
		tried.Fault = results[i].Node + ": " + notify.Line(results[i].Error)
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NotifyTried{NotifyTried: tried}})
	if localdb.IsRefused(err) { // the target was changed or removed meanwhile
		return nil
	}
	return err
}

// NotifyTargetSet implements the service.
func (h *Handlers) NotifyTargetSet(
	ctx context.Context, r *connect.Request[apipb.NotifyTargetSetRequest],
) (*connect.Response[apipb.NotifyInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	var old *pb.NotifyTarget
	m.DB.View(func(s *pb.State) { old = proto.CloneOf(s.Notify[r.Msg.Name]) })
	if old == nil {
		return nil, noTarget(r.Msg.Name)
	}
	t, err := notifier.ChangedTarget(old, r.Msg)
	if err != nil {
		return nil, rpcerr.Invalid(err)
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NotifySet{NotifySet: &pb.NotifySet{Target: t}}}); err != nil {
		return nil, err
	}
	var res *apipb.NotifyInfo
	m.DB.View(func(s *pb.State) { res = notifier.Info(s, cmp.Or(s.Notify[t.Name], t)) })
	return connect.NewResponse(res), nil
}

// SendTest implements the service.
func (h *Handlers) SendTest(
	ctx context.Context, r *connect.Request[apipb.SendTestRequest],
) (*connect.Response[apipb.SendTestResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	var t *pb.NotifyTarget
	var msg *notify.Message
	m.DB.View(func(s *pb.State) {
		if t = proto.CloneOf(s.Notify[r.Msg.Name]); t != nil {
			msg = notify.Test(s, t, m.ID.NodeName, time.Now().UnixMilli())
		}
	})
	if t == nil {
		return nil, noTarget(r.Msg.Name)
	}
	if err := notifier.Deliver(ctx, t, msg); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&apipb.SendTestResponse{}), nil
}
