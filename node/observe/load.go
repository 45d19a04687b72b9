package observe

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/node/observe/vmcounters"
)

// Load implements the service.
func (h *Handlers) Load(_ context.Context, r *connect.Request[apipb.LoadRequest]) (*connect.Response[apipb.LoadResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	l, known := m.Agent.Meter.Load()
	if !known {
		return nil, connect.NewError(connect.CodeUnavailable, catalog.LoadJustStarted.Err(m.Server.Opt.Name))
	}
	res := answer.Load(l)
	if r.Msg.Traffic {
		res.Traffic = h.vmTraffic.measure(time.Now(), func() map[string]trafficCounters {
			machines := map[string]vmcounters.Machine{}
			for name := range l.Machines {
				if mc, is := m.Agent.Machine(name).(vmcounters.Machine); is {
					machines[name] = mc
				}
			}
			return countTraffic(m.Ctx, machines) // other callers share the result, so this caller must not cancel it
		})
	}
	return connect.NewResponse(res), nil
}
