package agent

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/replica"
	"quorate/internal/hold"
	"quorate/resources/vm"
)

const (
	// StopMargin is for how long a machine may take to be off when its guest's time is over.
	StopMargin = 90 * time.Second
	// endingSaid is for how long a node tries to say how a machine ended.
	endingSaid = 30 * time.Second
	// SettingsRead is for how long settings are read that say how long a guest may take.
	SettingsRead = 3 * time.Second
)

// StopTime is for how long the guest of a machine may shut down, as its settings say now.
func (a *Agent) StopTime(ctx context.Context, name string) time.Duration {
	return a.settingsNow(ctx, name).StopTime()
}

// settingsNow are those of a machine's file, or those that it runs with where that cannot be read.
func (a *Agent) settingsNow(ctx context.Context, name string) vm.Settings {
	ctx, cancel := context.WithTimeout(ctx, SettingsRead)
	defer cancel()
	folder := a.HomeOf(name)
	s, err := Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
	if mc := a.Machine(name); err != nil && mc != nil {
		s = mc.Settings() // the file hangs, or is being written
	}
	return s
}

// LongestStop is for how long the guests of a volume's machines may shut down.
func (a *Agent) LongestStop(ctx context.Context, volume string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, SettingsRead)
	defer cancel()
	places, _ := Awaited(ctx, func() ([]vm.Place, error) { return a.placesOn(volume) }) // they stop, or hang, all the same
	longest := vm.DefaultStopTime
	for _, p := range places {
		longest = max(longest, p.StopTime())
	}
	return longest
}

// stop ends a machine: its guest shuts down, or its power is cut. The cluster is told which.
func (a *Agent) stop(ctx context.Context, act cluster.StopMachine) error {
	if a.Roles.stop(act.Group) {
		return nil
	}
	mc := a.Machine(act.Group)
	if mc == nil {
		return nil
	}
	hold.At(ctx, "stop", act.Group)
	ending, detail := pb.Ending_ENDING_ASKED, "it was powered off"
	var err error
	if act.Hard {
		err = mc.Quit(ctx)
	} else {
		ending, detail, err = a.shutDown(ctx, mc)
	}
	if err != nil || ending == pb.Ending_ENDING_UNKNOWN {
		return err
	}
	return a.sayEnding(ctx, act.Group, ending, detail)
}

// shutDown asks a guest to shut down, and cuts its power when that takes too long. How long it may take
// can change meanwhile, and somebody may want it to be off at once.
func (a *Agent) shutDown(ctx context.Context, mc Machine) (ending pb.Ending, detail string, err error) {
	settled, began := a.World.Machines.StopTime(ctx, mc.Name()), a.now()
	var epoch uint64
	a.DB.View(func(s *pb.State) { epoch = s.Nodes[a.ID.NodeID].GetEpoch() })
	asked := mc.PowerDown(ctx)
	for asked == nil {
		next := a.DB.Next()
		may, hard, wanted := settled, false, false
		a.DB.View(func(s *pb.State) {
			g := s.Groups[mc.Name()]
			may, hard, wanted = max(may, time.Duration(g.GetStopTimeoutMs())*time.Millisecond), g.GetHardStop(), g.GetDesire() == pb.Desire_DESIRE_STARTED
		})
		left := may - a.since(began)
		if hard {
			return pb.Ending_ENDING_ASKED, "it was powered off", mc.Quit(ctx)
		}
		if left <= 0 && wanted {
			return 0, "", nil // it runs on, if its guest does
		}
		if left <= 0 {
			detail = fmt.Sprintf("it was powered off, because its guest had not shut down after %v", may)
			break
		}
		if a.ended(ctx, mc, left, next) {
			return a.byItself(ctx, epoch), "", mc.Kill(ctx) // which clears up
		}
		if ctx.Err() != nil {
			return 0, "", context.Cause(ctx)
		}
	}
	if asked != nil {
		if ctx.Err() != nil {
			return 0, "", context.Cause(ctx)
		}
		detail = "it was powered off, because QEMU did not answer"
	}
	a.Log.Warn("powering off a machine", zap.String("machine", mc.Name()), zap.String("why", detail), zap.Error(asked))
	return pb.Ending_ENDING_LATE, detail, mc.Kill(ctx)
}

// byItself says how a machine ended that nobody here has ended. noded kills all when it loses the lease:
// then it is not known whether the guest was done.
func (a *Agent) byItself(ctx context.Context, nodeEpoch uint64) pb.Ending {
	if err := a.keeps(ctx, nodeEpoch); err != nil {
		return pb.Ending_ENDING_UNKNOWN
	}
	return pb.Ending_ENDING_GUEST
}

// ended waits for a machine's process, for so long at most, and until next is closed.
func (a *Agent) ended(ctx context.Context, mc Machine, limit time.Duration, next <-chan struct{}) bool {
	ctx, cancel := a.within(ctx, limit)
	defer cancel()
	a.beside(func() {
		if a.until(ctx, next) == nil {
			cancel()
		}
	})
	return mc.Wait(ctx) == nil
}

// sayEnding reports how a machine came to be off, before anything else says that it is.
func (a *Agent) sayEnding(ctx context.Context, name string, ending pb.Ending, detail string) error {
	var epoch uint64
	a.DB.View(func(s *pb.State) { epoch = s.Groups[name].GetEpoch() })
	cmd := a.groupReport(name, epoch, pb.GroupState_GROUP_STATE_OFFLINE, detail)
	cmd.GetGroupReport().Status.Ending = ending
	return a.insist(ctx, cmd)
}

// insist proposes a command until it is known what came of it: committed late, it would speak of a process
// that has been started since.
func (a *Agent) insist(ctx context.Context, cmd *pb.Command) error {
	ctx, cancel := a.within(ctx, endingSaid)
	defer cancel()
	_, err := a.Propose(ctx, cmd)
	for err != nil && !replica.IsRefused(err) && ctx.Err() == nil {
		_, err = a.ProposeAgain(ctx, cmd)
	}
	return err
}
