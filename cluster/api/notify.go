package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/notifier"
	"quorate/cluster/notify"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// notifyTestTimeout is how long a node may take to send a test message.
const notifyTestTimeout = 45 * time.Second

func noTarget(name string) error {
	return rpcerr.NotFound(catalog.NoSuchNotifyTarget.Err(name))
}

// NotifyList implements the service.
func (h *API) NotifyList(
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
func (h *API) NotifyAdd(ctx context.Context, r *connect.Request[apipb.NotifyAddRequest]) (*connect.Response[apipb.NotifyInfo], error) {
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
func (h *API) NotifyRemove(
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
func (h *API) NotifyTest(
	ctx context.Context, r *connect.Request[apipb.NotifyTestRequest],
) (*connect.Response[apipb.NotifyTestResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	names, known := map[uint64]string{}, false
	m.DB.View(func(s *pb.State) {
		known = s.Notify[r.Msg.Name] != nil
		for id, n := range s.Nodes {
			if n.State == pb.NodeState_NODE_STATE_UP {
				names[id] = n.Name
			}
		}
	})
	if !known {
		return nil, noTarget(r.Msg.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, notifyTestTimeout)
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
			if _, err := send(ctx, connect.NewRequest(&apipb.SendTestRequest{Name: r.Msg.Name})); err != nil {
				res.Results[i].Error = err.Error()
				if ce := new(connect.Error); errors.As(err, &ce) {
					res.Results[i].Error = ce.Message()
				}
			}
		})
	}
	work.Wait()
	return connect.NewResponse(res), nil
}

// SendTest implements the service.
func (h *API) SendTest(ctx context.Context, r *connect.Request[apipb.SendTestRequest]) (*connect.Response[apipb.SendTestResponse], error) {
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
