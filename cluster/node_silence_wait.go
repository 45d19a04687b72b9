package cluster

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
	"quorate/quorum"
	"quorate/resources"
)

// ReturnWait is how long the leader waits for a node that was missing when an outage ended. The ports of a switch return one by one, and
// each is blocked for up to 50 s by classic STP (IEEE 802.1D-1998, 8.10.2: max age and twice the forward delay). So no profile changes it.
const ReturnWait = 75 * time.Second

// IsolationWait is how long the VMs of an isolated node keep running before the leader declares it dead.
func (p Profile) IsolationWait() time.Duration { return 30 * p.PathLost }

// ImpairedWait replaces IsolationWait if the node's VMs are of no use where they are, or other VMs wait for the node.
func (p Profile) ImpairedWait() time.Duration { return p.PathLost * 15 / 4 }

// DoubtWait is how long the leader waits for a node whose silence a single fault of its network could explain.
func (p Profile) DoubtWait() time.Duration { return p.PathLost * 5 / 4 }

// maxShutdownTime limits how long the guests of an isolated node get to shut down.
const maxShutdownTime = time.Minute

// shutdownTime returns how long the guests of a node get to shut down when its wait has ended, or 0 if they do not run.
func shutdownTime(p Profile, n *pb.Node, cause pb.SilenceCause) time.Duration {
	switch {
	case !runsIsolated(cause) || n.Power.GetAlways():
		return 0
	case cause == pb.SilenceCause_SILENCE_CAUSE_ISOLATED:
		return maxShutdownTime
	}
	return min(p.ImpairedWait(), maxShutdownTime)
}

// Survey is what the leader's noded knows about an outage.
type Survey struct {
	// Began is when the survey began, and Nodes are the nodes that it covers.
	Began time.Time
	Nodes []SurveyedNode
	// Read is true if a volume has responded. Heartbeats has the nodes that write heartbeats.
	Read       bool
	Heartbeats map[uint64]Heartbeat
	// LapseEnded is when the leader's own node was last without a lease, or zero. Blackout is true if no volume gave it one either.
	LapseEnded time.Time
	Blackout   bool
}

// SurveyedNode is a node whose heartbeats the leader wants to read.
type SurveyedNode struct {
	Node, Epoch uint64
	Slot        uint32
	// AskShutdown also asks the node to shut its guests down.
	AskShutdown bool
}

// Heartbeat is a node's latest heartbeat on the storage. See storagelease.Facts.
type Heartbeat struct {
	Counter                   uint64
	NoCarrier, Holding, Empty bool
}

// silenceWatch is what this leader has observed of a node since it noticed the node's silence. Each time is zero until it has happened.
type silenceWatch struct {
	epoch   uint64
	noticed time.Time
	// surveyed is when the latest survey with a result began.
	surveyed time.Time
	// read is when the storage last responded. blindFrom and blind are the start and the end of the latest time in which it did not.
	read, blindFrom, blind time.Time
	// sighted is when a heartbeat was first seen, and beat when a newer one was last seen.
	sighted, beat time.Time
	heartbeat     Heartbeat
	// impaired is since when ImpairedWait applies.
	impaired time.Time
	// gainChecked is when gain was computed, and gainless when it was last false.
	gainChecked, gainless time.Time
	gain                  bool
	// recorded is the end of the wait as last proposed, and declared when the node was first seen to be down.
	recorded, declared time.Time
}

// outageMemory is what a leader knows about outages.
type outageMemory struct {
	watches map[uint64]*silenceWatch
	// surveyed is true once a survey of this term has ended. ended is when the latest outage of the whole cluster ended.
	surveyed bool
	ended    time.Time
	// disturbed is when a node was last waited for, and lostToAll when each volume was last reached by no node.
	disturbed time.Time
	lostToAll map[string]time.Time
	// survey collects Decisions.Survey during a step.
	survey []SurveyedNode
}

// noteSurvey records whether the quorum was lost recently. Two nodes and a witness also lose it when the witness changes hosts slowly.
// Then nothing has come back, unless the storage was gone too.
func (c *Controller) noteSurvey(in Input) {
	o := &c.outage
	o.survey = nil
	if in.Survey.Began.Before(in.LeaderSince) || in.Survey.Began.IsZero() {
		return
	}
	o.surveyed = true
	if in.Survey.Blackout || len(in.State.Nodes) > 2 {
		o.ended = later(o.ended, in.Survey.LapseEnded)
	}
}

