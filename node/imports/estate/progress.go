package estate

import (
	"context"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/estatestate"
	"quorate/node/member"
)

// EstateShow implements the service.
func (h Handlers) EstateShow(ctx context.Context, _ *connect.Request[apipb.EstateEmpty]) (*connect.Response[apipb.EstateInfo], error) {
	return respond(ctx, h, func(m *member.Member) (*apipb.EstateInfo, error) {
		res := &apipb.EstateInfo{}
		m.DB.View(func(s *pb.State) {
			for _, name := range slices.Sorted(maps.Keys(s.EstateSources)) {
				res.Sources = append(res.Sources, describeSource(name, s.EstateSources[name].Access))
			}
			if s.EstateImport != nil {
				res.Import = describeImport(s, time.Now().UnixMilli())
			}
		})
		return res, nil
	})
}

func describeItem(item *pb.EstateItem) *apipb.EstateItemInfo {
	return &apipb.EstateItemInfo{
		Id: item.Id, Name: item.Choice.Name, Volume: item.Choice.Volume, Bytes: item.Bytes, State: "waiting",
		Reason: item.Fault, CodedReason: item.CodedFault,
	}
}

// fillOf returns the progress of an imported VM whose disks are still being copied.
func fillOf(s *pb.State, item *pb.EstateItem) (progress *pb.FillProgress, fills bool) {
	checkpoints := s.Groups[item.Choice.Name].GetCheckpoints()
	return checkpoints.GetFillProgress(), item.Imported && checkpoints.GetFill().GetSource().GetImport() != nil
}

// shareOf returns the part of bytes that corresponds to done of total.
func shareOf(bytes, done, total int64) int64 {
	return int64(float64(bytes) * min(1, float64(done)/float64(max(total, 1))))
}

// copiedBytes does not count the VM that the worker itself is copying, nor those that have failed.
func copiedBytes(s *pb.State) (done, total int64) {
	for _, item := range s.EstateImport.GetItems() {
		progress, fills := fillOf(s, item)
		switch {
		case fills:
			done += shareOf(item.Bytes, progress.GetDone(), progress.GetTotal())
		case item.Imported:
			done += item.Bytes
		case item.Fault != "":
			continue
		}
		total += item.Bytes
	}
	return done, total
}

func describeImport(s *pb.State, nowMS int64) *apipb.EstateImportInfo {
	run, task := s.EstateImport, estatestate.Task(s)
	info := &apipb.EstateImportInfo{
		Source: run.Source, State: "done", Reason: run.Reason, CodedReason: run.CodedReason, BegunMs: run.BegunMs, EndedMs: run.EndedMs,
	}
	info.Copied, info.Total = copiedBytes(s)
	switch {
	case estatestate.IsOpen(s) || task != nil:
		info.State = "running"
	case run.Cancelled:
		info.State = "cancelled"
	case run.Reason != "":
		info.State = "failed"
	}
	if task != nil {
		info.Task, info.Node = task.Id, cluster.NodeName(s, task.Node)
		info.Copied = min(max(info.Copied, task.Done), info.Total)
	}
	if task != nil && info.Copied > 0 {
		info.RemainingMs = int64(float64(max(nowMS-run.BegunMs, 0)) * float64(info.Total-info.Copied) / float64(info.Copied))
	}
	for _, item := range run.Items {
		shown := describeItem(item)
		switch progress, fills := fillOf(s, item); {
		case fills && progress.GetFault() != "":
			shown.State, shown.Reason, shown.CodedReason = "copying", progress.Fault, progress.CodedFault
		case fills || task != nil && item.Attempts > 0 && !estatestate.IsFinished(item):
			shown.State = "copying"
		case item.Imported:
			shown.State = imported
		case item.Fault != "":
			shown.State = "failed"
		}
		info.Vms = append(info.Vms, shown)
	}
	return info
}
