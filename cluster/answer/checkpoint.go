package answer

import (
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
)

// usableFrom returns the checkpoint with the given ID or, if it is deleted or incomplete, its nearest usable
// ancestor. It returns nil if there is none.
func usableFrom(cp *pb.Checkpoints, id uint64) *pb.Checkpoint {
	c := cluster.CheckpointOf(cp, id)
	for c != nil && (c.Deleted || !c.Complete) {
		c = cluster.CheckpointOf(cp, c.Parent)
	}
	return c
}

// CurrentCheckpoint returns the ID of the latest usable checkpoint on which a VM's current state is based, or
// 0.
func CurrentCheckpoint(cp *pb.Checkpoints) uint64 { return usableFrom(cp, cp.GetCurrent()).GetId() }

// Checkpoints describes a VM's checkpoints. layers and states hold the sizes of their files, in bytes.
func Checkpoints(g *pb.Group, layers, states map[uint64]int64) *apipb.CheckpointListResponse {
	cp := g.Checkpoints
	out := &apipb.CheckpointListResponse{Name: g.Name, ChangedBytes: layers[cp.GetTop()], Fault: cp.GetFault()}
	_, out.Merging = cluster.NextMerge(cp)
	out.Merging = out.Merging || cluster.CheckpointsUnsettled(g) && cp.GetRequest() == nil
	for _, c := range cp.GetList() {
		info := &apipb.CheckpointInfo{
			Id: c.Id, Name: c.Name, Parent: usableFrom(cp, c.Parent).GetName(), AtMs: c.AtMs, By: c.By, Memory: c.Memory != nil,
			Current: c.Id == CurrentCheckpoint(cp), Bytes: layers[c.Layer] + states[c.Id], State: "ready", Frozen: c.Frozen,
		}
		switch {
		case c.Deleted:
			info.State = "deleted"
		case !c.Complete:
			info.State = "incomplete"
		}
		out.Checkpoints = append(out.Checkpoints, info)
	}
	return out
}

// addCheckpointInfo adds the number of a VM's checkpoints and any warnings about them to out.
func addCheckpointInfo(g *pb.Group, out *apipb.GroupInfo) {
	usable := cluster.UsableCheckpoints(g.Checkpoints)
	out.Checkpoints, out.CheckpointBytes, out.MergeFault = uint32(len(usable)), g.Checkpoints.GetLarge(), g.Checkpoints.GetFault()
	if i := slices.IndexFunc(usable, func(c *pb.Checkpoint) bool { return c.Warned }); i >= 0 {
		out.OldCheckpoint = usable[i].Name
	}
}

func checkpointProblem(g *apipb.GroupInfo, add problemAdder) {
	const means = "Checkpoints take space on the VM's volume and slow its disks down."
	see := "clusterctl checkpoint list " + shell.Quote(g.Name)
	switch {
	case g.MergeFault != "":
		add(Weak, "checkpoint", g.Name, "deleted checkpoints of "+g.Name+" cannot be merged: "+g.MergeFault, means,
			"Fix the cause. The merge is retried every minute: "+see)
	case g.CheckpointBytes > 0:
		add(Weak, "checkpoint", g.Name, "the checkpoints of "+g.Name+" take more than half the size of its disks", means,
			"Delete those that you do not need: "+see)
	case g.OldCheckpoint != "":
		add(Weak, "checkpoint", g.Name, "the checkpoint "+g.OldCheckpoint+" of "+g.Name+" is more than a week old",
			"Checkpoints take space on the VM's volume and slow its disks down.", "Delete it if you do not need it: "+see)
	}
}