// watchOf returns the observations of a node that is silent or down.
func (c *Controller) watchOf(in Input, n *pb.Node) *silenceWatch {
	w := c.outage.watches[n.Id]
	if w == nil || w.epoch != n.Epoch {
		w = &silenceWatch{epoch: n.Epoch, noticed: in.Now}
		c.outage.watches[n.Id] = w
	}
	return w
}

// surveyed is watchOf, updated from the latest survey. It requests the next survey when that is due.
func (c *Controller) surveyed(in Input, n *pb.Node) *silenceWatch {
	w := c.watchOf(in, n)
	if n.LeaseSlot == 0 { // it writes no heartbeats, so it is enough to know about the latest outage
		if c.outage.surveyed || in.Now.Sub(w.noticed) > c.profile.foundWithin() {
			w.read = in.Now
		}
		return w
	}
	covered := slices.ContainsFunc(in.Survey.Nodes, func(s SurveyedNode) bool { return s.Node == n.Id && s.Epoch == n.Epoch })
	if began := in.Survey.Began; covered && !began.Before(w.noticed) && began.After(w.surveyed) {
		w.surveyed = began
		if in.Survey.Read {
			w.noteRead(in.Now, in.Survey.Heartbeats[n.Id])
		}
	}
	interval := 2 * c.profile.LeaseBeat
	if in.Now.Sub(later(w.noticed, w.read)) > interval+c.profile.foundWithin() {
		if w.blind.IsZero() || w.read.After(w.blind) {
			w.blindFrom = in.Now
		}
		w.blind = in.Now
	}
	if in.Now.Sub(w.surveyed) >= interval {
		c.outage.survey = append(c.outage.survey, SurveyedNode{Node: n.Id, Epoch: n.Epoch, Slot: n.LeaseSlot, AskShutdown: shutsDown(n)})
	}
	return w
}

func (w *silenceWatch) noteRead(now time.Time, h Heartbeat) {
	w.read = now
	switch {
	case h.Counter <= w.heartbeat.Counter:
		return
	case w.sighted.IsZero():
		w.sighted = now // it may be old
	default:
		w.beat = now
	}
	w.heartbeat = h
}

// isBlind reports whether the storage has stopped responding to the leader.
func (w *silenceWatch) isBlind() bool { return w.blind.After(w.read) }

// isBeating reports whether the node writes heartbeats.
func (w *silenceWatch) isBeating(p Profile) bool {
	return !w.beat.IsZero() && !w.isBlind() && w.read.Sub(w.beat) < p.Lease
}

// isUndecided reports whether the leader does not know yet what the storage says about the node.
func (w *silenceWatch) isUndecided(p Profile) bool {
	return !w.isBlind() && (w.read.IsZero() || w.beat.IsZero() && !w.sighted.IsZero() && w.read.Sub(w.sighted) < p.Lease)
}

// wait is a reason not to declare a node dead before a time.
type wait struct {
	cause pb.SilenceCause
	until time.Time
}

// handleSilence returns the commands for a node that is silent: it is declared dead, unless there is a reason to wait. heard is its
// last sign of life on the path that is silent, and answers is true if its clusterd still responds.
func (c *Controller) handleSilence(in Input, n *pb.Node, reason message.Text, heard time.Time, answers bool) []*pb.Command {
	c.watchOf(in, n) // from now on, its reports are not relied on
	if !runsVMs(in, n) || mutant.On("leader never waits") {
		return c.downSilent(in, n, reason)
	}
	w := c.surveyed(in, n)
	c.outage.disturbed = in.Now
	if n.Id != in.Self && w.isUndecided(c.profile) {
		return nil
	}
	gains := c.fenceGains(in, n, w)
	longest := c.longestWait(in, n, w, heard, answers)
	if !gains {
		if longest.cause == pb.SilenceCause_SILENCE_CAUSE_UNSPECIFIED || !longest.until.After(in.Now) && !w.isBeating(c.profile) {
			longest.cause = pb.SilenceCause_SILENCE_CAUSE_NO_TAKER
		}
		return c.recordWait(in, n, w, wait{cause: longest.cause})
	}
	if longest.until.After(in.Now) {
		return c.recordWait(in, n, w, longest)
	}
	if why := SilenceReason(longest.cause); !why.IsZero() {
		reason = catalog.WaitHasEnded.With(reason, why)
	}
	out := c.downSilent(in, n, reason)
	for _, cmd := range out {
		cmd.GetNodeDown().ShutdownMs = shutdownTime(c.profile, n, longest.cause).Milliseconds()
	}
	return out
}

