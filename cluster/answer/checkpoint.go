package answer

import (
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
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
	out.Checkpoints = uint32(len(usable))
	out.CheckpointBytes = g.Checkpoints.GetLarge()
	out.MergeFault, out.CodedMergeFault = g.Checkpoints.GetFault(), g.Checkpoints.GetCodedFault()
	if i := slices.IndexFunc(usable, func(c *pb.Checkpoint) bool { return c.Warned }); i >= 0 {
		out.OldCheckpoint = usable[i].Name
	}
}

func checkpointProblem(g *apipb.GroupInfo, add problemAdder) {
	switch {
	case g.MergeFault != "":
		add(g.Name, catalog.CheckpointMergeStuck.With(g.Name, g.CodedMergeFault.Text(g.MergeFault)))
	case g.CheckpointBytes > 0:
		add(g.Name, catalog.CheckpointsTooLarge.With(g.Name))
	case g.OldCheckpoint != "":
		add(g.Name, catalog.CheckpointTooOld.With(g.OldCheckpoint, g.Name))
	}
}
