package observe

import (
	"context"
	"math"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/series"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/node/observe/history"
)

// usualSamples is the most steps of a range if the caller has chosen no step: about one for each pixel of a chart.
const usualSamples = 800

// byHistory is like Membership.Respond, and also passes the member's history.
func byHistory[T any](h *Handlers, answer func(*member.Member, *history.Store) (*T, error)) (*connect.Response[T], error) {
	return h.member.Respond(func(m *member.Member) (*T, error) {
		var store *history.Store
		if h.history != nil {
			store = h.history.Store()
		}
		if store == nil {
			return nil, connect.NewError(connect.CodeUnavailable, catalog.HistoryNotRead.Err())
		}
		return answer(m, store)
	})
}

// measuredObject is a VM, a node or a volume.
type measuredObject struct {
	kind, name string
	key        series.Key
	uuid       string // of a VM
}

// measuredVM reads the UUID from the VM's settings unless the database has it, as it does for a highly available VM that has run.
func measuredVM(ctx context.Context, m *member.Member, name string) (measuredObject, error) {
	uuid := ""
	m.DB.View(func(s *pb.State) { uuid = s.Groups[name].GetIdentity().GetUuid() })
	if uuid == "" {
		ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
		defer cancel()
		var err error
		uuid, err = agent.Awaited(ctx, func() (string, error) {
			volume, err := m.Find(name, "")
			if err != nil {
				return "", err
			}
			return member.PlaceOf(m.Agent.Folder(volume, name)).UUID, nil
		})
		if err != nil {
			return measuredObject{}, err
		} else if uuid == "" {
			return measuredObject{}, rpcerr.Refused(catalog.HistoryNoUUID.Err(name))
		}
	}
	return measuredObject{"vm", name, series.OfVM(uuid), uuid}, nil
}

func objectOf(ctx context.Context, m *member.Member, r *apipb.HistoryRequest) (o measuredObject, err error) {
	if len(slices.DeleteFunc([]string{r.Vm, r.Node, r.Volume}, func(name string) bool { return name == "" })) != 1 {
		return o, rpcerr.Invalid(catalog.HistoryNeedsObject.Err())
	} else if r.Vm != "" {
		return measuredVM(ctx, m, r.Vm)
	}
	for key, name := range measuredNames(m) {
		if key.Kind == series.Node && name == r.Node {
			return measuredObject{kind: "node", name: name, key: key}, nil
		} else if key.Kind == series.Volume && name == r.Volume {
			return measuredObject{kind: "volume", name: name, key: key}, nil
		}
	}
	if r.Node != "" {
		return o, rpcerr.NotFound(catalog.NoSuchNode.Err(r.Node))
	}
	return o, rpcerr.NotFound(catalog.NoSuchVolume.Err(r.Volume))
}

// measuredNames returns the names of the nodes and volumes.
func measuredNames(m *member.Member) map[series.Key]string {
	names := map[series.Key]string{}
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			names[series.OfNode(n.Id)] = n.Name
		}
		for name, v := range s.Volumes {
			names[series.OfVolume(v)] = name
		}
	})
	return names
}

// periodsOf returns the first and the last period of a request. The range is cut to the past that the history keeps.
func periodsOf(r *apipb.HistoryRequest, store *history.Store, now time.Time) (first, last series.Period, err error) {
	until := now
	if r.UntilMs != 0 && r.UntilMs < now.UnixMilli() {
		until = time.UnixMilli(r.UntilMs)
	}
	since := until.Add(-time.Hour)
	if r.SinceMs != 0 {
		since = time.UnixMilli(r.SinceMs)
	}
	if !since.Before(until) {
		return first, last, catalog.HistorySpanEmpty.Err()
	}
	oldest := now.Add(-series.Days.Keep())
	if since.Before(oldest) {
		since = oldest
	}
	if !since.Before(until) {
		until = since.Add(time.Second)
	}
	tier := store.TierFor(since, until, now, usualSamples)
	if r.StepMs != 0 {
		step := time.Duration(r.StepMs) * time.Millisecond
		at := slices.IndexFunc(series.Tiers, func(t series.Tier) bool { return t.Step().Milliseconds() == r.StepMs })
		if at < 0 {
			return first, last, catalog.HistoryStepWrong.Err(step)
		}
		tier = series.Tiers[at]
		if now.Sub(since) > tier.Keep()+time.Minute { // the minute allows for a start that the caller computed a moment ago
			return first, last, catalog.HistoryStepNotKept.Err(step, int(tier.Keep().Hours()/24))
		}
	}
	return tier.At(since), tier.At(until.Add(-time.Millisecond)), nil
}

