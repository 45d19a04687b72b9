package agent

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// taskProgressInterval is how often a node commits the progress of its tasks, if that has changed. With the progress in the database,
// every node can name it in a refusal.
const taskProgressInterval = 500 * time.Millisecond

// reportTaskProgress commits the progress of this node's tasks until the member stops.
func (a *Agent) reportTaskProgress() {
	for a.sleep(a.Ctx, taskProgressInterval) == nil {
		var tasks []*pb.Task
		a.DB.View(func(s *pb.State) {
			for _, t := range cluster.OpenTasks(s) {
				if t.Node == a.ID.NodeID {
					tasks = append(tasks, proto.CloneOf(t))
				}
			}
		})
		report := &pb.TaskProgress{}
		for _, t := range tasks {
			now := &pb.Task{}
			now.Done, now.Total = a.taskBytes(t)
			// Only whole percents, so that a task of days needs a hundred commits.
			if now.Total > 0 && (t.Total == 0 || cluster.TaskPercent(now) != cluster.TaskPercent(t)) {
				report.Tasks = append(report.Tasks, &pb.TaskBytes{Machine: t.Machine, Id: t.Id, Done: now.Done, Total: now.Total})
			}
		}
		if len(report.Tasks) > 0 {
			_, _ = a.Propose(a.Ctx, &pb.Command{Kind: &pb.Command_TaskProgress{TaskProgress: report}}) // the next round retries
		}
	}
}

// taskBytes returns the progress of a task on this node. total is 0 if unknown.
func (a *Agent) taskBytes(t *pb.Task) (done, total int64) {
	switch t.Operation {
	case pb.Operation_OPERATION_MIGRATION:
		for _, up := range a.Moves.List(t.Ref) {
			done, total = up.Bytes, up.Bytes+up.Remaining
		}
		return done, total
	case pb.Operation_OPERATION_SAVE:
		return a.savedBytes(t)
	case pb.Operation_OPERATION_STORAGE_MOVE:
		return a.Storage.Progress(t.Machine, t.Ref)
	case pb.Operation_OPERATION_MERGE:
		return a.Checkpoints.Merging(t.Machine)
	case pb.Operation_OPERATION_BACKUP, pb.Operation_OPERATION_REPLICATION:
		p := a.Backups.Progress()[t.Ref]
		return p.Done, p.Total
	}
	return a.Claims.Bytes(t.Ref)
}

// savedBytes compares the size of a state file with the VM's memory, which is the most that the file can need.
func (a *Agent) savedBytes(t *pb.Task) (done, total int64) {
	mc := a.Machine(t.Machine)
	if mc == nil {
		return 0, 0
	}
	ctx, cancel := context.WithTimeout(a.Ctx, taskProgressInterval)
	defer cancel()
	done, err := Awaited(ctx, func() (int64, error) { return a.World.Machines.StateSize(vm.StatePath(mc.Folder(), t.Ref)), nil })
	if err != nil {
		return 0, 0
	}
	return done, mc.Settings().MemoryMiB << 20
}