// longestWait returns the wait that ends last. While the node writes heartbeats, its cause describes them.
func (c *Controller) longestWait(in Input, n *pb.Node, w *silenceWatch, heard time.Time, answers bool) (longest wait) {
	if n.Id == in.Self {
		return wait{} // no network is between the leader and its own noded
	}
	p := c.profile
	began := w.noticed.Add(-p.Dead)
	consider := func(cause pb.SilenceCause, from time.Time, length time.Duration) {
		if until := from.Add(length); !from.IsZero() && until.After(longest.until) {
			longest = wait{cause, until}
		}
	}
	if !answers && usesOneAdapter(in.State, n) && FormatOf(in.State) >= OutageFormat {
		consider(pb.SilenceCause_SILENCE_CAUSE_ONE_ADAPTER, began, p.DoubtWait())
	}
	if heard.Before(c.outage.ended) && !mutant.On("no wait after an outage") {
		consider(pb.SilenceCause_SILENCE_CAUSE_AFTER_OUTAGE, c.outage.ended, ReturnWait)
	}
	if w.isBlind() {
		// Another node may reach the storage. If none does, a fence gains nothing.
		consider(pb.SilenceCause_SILENCE_CAUSE_STORAGE_UNREAD, later(w.blindFrom, w.gainless), ReturnWait)
	} else {
		consider(pb.SilenceCause_SILENCE_CAUSE_AFTER_OUTAGE, w.blind, ReturnWait)
	}
	if !w.isBeating(p) {
		consider(pb.SilenceCause_SILENCE_CAUSE_HEARTBEATS_ENDED, w.beat, p.DoubtWait())
		return longest
	}
	cause, until := isolationCause(in.State, n, w.heartbeat), began.Add(p.IsolationWait())
	if cause == pb.SilenceCause_SILENCE_CAUSE_ISOLATED {
		w.impaired = time.Time{}
	} else {
		if w.impaired.IsZero() {
			w.impaired = in.Now
		}
		until = earlier(until, w.impaired.Add(p.ImpairedWait()))
	}
	// If the other nodes have just got back what they lacked, this one may be next.
	consider(cause, w.gainless, ReturnWait)
	return wait{cause, later(until, longest.until)}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// isolationCause describes a silent node that writes heartbeats.
func isolationCause(s *pb.State, n *pb.Node, h Heartbeat) pb.SilenceCause {
	switch {
	case h.Holding:
		return pb.SilenceCause_SILENCE_CAUSE_HOLDS
	case h.NoCarrier:
		return pb.SilenceCause_SILENCE_CAUSE_NO_CARRIER
	}
	for _, v := range s.Volumes {
		if v.Coordinator != n.Id && v.Status[v.Coordinator].GetReason() == pausedForGrace {
			return pb.SilenceCause_SILENCE_CAUSE_BLOCKS_VOLUME
		}
	}
	return pb.SilenceCause_SILENCE_CAUSE_ISOLATED
}

// usesOneAdapter reports whether a node reaches the SAN and the other nodes through the same NIC or team, whose VLANs share its MAC
// address. Its silence on both is then one sign of death, not two.
func usesOneAdapter(s *pb.State, n *pb.Node) bool {
	return slices.ContainsFunc(n.Addresses, func(a *pb.NodeAddress) bool { return carriesSAN(s, a.Network) }) &&
		!slices.ContainsFunc(n.Addresses, func(a *pb.NodeAddress) bool { return a.Mac == "" || a.Mac != n.Addresses[0].Mac })
}

// runsVMs reports whether a VM may have its memory on a node.
func runsVMs(in Input, n *pb.Node) bool {
	return slices.ContainsFunc(in.Holdings.of(n.Id).groups, func(g *pb.Group) bool {
		state := g.Status.GetState()
		// After the switchover of a migration, the status is still that of the source.
		on := state != pb.GroupState_GROUP_STATE_OFFLINE && state != pb.GroupState_GROUP_STATE_FAILED && g.Status != nil
		return g.Type == TypeVM && g.Owner == n.Id && on && (g.Desire == pb.Desire_DESIRE_STARTED || g.Saving != nil)
	})
}

// gainInterval is how often the leader checks what the fence of a silent node would gain. Placing its groups may take milliseconds.
const gainInterval = time.Second

// fenceGains is gainsByFence, computed at intervals.
func (c *Controller) fenceGains(in Input, n *pb.Node, w *silenceWatch) bool {
	if in.Now.Sub(w.gainChecked) >= gainInterval {
		w.gain, w.gainChecked = c.gainsByFence(in, n, w.isBeating(c.profile)), in.Now
	}
	if !w.gain {
		w.gainless = in.Now
	}
	return w.gain
}

// gainsByFence reports whether declaring a node dead would help: another node could then take over one of its groups or volumes, or
// stop waiting for it. Otherwise it would only cost the memory of the node's VMs. If these are known to run, a node on which they would
// have no network does not count.
func (c *Controller) gainsByFence(in Input, n *pb.Node, run bool) bool {
	if mutant.On("fence without a taker") {
		return true
	}
	s := in.State
	for _, v := range s.Volumes {
		takes := func(other *pb.Node) bool { return c.isHeard(other) && accepting(other) && hasPath(v.Status[other.Id]) }
		blocked := slices.ContainsFunc(v.Status[v.Coordinator].GetHeldUp(), func(h *pb.HeldUp) bool { return h.Node == n.Id })
		waits := func(st *pb.VolumeStatus) bool { return st.State == "paused" }
		// The other nodes may still reach the coordinator of a node that runs, over the storage network.
		needed := !run || slices.ContainsFunc(slices.Collect(maps.Values(v.Status)), waits)
		if v.Coordinator == n.Id && needed && slices.ContainsFunc(SortedNodes(s), takes) ||
			blocked && v.Status[v.Coordinator].Reason == pausedForGrace {
			return true
		}
	}
	others := slices.DeleteFunc(candidatesOf(s, in.Holdings), func(other resources.Candidate) bool {
		return other.ID == n.Id || !c.isHeard(s.Nodes[other.ID])
	})
	p := placing{s: s, rules: rulesOf(s), now: map[string]uint64{}, gone: []uint64{n.Id}, wallMS: in.WallMS}
	return slices.ContainsFunc(in.Holdings.of(n.Id).groups, func(g *pb.Group) bool {
		wanted := g.Owner == n.Id && g.Desire == pb.Desire_DESIRE_STARTED && !endsWithLease(g)
		takers := slices.DeleteFunc(slices.Clone(others), func(other resources.Candidate) bool {
			return run && !UplinksLacking(s, g, s.Nodes[other.ID]).IsZero()
		})
		return wanted && len(p.stranded([]*pb.Group{g}, takers)) == 0
	})
}

// yieldToNodeWithStorage returns the transfer of the leadership to a node that reaches a shared volume, if this one reaches none and so
// cannot tell whether a silent node is dead.
func (c *Controller) yieldToNodeWithStorage(in Input) []quorum.Change {
	isUnknown := func(n *pb.Node) bool {
		w := c.outage.watches[n.Id]
		return n.Silence != nil && w != nil && w.epoch == n.Epoch && w.isBlind() && w.gain
	}
	reachesAVolume := func(node uint64) bool {
		for _, v := range in.State.Volumes {
			if st := v.Status[node]; st != nil && hasPath(st) && !IsLocal(v) && !wantsClosed(v) {
				return true
			}
		}
		return false
	}
	if in.Leader != in.Self || silentNode(in.State) == nil || reachesAVolume(in.Self) {
		return nil
	}
	nodes := SortedNodes(in.State)
	heir := slices.IndexFunc(nodes, func(n *pb.Node) bool {
		return c.isHeard(n) && in.CaughtUp[n.Id] && slices.Contains(in.Conf.Voters, n.Id) && reachesAVolume(n.Id)
	})
	if heir < 0 || !slices.ContainsFunc(nodes, isUnknown) {
		return nil
	}
	return []quorum.Change{{Kind: quorum.Transfer, ID: nodes[heir].Id}}
}

// isHeard reports whether a node is up, and neither this leader nor an earlier one has found it silent.
func (c *Controller) isHeard(n *pb.Node) bool {
	w := c.outage.watches[n.GetId()]
	return Responds(n) && (w == nil || w.epoch != n.Epoch)
}

// outlookGrain is the smallest change of the end of a wait that is committed.
const outlookGrain = 5 * time.Second

// recordWait returns the commands that keep a node's Silence in line with a wait. A zero until means that the wait has no limit.
func (c *Controller) recordWait(in Input, n *pb.Node, w *silenceWatch, now wait) []*pb.Command {
	// After an outage, most nodes are only a moment behind.
	if FormatOf(in.State) < OutageFormat || n.Silence == nil && in.Now.Sub(later(in.LeaderSince, c.outage.ended)) < c.profile.Dead {
		return nil
	}
	k := &pb.NodeSilence{Node: n.Id, Epoch: n.Epoch, Cause: now.cause}
	if !now.until.IsZero() {
		k.LeftMs = max(now.until.Sub(in.Now).Milliseconds(), 1)
	}
	// The end is compared with what this leader has proposed, and not with the database, whose time is another clock's.
	moved := now.until.IsZero() != (n.Silence.GetUntilMs() == 0) || !now.until.IsZero() && now.until.Sub(w.recorded).Abs() > outlookGrain
	switch {
	case n.Silence.GetCause() != now.cause || moved:
		w.recorded = now.until
	case !n.Silence.LeaseOver && in.Now.After(c.LeaseEnd(in, n.Id)):
		k = &pb.NodeSilence{Node: n.Id, Epoch: n.Epoch, LeaseOver: n.Silence.Id}
	default:
		return nil
	}
	return []*pb.Command{{Kind: &pb.Command_NodeSilence{NodeSilence: k}}}
}

// endSilence returns the command that ends the wait for a node whose noded asks for its lease again.
func (c *Controller) endSilence(in Input, n *pb.Node) []*pb.Command {
	if in.Heard[n.Id].Renewed.IsZero() {
		return nil // a new leader has not heard from it yet
	}
	delete(c.outage.watches, n.Id)
	if n.Silence == nil {
		return nil
	}
	return []*pb.Command{{Kind: &pb.Command_NodeSilence{NodeSilence: &pb.NodeSilence{Node: n.Id, Epoch: n.Epoch}}}}
}

// shutsDown reports whether a node was declared dead, and its guests still have time to shut down.
func shutsDown(n *pb.Node) bool { return n.Fence.GetShutdownMs() > 0 && !DoesNotAnswer(n.Fence) }

// awaitsShutdown reports whether the fence of a node that is down still waits for its guests.
func (c *Controller) awaitsShutdown(in Input, n *pb.Node) bool {
	if !shutsDown(n) {
		return false
	}
	w := c.surveyed(in, n)
	runs := w.isUndecided(c.profile) || w.isBeating(c.profile) && !w.heartbeat.Empty && !w.heartbeat.Holding
	return runs && in.Now.Sub(c.declaredAt(in, n)) < time.Duration(n.Fence.ShutdownMs)*time.Millisecond
}

// declaredAt returns when this leader first saw that a node is down.
func (c *Controller) declaredAt(in Input, n *pb.Node) time.Time {
	w := c.watchOf(in, n)
	if w.declared.IsZero() {
		w.declared = in.Now
	}
	return w.declared
}

// recovers reports whether a node with VMs should not be fenced for a lost path or an overdue response yet: connections take a while
// to come back after an outage, and what the nodes have measured meanwhile says nothing about any one of them.
func (c *Controller) recovers(in Input, n *pb.Node) bool {
	last := later(c.outage.ended, c.outage.disturbed)
	for _, name := range slices.Sorted(maps.Keys(c.outage.lostToAll)) {
		if v := in.State.Volumes[name]; v.GetStatus()[n.Id].GetState() == PathLost {
			last = later(last, c.outage.lostToAll[name])
		}
	}
	return !last.IsZero() && in.Now.Sub(last) < ReturnWait && runsVMs(in, n)
}
