package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
)

const (
	// CheckpointAge is the age from which a checkpoint is warned of.
	CheckpointAge = 7 * 24 * time.Hour
	// mergeRetry is how long the next attempt waits after a merge has failed.
	mergeRetry = time.Minute
)

type (
	// TendCheckpoints commits that work on a machine's checkpoints begins. Then it makes the machine's
	// folder and process use the committed layers, carries out the request or one merge, and commits
	// the end of the work.
	TendCheckpoints struct {
		Group string
		Epoch uint64
	}
	// WatchCheckpoints measures the layers of a machine, reports what is to be warned of, and waits
	// until that is due again.
	WatchCheckpoints struct{ Group string }
)

// Lane implements Action. It is the lane of all that changes a machine's disks.
func (a TendCheckpoints) Lane() string { return storageLane(a.Group) }

// Lane implements Action.
func (a WatchCheckpoints) Lane() string { return "checkpoints/" + a.Group }

// withCheckpoints adds the actions for the checkpoints of a machine that this node owns to its other
// actions, and removes those that must wait for them.
func withCheckpoints(s *pb.State, l Local, g *pb.Group, others []Action) []Action {
	cp := g.Checkpoints
	if cp == nil {
		return others
	}
	if cp.Work != 0 {
		others = slices.DeleteFunc(others, waitsForCheckpoints)
	}
	m, here := l.Machines[g.Name]
	usable := l.Lease && Usable(l, g.Volume)
	if len(cp.List) > 0 && usable {
		others = append(others, WatchCheckpoints{Group: g.Name})
	}
	switch {
	case m.Hung:
		return others
	case !usable && checkpointsBusy(g) && (!here || cp.Work == 0):
		return append(others, endCheckpoints(g, "its node does not reach "+g.Volume))
	case cp.Work != 0:
	case cp.Request != nil && !reverting(g) && g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED:
		return append(others, endCheckpoints(g, "the machine is paused"+withReason(g.Status.Detail)))
	case !usable, !mayBeginWork(g), workClaimed(s, g), here != isOnline(g), here && !m.Running, !checkpointsDue(s, l, g):
		return others
	}
	return append(others, TendCheckpoints{Group: g.Name, Epoch: g.Epoch})
}

// waitsForCheckpoints reports whether an action needs the layers of a machine to be those of the
// database. A machine that is paused may have to stay so until they are.
func waitsForCheckpoints(a Action) bool {
	switch a.(type) {
	case RecoverMachine:
		return !mutant.On("merge is not committed first")
	case StartMachine, SaveMachine, MoveMachine, MoveStorage:
		return true
	}
	return false
}

// checkpointsDue reports whether the owner of a machine has work to do on its checkpoints.
func checkpointsDue(s *pb.State, l Local, g *pb.Group) bool {
	cp := g.Checkpoints
	if cp.Request != nil {
		return true
	}
	if waited := l.WallMS - cp.FaultMs; waited >= 0 && waited < mergeRetry.Milliseconds() {
		return false
	}
	_, merge := NextMerge(cp)
	return CheckpointsUnsettled(g) || merge && !postponed(cp, l.WallMS) && !mergeHeldUp(s, g, isOnline(g))
}

// postponed reports whether merges still wait after one was cancelled. The two times are of different clocks.
func postponed(cp *pb.Checkpoints, nowMS int64) bool {
	waited := time.Duration(nowMS-cp.PostponedMs) * time.Millisecond
	return cp.PostponedMs != 0 && waited.Abs() < mergePostponed
}

// MergeYields reports whether something more urgent than a merge is wanted of a machine. running tells
// whether it ran when the merge began.
func MergeYields(s *pb.State, g *pb.Group, running bool) bool {
	return g.Checkpoints.GetPostponedMs() != 0 || mergeHeldUp(s, g, running)
}

func mergeHeldUp(s *pb.State, g *pb.Group, running bool) bool {
	v := s.Volumes[g.Volume]
	_, claimed := claimHolding(s, g.Name, opMerge)
	return claimed || g.Checkpoints.GetRequest() != nil || !mayBeginWork(g) || isOnline(g) != running ||
		v == nil || wantsClosed(v) || !running && draining(s.Nodes[g.Owner]) && !drained(s.Nodes[g.Owner])
}

// endCheckpoints ends the work and the request of a machine whose process, if it has one, was not changed.
func endCheckpoints(g *pb.Group, why string) Action {
	end := &pb.CheckpointsEnd{Group: g.Name, Epoch: g.Epoch, Work: g.Checkpoints.Work, Request: g.Checkpoints.Request.GetId(), Fault: why}
	return Report{What: storageReport(g.Name), Command: &pb.Command{Kind: &pb.Command_CheckpointsEnd{CheckpointsEnd: end}}}
}

// CheckpointWarnings returns the commands that warn of a machine's checkpoints, if any are due. used is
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
