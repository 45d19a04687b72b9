package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
)

// CheckpointOf returns the checkpoint with an id, even if it is deleted, or nil.
func CheckpointOf(cp *pb.Checkpoints, id uint64) *pb.Checkpoint {
	if i := slices.IndexFunc(cp.GetList(), func(c *pb.Checkpoint) bool { return c.Id == id }); i >= 0 {
		return cp.List[i]
	}
	return nil
}

// UsableCheckpoints returns the checkpoints to which a VM can be reverted, oldest first.
func UsableCheckpoints(cp *pb.Checkpoints) []*pb.Checkpoint {
	return slices.DeleteFunc(slices.Clone(cp.GetList()), func(c *pb.Checkpoint) bool { return c.Deleted || !c.Complete })
}

// LayersOf returns the layers that make up a checkpoint, beginning with layer 0.
func LayersOf(cp *pb.Checkpoints, id uint64) []uint64 {
	var out []uint64
	for c := CheckpointOf(cp, id); c != nil; c = CheckpointOf(cp, c.Parent) {
		out = append(out, c.Layer)
	}
	slices.Reverse(out)
	return out
}

// PresentLayers returns the layers that make up the current state of a VM's disks, beginning
// with layer 0. The VM writes to the last one.
func PresentLayers(cp *pb.Checkpoints) []uint64 {
	return append(LayersOf(cp, cp.GetCurrent()), cp.GetTop())
}

// layersAbove returns the layers that are directly based on that of a checkpoint.
func layersAbove(cp *pb.Checkpoints, id uint64) (out []uint64) {
	for _, c := range cp.List {
		if c.Parent == id {
			out = append(out, c.Layer)
		}
	}
	if cp.Current == id {
		out = append(out, cp.Top)
	}
	return out
}

// Merge copies a layer into the one below it, which belongs to a deleted checkpoint and then takes its
// place. The upper layer hides all that is written to the lower one, so a merge can be interrupted
// and repeated.
type Merge struct {
	// Checkpoint is the ID of the deleted checkpoint.
	Checkpoint uint64
	// Layers begin with layer 0. The last one is copied into the one before it.
	Layers []uint64
	// Above are the layers that are directly based on the last one.
	Above []uint64
	// Present reports whether the VM's present state is based on these layers, and Top whether
	// the VM writes to the last one.
	Present, Top bool
}

// NextMerge returns the merge of the oldest deleted checkpoint on which only one layer is based. With
// the oldest first, no data is copied twice. A deleted checkpoint with several children stays until
// only one is left.
func NextMerge(cp *pb.Checkpoints) (Merge, bool) {
	// The rest of the copy would overwrite what the merge has written.
	if cp.GetFill() != nil && !mutant.On("merged before it is copied") {
		return Merge{}, false
	}
	for _, c := range cp.GetList() {
		above := layersAbove(cp, c.Id)
		if !c.Deleted || len(above) != 1 {
			continue
		}
		m := Merge{Checkpoint: c.Id, Layers: append(LayersOf(cp, c.Id), above[0]), Top: cp.Current == c.Id}
		m.Present = slices.Contains(PresentLayers(cp), above[0])
		if child := childOf(cp, c.Id); child != nil {
			m.Above = layersAbove(cp, child.Id)
		}
		return m, true
	}
	return Merge{}, false
}

// childOf returns the oldest checkpoint that is based on another one, or nil.
func childOf(cp *pb.Checkpoints, id uint64) *pb.Checkpoint {
	if i := slices.IndexFunc(cp.List, func(c *pb.Checkpoint) bool { return c.Parent == id }); i >= 0 {
		return cp.List[i]
	}
	return nil
}

// applyMerge removes a deleted checkpoint, whose layer becomes that of its only child.
func applyMerge(cp *pb.Checkpoints, gone *pb.Checkpoint) {
	if child := childOf(cp, gone.Id); child != nil {
		child.Layer, child.Parent = gone.Layer, gone.Parent
	} else {
		cp.Top, cp.Current = gone.Layer, gone.Parent
	}
	cp.List = slices.DeleteFunc(cp.List, func(c *pb.Checkpoint) bool { return c == gone })
}

// prune removes the deleted checkpoints that have no children.
func prune(cp *pb.Checkpoints) {
	for i, c := range slices.Backward(cp.List) { // a child is younger than its parent
		if c.Deleted && len(layersAbove(cp, c.Id)) == 0 {
			cp.List = slices.Delete(cp.List, i, i+1)
		}
	}
}

// StoredCheckpoints returns the part of a VM's checkpoint state that is also stored in its directory.
func StoredCheckpoints(cp *pb.Checkpoints) *pb.Checkpoints {
	return &pb.Checkpoints{
		List: cp.GetList(), Current: cp.GetCurrent(), Top: cp.GetTop(), Disks: cp.GetDisks(),
		Next: cp.GetNext(), Revision: cp.GetRevision(), Reverted: cp.GetReverted(), Fill: cp.GetFill(),
	}
}

// isTree reports whether checkpoints from a file form one tree with the current state, in which each
// layer has a higher number than the one below it.
func isTree(cp *pb.Checkpoints) bool {
	if len(cp.List) == 0 {
		return cp.Current == 0 && cp.Top == 0
	}
	layers := map[uint64]bool{cp.Top: true}
	for i, c := range cp.List {
		parent := CheckpointOf(&pb.Checkpoints{List: cp.List[:i]}, c.Parent)
		switch {
		case c.Id == 0, c.Id > cp.Next, c.Layer > cp.Next, layers[c.Layer]:
			return false
		case i == 0 && (c.Parent != 0 || c.Layer != 0):
			return false
		case i > 0 && (parent == nil || parent.Layer >= c.Layer || cp.List[i-1].Id >= c.Id):
			return false
		}
		layers[c.Layer] = true
	}
	current := CheckpointOf(cp, cp.Current)
	return current != nil && current.Layer < cp.Top && cp.Top <= cp.Next && len(cp.List) <= MaxCheckpoints && len(cp.Disks) > 0
}
