package cluster

import (
	"cmp"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
)

const (
	// CheckpointAge is the age at which a checkpoint causes a warning.
	CheckpointAge = 7 * 24 * time.Hour
	// mergeRetry is how long the next attempt waits after a merge has failed.
	mergeRetry = time.Minute
)

type (
	// TendCheckpoints commits that work on a VM's checkpoints begins. Then it makes the VM's
	// directory and process use the committed layers, carries out the request or one merge, and commits
	// the end of the work.
	TendCheckpoints struct {
		Group string
		Epoch uint64
	}
	// WatchCheckpoints measures a VM's layers, reports any warnings, and waits until the next measurement is
	// due.
	WatchCheckpoints struct{ Group string }
	// AdoptAfterRestore gives the database the checkpoints in a VM's directory, which an interrupted restore may have replaced.
	// If the restore has left that directory in the trash, it is put back first.
	AdoptAfterRestore struct {
		Group string
		Task  uint64
	}
)

// Lane implements Action.
func (a AdoptAfterRestore) Lane() string { return storageLane(a.Group) }

// Lane implements Action. All actions that change a VM's disks share this lane.
func (a TendCheckpoints) Lane() string { return storageLane(a.Group) }

// Lane implements Action.
func (a WatchCheckpoints) Lane() string { return "checkpoints/" + a.Group }

// withCheckpoints adds the actions for the checkpoints of a VM that this node owns to its other
// actions, and removes those that must wait for them.
func withCheckpoints(s *pb.State, l Local, g *pb.Group, others []Action) []Action {
	if g.InterruptedRestore != 0 && l.Lease && volumesUsable(l, g) {
		others = append(others, AdoptAfterRestore{Group: g.Name, Task: g.InterruptedRestore})
	}
	cp := g.Checkpoints
	if cp == nil {
		return others
	}
	if cp.Work != 0 {
		others = slices.DeleteFunc(others, waitsForCheckpoints)
	}
	m, here := l.Machines[g.Name]
	usable := l.Lease && volumesUsable(l, g)
	if len(cp.List) > 0 && usable && cp.Fill == nil {
		others = append(others, WatchCheckpoints{Group: g.Name})
	}
	switch {
	case m.Hung:
		return others
	case !usable && checkpointsBusy(g) && (!here || cp.Work == 0):
		return append(others, endCheckpoints(g, catalog.ItsNodeLacksVolume.With(cmp.Or(UnusableVolume(l, g), g.Volume))))
	case cp.Work != 0:
	case cp.Request != nil && !reverting(g) && g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED:
		return append(others, endCheckpoints(g, catalog.VMIsPaused.With(withReason(g.Status.CodedDetail.Text(g.Status.Detail)))))
	case !usable, !mayBeginWork(g), workClaimed(s, g), here != isOnline(g), here && !m.Running, !checkpointsDue(s, l, g):
		return others
	}
	return append(others, TendCheckpoints{Group: g.Name, Epoch: g.Epoch})
}

// waitsForCheckpoints reports whether an action requires a VM's layers to match the database. A paused VM may
// have to stay paused until they do.
func waitsForCheckpoints(a Action) bool {
	switch a.(type) {
	case RecoverMachine:
		return !mutant.On("merge is not committed first")
	case StartMachine, SaveMachine, MoveMachine, MoveStorage, ControlMachine:
		return true
	}
	return false
}

// checkpointsDue reports whether the owner of a VM has work to do on its checkpoints.
func checkpointsDue(s *pb.State, l Local, g *pb.Group) bool {
	cp := g.Checkpoints
	if cp.Request != nil {
		return true
	}
	if waited := l.WallMS - cp.FaultMs; waited >= 0 && waited < mergeRetry.Milliseconds() {
		return false
	}
	_, merge := NextMerge(cp)
	return CheckpointsUnsettled(g) || cp.FillProgress.GetComplete() || merge && !postponed(cp, l.WallMS) && !mergeHeldUp(s, g, isOnline(g))
}

// postponed reports whether merges are still postponed after a cancellation. The two times come from
// different clocks.
func postponed(cp *pb.Checkpoints, nowMS int64) bool {
	waited := time.Duration(nowMS-cp.PostponedMs) * time.Millisecond
	return cp.PostponedMs != 0 && waited.Abs() < mergePostponed
}

// MergeYields reports whether a merge must yield to a more urgent operation on a VM. running is whether the
// VM was running when the merge began.
func MergeYields(s *pb.State, g *pb.Group, running bool) bool {
	return g.Checkpoints.GetPostponedMs() != 0 || mergeHeldUp(s, g, running)
}

func mergeHeldUp(s *pb.State, g *pb.Group, running bool) bool {
	v := s.Volumes[g.Volume]
	_, claimed := blockingClaim(s, g.Name, opMerge)
	return claimed || g.Checkpoints.GetRequest() != nil || !mayBeginWork(g) || isOnline(g) != running ||
		v == nil || ClosedVolume(s, g) != "" || !running && draining(s.Nodes[g.Owner]) && !drained(s.Nodes[g.Owner])
}

// endCheckpoints returns the action that fails a VM's checkpoint operation and request before its QEMU
// process was touched.
func endCheckpoints(g *pb.Group, why message.Text) Action {
	end := &pb.CheckpointsEnd{
		Group: g.Name, Epoch: g.Epoch, Work: g.Checkpoints.Work, Request: g.Checkpoints.Request.GetId(),
		Fault: why.String(), CodedFault: messagepb.Of(why),
	}
	return Report{What: storageReport(g.Name), Command: &pb.Command{Kind: &pb.Command_CheckpointsEnd{CheckpointsEnd: end}}}
}

// CheckpointWarnings returns the commands that warn of a VM's checkpoints, if any are due. used is
// how much space the layers and saved states take, in bytes.
func CheckpointWarnings(g *pb.Group, used, wallMS int64) (out []*pb.Command) {
	warn := func(k *pb.CheckpointsWarn) {
		k.Group = g.Name
		out = append(out, &pb.Command{Kind: &pb.Command_CheckpointsWarn{CheckpointsWarn: k}})
	}
	cp := g.Checkpoints
	for _, c := range UsableCheckpoints(cp) {
		if !c.Warned && wallMS-c.AtMs > CheckpointAge.Milliseconds() {
			warn(&pb.CheckpointsWarn{Old: c.Id})
		}
	}
	var size int64
	for _, d := range cp.GetDisks() {
		size += d.Size
	}
	const least = 1 << 30 // bytes: less is not worth a warning
	if used <= max(size/2, least) {
		used = 0
	}
	if (used == 0) != (cp.GetLarge() == 0) {
		warn(&pb.CheckpointsWarn{Large: used})
	}
	return out
}
