package vms

import (
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
)

// watchSet fills in a VM's health monitoring settings. Values that the request omits are kept.
func watchSet(m *member.Member, r *apipb.GroupSetRequest, set *pb.GroupPolicySet) error {
	if r.Watch == nil && r.WatchService == nil && r.WatchAfterMs == nil && r.WatchAction == nil && r.WatchLimit == nil &&
		r.WatchPeriodMs == nil {
		return nil
	}
	var w pb.Watch
	m.DB.View(func(s *pb.State) {
		was := s.Groups[r.Name].GetPolicy().GetWatch()
		w.Agent = was.GetAgent()
		w.Disk = was.GetDisk()
		w.Qemu = was.GetQemu()
		w.Service = was.GetService()
		w.AfterMs = was.GetAfterMs()
		w.Act = was.GetAct()
		w.MaxActs = was.GetMaxActs()
		w.PeriodMs = was.GetPeriodMs()
	})
	if r.Watch != nil {
		w.Agent = false
		w.Disk = false
		w.Qemu = false
		for _, what := range r.Watch.Names {
			switch what {
			case answer.WatchAgent:
				w.Agent = true
			case answer.WatchDisk:
				w.Disk = true
			case answer.WatchQEMU:
				w.Qemu = true
			default:
				return catalog.WatchInvalid.Err(what)
			}
		}
	}
	if r.WatchAction != nil {
		act, known := answer.WatchActs[*r.WatchAction]
		if !known {
			return catalog.NoSuchWatchAction.Err(*r.WatchAction)
		}
		w.Act = act
	}
	answer.Over(&w.Service, r.WatchService)
	answer.Over(&w.AfterMs, r.WatchAfterMs)
	answer.Over(&w.MaxActs, r.WatchLimit)
	answer.Over(&w.PeriodMs, r.WatchPeriodMs)
	set.Fields = append(set.Fields, "watch")
	if w.Agent || w.Disk || w.Qemu || w.Service != "" || r.Watch == nil && r.WatchService == nil {
		set.Policy.Watch = &w // the database refuses it if nothing is monitored
	}
	return nil
}
