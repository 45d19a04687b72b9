// Package ups decides when a power failure shuts the cluster down, and when the cluster starts again. It is pure.
//
// node/servers/upkeep steps a Watch on every node, so the shutdown depends neither on who leads nor on one node's path to the UPS.
// The time on battery is kept in memory: it begins again on a node whose clusterd restarts.
package ups

import (
	"fmt"
	"time"

	pb "quorate/cluster/clusterpb"
)

// maxSilence is how long a UPS that was on battery may be unreadable. Its NUT server or a switch may have lost power.
const maxSilence = 30 * time.Second

// reportDelay is how long another node's report may lag behind the UPS: a pause between polls, a poll that times out, and the commit.
const reportDelay = 15 * time.Second

// Watch is one node's memory of the UPS. The zero value is ready for use.
type Watch struct {
	address string
	// state is from this node's latest successful poll, at the time read. known is when any node last had contact.
	state       string
	read, known time.Time
	// outageSince is zero unless the power has failed, and mainsSince unless this node's polls show Mains.
	outageSince, mainsSince time.Time
	// runtime is what the battery had left at the time read, or nil. need is from before a shutdown began, which makes the estimates shrink.
	runtime *time.Duration
	need    need
}

// Decision is what a node does after a poll.
type Decision struct {
	// Command is proposed, unless it is nil.
	Command *pb.Command
	// SwitchOff tells the node to switch its own server off.
	SwitchOff bool
}

// Step takes the result of a poll by the node self. runtimeMS is nil if the UPS does not report it. now is monotonic.
func (w *Watch) Step(s *pb.State, self uint64, poll *pb.UpsCheck, runtimeMS *int64, now time.Time) Decision {
	settings := s.Ups
	if w.address != settings.GetAddress() {
		*w = Watch{address: settings.GetAddress()}
	}
	if settings == nil || poll.GetAddress() != settings.Address {
		return Decision{}
	}
	if poll.State == "" {
		w.noteFault(s, self, now)
	} else {
		w.noteState(poll.State, runtimeMS, now)
	}

	shutdown := s.Cluster.GetShutdown()
	isShutDown := shutdown != nil && shutdown.Phase <= pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN
	if !isShutDown && !w.outageSince.IsZero() {
		w.need = needOf(s)
	}
	hasMains := !w.mainsSince.IsZero() && now.Sub(w.mainsSince).Milliseconds() >= settings.ResumeAfterMs
	switch why := w.reasonToShutDown(settings, now); {
	case why != "" && isShutDown:
		return Decision{SwitchOff: settings.SwitchOff && shutdown.Phase == pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN}
	case why != "":
		left, isKnown := w.runtimeAt(now)
		begin := &pb.ShutdownBegin{Stop: settings.Stop || isKnown && w.need.mustStop(left), Why: why, Ups: settings.Address}
		return Decision{Command: &pb.Command{Kind: &pb.Command_ShutdownBegin{ShutdownBegin: begin}}}
	case hasMains && isShutDown && shutdown.ByUps:
		cancel := &pb.ShutdownCancel{ByUps: shutdown.Id}
		return Decision{Command: &pb.Command{Kind: &pb.Command_ShutdownCancel{ShutdownCancel: cancel}}}
	}
	return Decision{}
}

// runtimeAt counts the latest reading down.
func (w *Watch) runtimeAt(now time.Time) (left time.Duration, isKnown bool) {
	if w.runtime == nil {
		return 0, false
	}
	return max(*w.runtime-now.Sub(w.read), 0), true
}

func (w *Watch) noteState(state string, runtimeMS *int64, now time.Time) {
	w.runtime = nil
	if isReported(runtimeMS) {
		w.runtime = new(time.Duration(*runtimeMS) * time.Millisecond)
	}
	w.state = state
	w.read = now
	w.known = now
	if Outages[state] == nil {
		w.outageSince = time.Time{}
	} else if w.outageSince.IsZero() {
		w.outageSince = now
	}
	if state != Mains {
		w.mainsSince = time.Time{}
	} else if w.mainsSince.IsZero() {
		w.mainsSince = now
	}
}

// noteFault consults the other nodes after a failed poll. Their reports can confirm or end an outage, but never begin one: after a boot,
// the replica still has the reports from the power failure.
func (w *Watch) noteFault(s *pb.State, self uint64, now time.Time) {
	w.mainsSince = time.Time{}
	for id, n := range s.Nodes {
		switch state := ReportOf(s, n).GetState(); {
		case id == self || state == "":
		case Outages[state] != nil:
			w.known = now
		case now.Sub(w.read) >= reportDelay:
			w.outageSince = time.Time{}
		}
	}
}

// reasonToShutDown returns "" if the cluster may run.
func (w *Watch) reasonToShutDown(settings *pb.Ups, now time.Time) string {
	limit := time.Duration(settings.AfterMs) * time.Millisecond
	left, isKnown := w.runtimeAt(now)
	switch {
	case w.outageSince.IsZero():
		return ""
	case IsCritical(w.state):
		return Outages[w.state].With().String()
	case isKnown && w.need.isDue(left, now.Sub(w.outageSince)):
		return fmt.Sprintf("the battery of the UPS has %v left", left.Round(time.Second))
	case limit > 0 && now.Sub(w.outageSince) >= limit:
		return fmt.Sprintf("the UPS has been on battery for %v", limit)
	case now.Sub(w.known) >= maxSilence:
		return "the UPS was on battery, and can no longer be read"
	}
	return ""
}
