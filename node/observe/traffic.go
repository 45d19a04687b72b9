package observe

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/noded/keeperpb"
)

// trafficTime is the timeout for collecting the nodes' traffic counters.
const trafficTime = time.Second

// CsvTraffic implements the service.
func (h *Handlers) CsvTraffic(
	ctx context.Context, r *connect.Request[apipb.CsvTrafficRequest],
) (*connect.Response[apipb.CsvTrafficResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, trafficTime)
	defer cancel()
	res := &apipb.CsvTrafficResponse{}
	own, err := m.Agent.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err == nil {
		for _, v := range own.Msg.Volumes {
			if t := v.Traffic; t != nil {
				res.Traffic = append(res.Traffic,
					&apipb.VolumeTraffic{Volume: v.Name, Node: h.server.Opt.Name, ReadBytes: t.Reads.GetBytes(), WrittenBytes: t.Writes.GetBytes()})
			}
		}
	}
	if r.Msg.Local {
		return connect.NewResponse(res), nil
	}
	var mu sync.Mutex
	h.member.ForOtherNodes(func(c apipbconnect.ClusterServiceClient) {
		if other, err := c.CsvTraffic(ctx, connect.NewRequest(&apipb.CsvTrafficRequest{Local: true})); err == nil {
			mu.Lock()
			defer mu.Unlock()
			res.Traffic = append(res.Traffic, other.Msg.Traffic...)
		}
	})
	return connect.NewResponse(res), nil
}
