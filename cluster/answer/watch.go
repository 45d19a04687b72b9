package answer

import (
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// Names of the parts of a VM that can be monitored, in addition to a service.
const (
	WatchAgent = "agent"
	WatchDisk  = "disk"
	WatchQEMU  = "qemu"
)

// WatchActs maps the values of --watch-action to the actions for an unhealthy VM.
var WatchActs = map[string]pb.WatchAct{
	"event": pb.WatchAct_WATCH_ACT_EVENT, "reset": pb.WatchAct_WATCH_ACT_RESET, "move": pb.WatchAct_WATCH_ACT_MOVE,
}

// Over sets *what to *by, unless by is nil.
func Over[T any](what, by *T) {
	if by != nil {
		*what = *by
	}
}

// Watch describes the monitored parts of a VM and their health.
func Watch(g *pb.Group) *apipb.WatchInfo {
	w := g.Policy.GetWatch()
	if w == nil {
		return nil
	}
	acts, period := cluster.WatchLimit(w)
	out := &apipb.WatchInfo{
		AfterMs: cluster.WatchAfter(w).Milliseconds(), Used: uint32(len(cluster.AnswersOf(g, time.Now().UnixMilli()))),
		Limit: uint32(acts), PeriodMs: period.Milliseconds(), Detail: g.Health.GetDetail(), CodedDetail: g.Health.GetCodedDetail(),
	}
	for word, act := range WatchActs {
		if act == w.Act {
			out.Action = word
		}
	}
	tell := func(watched bool, what string, h pb.Health) {
		if watched {
			state := map[pb.Health]string{pb.Health_HEALTH_WELL: "well", pb.Health_HEALTH_FAILED: "failed"}[h]
			if state == "" {
				state = "no answer yet"
			}
			out.Items = append(out.Items, &apipb.WatchItem{What: what, State: state})
		}
	}
	tell(true, "QEMU", max(g.Health.GetQemu(), pb.Health_HEALTH_WELL))
	tell(w.Agent, "guest agent", g.Health.GetAgent())
	tell(w.Disk, "disk", g.Health.GetDisk())
	tell(w.Service != "", w.Service, g.Health.GetService())
	return out
}