// History implements the service.
func (h *Handlers) History(
	ctx context.Context, r *connect.Request[apipb.HistoryRequest],
) (*connect.Response[apipb.HistoryResponse], error) {
	return byHistory(h, func(m *member.Member, store *history.Store) (*apipb.HistoryResponse, error) {
		first, last, err := periodsOf(r.Msg, store, time.Now())
		if err != nil {
			return nil, rpcerr.Invalid(err)
		}
		object, err := objectOf(ctx, m, r.Msg)
		if err != nil {
			return nil, err
		}
		points, err := store.Read(ctx, object.key, first, last)
		if err != nil {
			return nil, connect.NewError(connect.CodeUnavailable, err)
		}
		res := &apipb.HistoryResponse{
			Kind: object.kind, Name: object.name, StepMs: first.Tier.Step().Milliseconds(),
			SinceMs: first.Start().UnixMilli(), UntilMs: last.End().UnixMilli(),
			Markers: h.markers(ctx, object, first, last),
		}
		if fault := store.Fault(); fault != nil {
			res.Fault, res.CodedFault = messagepb.Split(message.OfError(fault))
		}
		names := measuredNames(m)
		for _, p := range points {
			res.Samples = append(res.Samples, historySample(p, names))
		}
		return res, nil
	})
}

func historySample(p history.Point, names map[series.Key]string) *apipb.HistorySample {
	all := series.OfAllNodes(p.Samples)
	v := &all.Values
	// rounded returns nil for a value that was not measured.
	rounded := func(value float64, decimals int) *float64 {
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return nil
		}
		return new(math.Round(value*math.Pow10(decimals)) / math.Pow10(decimals))
	}
	out := &apipb.HistorySample{
		AtMs:    p.Period.Start().UnixMilli(),
		Seconds: int32(min(all.Seconds, int(p.Period.Tier.Step().Seconds()))),
		// QEMU's own threads are included, so a VM can use more than its vCPUs.
		CpuPercent:             rounded(min(100, 100*v[series.CPU]/v[series.CPUs]), 1),
		Cpus:                   rounded(v[series.CPUs], 1),
		CpuWaitPercent:         rounded(100*v[series.CPUWait], 1),
		MemoryUsedBytes:        rounded(v[series.Memory], 0),
		MemoryBytes:            rounded(v[series.MemorySize], 0),
		HostMemoryBytes:        rounded(v[series.HostMemory], 0),
		SwappedBytes:           rounded(v[series.Swapped], 0),
		DiskLatencyMs:          rounded(1000*v.Latency(), 2),
		ReadsPerSecond:         rounded(v[series.Reads], 2),
		WritesPerSecond:        rounded(v[series.Writes], 2),
		ReadBytesPerSecond:     rounded(v[series.ReadBytes], 0),
		WrittenBytesPerSecond:  rounded(v[series.WrittenBytes], 0),
		ReceivedBytesPerSecond: rounded(v[series.Received], 0),
		SentBytesPerSecond:     rounded(v[series.Sent], 0),
		SpaceUsedBytes:         rounded(v[series.Space], 0),
		SpaceBytes:             rounded(v[series.SpaceSize], 0),
	}
	if all.Key.Kind == series.VM {
		out.Node = names[series.OfNode(all.Node)]
	}
	return out
}

// HistoryList implements the service.
func (h *Handlers) HistoryList(
	ctx context.Context, r *connect.Request[apipb.HistoryListRequest],
) (*connect.Response[apipb.HistoryFrames], error) {
	return byHistory(h, func(_ *member.Member, store *history.Store) (*apipb.HistoryFrames, error) {
		return store.List(ctx, r.Msg)
	})
}

// HistoryFetch implements the service.
func (h *Handlers) HistoryFetch(
	ctx context.Context, r *connect.Request[apipb.HistoryFrames],
) (*connect.Response[apipb.HistoryFrames], error) {
	return byHistory(h, func(_ *member.Member, store *history.Store) (*apipb.HistoryFrames, error) {
		return store.Fetch(ctx, r.Msg)
	})
}
