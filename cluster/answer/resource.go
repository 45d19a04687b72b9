package answer

import (
	"maps"
	"strings"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/secret"
	"quorate/resources"
)

// Resources describes a group's resources with their effective settings and current state.
func Resources(g *pb.Group, now time.Time) []*apipb.ResourceInfo {
	stands := map[string]*pb.ResourceStatus{}
	if g.Status.GetEpoch() == g.Epoch {
		for _, st := range g.Status.GetResources() {
			stands[st.Name] = st
		}
	}
	var out []*apipb.ResourceInfo
	for _, r := range g.Resources {
		as, st := cluster.ResourceOf(r), stands[r.Name]
		info := &apipb.ResourceInfo{
			Name: r.Name, Type: r.Type, Settings: maps.Clone(r.Settings), State: st.GetState(), Detail: st.GetDetail(),
			CodedDetail: st.GetCodedDetail(),
			Restarts:    uint32(as.Restarts), RestartPeriodMs: as.Period.Milliseconds(), RestartDelayMs: as.Delay.Milliseconds(), Stays: as.Stays,
			LooksAliveMs: as.LooksAlive.Milliseconds(), IsAliveMs: as.IsAlive.Milliseconds(), TimeoutMs: cluster.TimeoutOf(r).Milliseconds(),
		}
		secret.Omit(info, "(not shown)")
		if r.Type == resources.TypeName {
			info.Addresses = cluster.AddressesOf(r, g.Resources)
		}
		if info.State == "" {
			info.State = string(resources.Offline)
		}
		if info.Detail == "" && st.GetUnstopped() != "" {
			info.Detail, info.CodedDetail = messagepb.Split(catalog.LastStopFailed.With(st.CodedUnstopped.Text(st.Unstopped)))
		}
		for _, any := range r.Needs {
			info.Needs = append(info.Needs, strings.Join(any.Resources, "|"))
		}
		for _, at := range st.GetFailedMs() {
			if now.Sub(time.UnixMilli(at)) < as.Period {
				info.Failures++
			}
		}
		out = append(out, info)
	}
	return out
}
