package observe

import (
	"context"
	"math"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/series"
	"quorate/cluster/rules/slowness"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/observe/history"
)

// framesArrive is how long after the end of a minute this node has the frames of the others.
const framesArrive = 6 * time.Second

// Slowness implements the service.
func (h *Handlers) Slowness(
	ctx context.Context, r *connect.Request[apipb.SlownessRequest],
) (*connect.Response[apipb.SlownessResponse], error) {
	return byHistory(h, func(m *member.Member, store *history.Store) (*apipb.SlownessResponse, error) {
		now := time.Now()
		period := series.Minutes.At(now.Add(-framesArrive)).Plus(-1)
		switch at := time.UnixMilli(max(0, r.Msg.AtMs)); {
		case at.After(now.Add(time.Minute)):
			return nil, rpcerr.Invalid(catalog.HistoryTimeAhead.Err())
		case r.Msg.AtMs != 0 && at.Before(period.Start()):
			period = store.TierFor(at, at, now, 1).At(at)
		}
		vm, err := measuredVM(ctx, m, r.Msg.Vm)
		if err != nil {
			return nil, err
		}
		in, err := measurementsOf(ctx, store, vm.key, period)
		if err != nil {
			return nil, connect.NewError(connect.CodeUnavailable, err)
		}
		in.Names = measuredNames(m)
		m.DB.View(func(s *pb.State) {
			for name, g := range s.Groups {
				if uuid := g.Identity.GetUuid(); uuid != "" {
					in.Names[series.OfVM(uuid)] = name
				}
			}
		})
		in.Names[vm.key] = vm.name
		return slownessResponse(period, slowness.Diagnose(in)), nil
	})
}

// measurementsOf reads all samples of a period. If the VM's disks were slow, it adds those of its volume in the hour and the day before.
func measurementsOf(ctx context.Context, store *history.Store, vm series.Key, p series.Period) (slowness.Input, error) {
	in := slowness.Input{VM: vm}
	points, err := store.Read(ctx, series.Key{}, p, p)
	if err != nil || len(points) == 0 {
		return in, err
	}
	in.Samples = points[0].Samples
	own, _ := slowness.SampleOf(vm, in.Samples)
	if isSlow := own.Values.Latency() >= slowness.SlowLatency; !isSlow || own.Volume == (series.Key{}) {
		return in, nil
	}
	for tier, span := range map[series.Tier]time.Duration{series.Minutes: time.Hour, max(p.Tier, series.TenMinutes): 24 * time.Hour} {
		points, err := store.Read(ctx, own.Volume, tier.At(p.Start().Add(-span)), tier.At(p.Start()).Plus(-1))
		if err != nil {
			return in, err
		}
		for _, earlier := range points {
			in.Earlier = append(in.Earlier, series.OfAllNodes(earlier.Samples))
		}
	}
	return in, nil
}

func slownessResponse(p series.Period, d slowness.Diagnosis) *apipb.SlownessResponse {
	res := &apipb.SlownessResponse{SinceMs: p.Start().UnixMilli(), UntilMs: p.End().UnixMilli(), Volume: d.Volume}
	res.Summary, res.CodedSummary = messagepb.Split(d.Summary)
	for _, c := range d.Causes {
		cause := &apipb.SlownessCause{Kind: c.Kind}
		cause.Text, cause.CodedText = messagepb.Split(c.Text)
		cause.Remedy, cause.CodedRemedy = messagepb.Split(c.Remedy)
		res.Causes = append(res.Causes, cause)
	}
	for _, c := range d.Checks {
		check := &apipb.SlownessCheck{Resource: c.Resource, State: string(c.State)}
		check.Text, check.CodedText = messagepb.Split(c.Text)
		res.Checks = append(res.Checks, check)
	}
	for _, u := range d.Users {
		res.Users = append(res.Users, &apipb.VolumeUser{
			Kind: u.Kind, Vm: u.VM, Node: u.Node, OperationsPerSecond: math.Round(u.Operations), BytesPerSecond: math.Round(u.Throughput),
		})
	}
	return res
}
