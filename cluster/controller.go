package cluster

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
	"quorate/quorum"
)

// Heard holds the times at which the leader last heard from a node, on each path. The zero time means never.
type Heard struct {
	// Raft is the time of the last frame from the node's clusterd, over any network.
	Raft time.Time
	// Renewed is the time of the last lease request from the node's noded, at the node's current epoch.
	Renewed time.Time
	// Granted is the start of the node's latest lease renewal. The lease expires at most one lease duration
	// later.
	Granted time.Time
	// DiskFault is why the node's noded cannot write to the system disk, as of Renewed; empty if it can.
	DiskFault string
}

// Input holds everything that the controller bases its decisions on.
type Input struct {
	Now time.Time
	// WallMS is the wall clock of the leader, in ms since 1970. It is used for hours of the day and
	// with times of the database, never to measure durations.
	WallMS int64
	Self   uint64
	State  *pb.State
	// Holdings is the index of State (Database.Holdings). If nil, it is computed.
	Holdings *Holdings
	// Term is the term of the leader: its decisions are valid only in this term.
	Term uint64
	// LeaderSince is when this node became leader. Quiet is the time before that during which no other leader
	// can have had a majority.
	LeaderSince time.Time
	Quiet       time.Duration
	Heard       map[uint64]Heard
	// Gossip has the state of nodes by gossip: "alive", "dead" or "left". It is mentioned in the
	// reason of a decision, and never causes one.
	Gossip map[uint64]string
	// Leader is the leading voter: this node's own voter, or the witness that it hosts.
	Leader uint64
	// Conf is the raft configuration. CaughtUp holds the members that respond and are up to date.
	Conf     quorum.Configuration
	CaughtUp map[uint64]bool
	// LostLogs are the members that must leave the configuration before they can take part again.
	LostLogs []uint64
	// Changing is true while a configuration change is in progress and not yet in Conf. Meanwhile no votes
	// are changed and no node is removed, because that node might be getting a vote.
	Changing bool
	// Load is the load of the nodes that reported it recently.
	Load map[uint64]NodeLoad
	// Zones finds the time zones of schedules.
	Zones Zones
	// Survey is the latest survey that has ended on this node (Decisions.Survey).
	Survey Survey
}

// Decisions are the commands to propose, and the changes of the configuration of raft to make next,
// in one step. Both may be repeated until they have taken effect.
type Decisions struct {
	Commands []*pb.Command
	Changes  []quorum.Change
	// Again is the time until the next lease expires unless renewed, or 0. A failover may be waiting for
	// that, so Step should be called again by then.
	Again time.Duration
	// Survey is true if a survey of these nodes should begin, unless one is in progress.
	Survey        bool
	SurveyedNodes []SurveyedNode
}

// Controller makes the leader's decisions. Its only state is the start times of observations that are not in
// the database. A new leader starts without them.
type Controller struct {
	profile  Profile // the longest timings that any node may still use
	named    Profile // the default for a database that names no profile
	pathLost map[uint64]withoutPath
	up       map[uint64]upSince
	votes    *VoteWatch
	disarm   countdown
	drains   drainMemory
	// failbacks has the last failback of each group.
	failbacks map[string]sentBack
	// follows holds each group's last migration to the node of its affinity rule.
	follows  map[string]sentBack
	roomNext time.Time // when the reserve is checked next
	balances balanceMemory
	uplinks  uplinkMemory
	updating updateSeen
	shutdown shutdownMemory
	checks   map[uint64]seenChecks // by node
	outage   outageMemory
}

// upSince records when this leader first saw a node up at an epoch.
type upSince struct {
	epoch uint64
	since time.Time
}

// NewController returns a controller for one leader term.
func NewController(p Profile) *Controller {
	return &Controller{
		profile: p, named: p, pathLost: map[uint64]withoutPath{}, up: map[uint64]upSince{}, votes: NewVoteWatch(p), drains: newDrainMemory(),
		failbacks: map[string]sentBack{}, follows: map[string]sentBack{},
		outage: outageMemory{watches: map[uint64]*silenceWatch{}, lostToAll: map[string]time.Time{}},
	}
}

// Step returns the commands and raft configuration changes to propose next.
func (c *Controller) Step(in Input) Decisions {
	if in.State.Cluster == nil {
		return Decisions{}
	}
	c.profile = TimingsOf(in.State, c.named).Long
	c.votes.profile = c.profile
	if in.Holdings == nil {
		in.Holdings = HoldingsOf(in.State)
	}
	var d Decisions
	c.noteSurvey(in)
	held, counted := c.disarmed(in)
	held = held && !mutant.On("acts while disarmed")
	d.Commands = append(d.Commands, counted...)
	ids := slices.Sorted(maps.Keys(in.State.Nodes))
	for _, id := range ids {
		n := in.State.Nodes[id]
		if left := c.LeaseEnd(in, id).Sub(in.Now); left >= 0 && (d.Again == 0 || left < d.Again) {
			d.Again = left + ms
		}
		if n.State == pb.NodeState_NODE_STATE_UP {
			seen := c.checkLiveness(in, n)
			if held {
				seen = withhold(n, seen)
			}
			d.Commands = append(d.Commands, seen...)
		} else {
			c.up[id] = upSince{}
			d.Commands = append(d.Commands, c.fence(in, n)...)
		}
	}
	d.Survey, d.SurveyedNodes = !c.outage.surveyed || len(c.outage.survey) > 0, c.outage.survey
	d.Commands = append(d.Commands, c.reassignVolumes(in)...)
	d.Commands = append(d.Commands, c.handOver(in)...)
	d.Commands = append(d.Commands, c.advanceShutdown(in)...)
	if !held && shuttingDown(in.State) { // the cluster's address and the volumes still leave a node that is switched off
		d.Commands = slices.Concat(d.Commands, c.reassignGroups(in), c.drain(in))
	} else if !held {
		d.Commands = append(d.Commands, c.spreadVolumes(in)...)
		d.Commands = append(d.Commands, c.reassignGroups(in)...)
		d.Commands = append(d.Commands, c.followRules(in)...)
		d.Commands = append(d.Commands, c.drain(in)...)
		d.Commands = append(d.Commands, c.failback(in)...)
		d.Commands = append(d.Commands, c.balance(in)...)
		d.Commands = append(d.Commands, c.leaveLostUplinks(in, d.Commands)...)
		d.Commands = append(d.Commands, c.update(in)...)
	}
	d.Commands = append(d.Commands, c.checkReserve(in)...)
	d.Commands = append(d.Commands, c.ageChecks(in)...)
	d.Commands = append(d.Commands, diskFaults(in)...)
	d.Commands = append(d.Commands, backupSlots(in)...)
	d.Commands = append(d.Commands, dueReport(in)...)
	d.Commands = append(d.Commands, replicaCommands(in)...)
	d.Commands = append(d.Commands, quarantinesOver(in)...)
	d.Commands = append(d.Commands, dropFormer(in)...)
	d.Commands = append(d.Commands, removalCommands(in)...)
	d.Commands = append(d.Commands, removeVolumes(in.State)...)
	for _, cmd := range d.Commands {
		cmd.Term = in.Term
	}
	// The view is always computed, because it tracks which members are unreachable.
	view := c.votes.View(in)
	if !in.Changing {
		if d.Changes = quorum.Next(view); len(d.Changes) == 0 {
			d.Changes = yieldLeadership(in)
		}
		if len(d.Changes) == 0 {
			d.Changes = c.yieldToNodeWithStorage(in)
		}
	}
	return d
}

// silent returns how long a node has been silent on one path, counted at most from this leader's election or
// from when the node came up.
func (c *Controller) silent(in Input, n *pb.Node, last time.Time) time.Duration {
	if last.IsZero() {
		last = in.LeaderSince
	}
	if up := c.up[n.Id].since; up.After(last) {
		last = up
	}
	return in.Now.Sub(last)
}

// foundWithin is the time within which a noded finds a new leader.
func (p Profile) foundWithin() time.Duration { return max(4*p.LeaseBeat, p.Dead*2/3) }

// checkLiveness checks whether a node that is up is still alive.
func (c *Controller) checkLiveness(in Input, n *pb.Node) []*pb.Command {
	h := in.Heard[n.Id]
	p := c.profile
	if seen, known := c.up[n.Id]; !known || seen.epoch != n.Epoch {
		// A node that was up before this leader was elected does not get additional time.
		now := upSince{epoch: n.Epoch}
		if known {
			now.since = in.Now
		}
		c.up[n.Id] = now
	}
	noRaft, noLease := c.silent(in, n, h.Raft), c.silent(in, n, h.Renewed)
	if n.Id == in.Self {
		noRaft = 0
	}
	keeperSilent, unheard := noLease >= p.Dead, min(noRaft, noLease)
	if h.Renewed.IsZero() {
		// A live noded finds a new leader within a few renewals. Once its lease has expired, it is silent
		// whatever the reason.
		keeperSilent = noLease >= p.foundWithin() || in.Now.After(c.LeaseEnd(in, n.Id))
		unheard = min(noRaft, noLease+in.Quiet)
	}
	switch {
	case noRaft >= p.Dead && keeperSilent:
		return c.handleSilence(in, n, catalog.NodeSilentFor.With(n.Name, seconds(unheard)), later(h.Raft, h.Renewed), false)
	case in.Now.Sub(in.LeaderSince) > p.Lease && noLease > p.Lease+p.LeaseMargin():
		return c.handleSilence(in, n, catalog.LeaseNotRenewed.With(n.Name, seconds(noLease)), h.Renewed, true)
	}
	ended := c.endSilence(in, n)
	if n.Silence != nil {
		return ended
	}
	if lost := c.lostPath(in, n); !lost.IsZero() && !c.recovers(in, n) && (!runsVMs(in, n) || c.gainsByFence(in, n, true)) {
		return c.declareDown(in, n, lost)
	}
	if holds := c.blocksVolume(in, n); !holds.IsZero() && !c.recovers(in, n) {
		return c.declareDown(in, n, holds)
	}
	// After a power cut, the last renewal may be a little later than the last message of raft. That does not show that noded runs.
	renews := n.Unmonitored || noLease < p.Dead/2
	if unmonitored := noRaft >= p.Dead && !h.Renewed.IsZero() && renews; unmonitored != n.Unmonitored {
		return []*pb.Command{{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: n.Id, Unmonitored: unmonitored}}}}
	}
	return nil
}

// withoutPath is a node without a path to a volume that it uses.
type withoutPath struct {
	since  time.Time
	volume string
	// through is the coordinator of the volume, through which the node can still reach it.
	through uint64
}

// lostPath returns a reason if a node has had no path for too long to a volume that it coordinates
// or that its VMs are on.
func (c *Controller) lostPath(in Input, n *pb.Node) message.Text {
	var lost []string
	for name, v := range in.State.Volumes {
		if v.Status[n.Id].GetState() != PathLost {
			continue
		}
		hasDisk := func(g *pb.Group) bool {
			return g.Owner == n.Id && g.Desire == pb.Desire_DESIRE_STARTED && slices.Contains(g.DiskVolumes, name)
		}
		if held := in.Holdings.of(n.Id); v.Coordinator == n.Id || held.volumes[name] > 0 || slices.ContainsFunc(held.groups, hasDisk) {
			lost = append(lost, name)
		}
	}
	slices.Sort(lost)
	for _, name := range lost {
		if !c.othersReach(in, in.State.Volumes[name], n.Id) {
			c.outage.lostToAll[name] = in.Now
			continue
		}
		of, known := c.pathLost[n.Id]
		through := in.State.Volumes[name].Coordinator
		if !known || of.volume == name && of.through != through {
			// The timeout restarts with a new coordinator.
			of.since = in.Now
		}
		of.volume, of.through = name, through
		c.pathLost[n.Id] = of
		limit := c.profile.PathLost
		if in.State.Volumes[name].Directory != "" && runsVMs(in, n) {
			// Its I/O cannot be redirected, and a NAS that changes its controller stalls each client for a different time.
			limit = c.profile.IsolationWait()
		}
		if d := in.Now.Sub(of.since); d >= limit {
			return catalog.NodeWithoutPathFor.With(n.Name, name, seconds(d))
		}
		return message.Text{}
	}
	delete(c.pathLost, n.Id)
	return message.Text{}
}

func (c *Controller) othersReach(in Input, v *pb.Volume, but uint64) bool {
	for id, n := range in.State.Nodes {
		if st := v.Status[id]; id != but && c.isHeard(n) && st != nil && hasPath(st) {
			return true
		}
	}
	return false
}

// declareDown declares a node dead, and chooses the node that fences it: the leader, or another node if
// the leader itself is dead. The reason is shown while the node is down, and describes the moment
// of the decision.
func (c *Controller) declareDown(in Input, n *pb.Node, reason message.Text) []*pb.Command {
	fencer := c.fencer(in, n.Id)
	if fencer == 0 {
		return nil
	}
	// Gossip detects failures late, so "alive" proves nothing.
	if said := in.Gossip[n.Id]; said != "" && said != "alive" && n.State == pb.NodeState_NODE_STATE_UP {
		reason = message.Concat(reason, catalog.GossipAgrees.With(said))
	}
	last := later(in.LeaderSince.Add(-in.Quiet), later(in.Heard[n.Id].Raft, in.Heard[n.Id].Renewed))
	return []*pb.Command{{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{
		Node: n.Id, Epoch: n.Epoch, Fencer: fencer, Reason: reason.String(), CodedReason: messagepb.Of(reason),
		SilentMs: max(in.Now.Sub(last).Milliseconds(), 1), LedMs: in.Now.Sub(in.LeaderSince).Milliseconds(),
	}}}}
}

// downSilent declares a node dead because the leader no longer hears from it.
func (c *Controller) downSilent(in Input, n *pb.Node, reason message.Text) []*pb.Command {
	out := c.declareDown(in, n, reason)
	for _, cmd := range out {
		cmd.GetNodeDown().Silent = true
	}
	return out
}

// seconds formats a duration for operators: "1.5 s", or "1h2m3s" for longer ones.
func seconds(d time.Duration) string {
	if d >= time.Minute {
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%g s", math.Round(d.Seconds()*10)/10)
}

func (c *Controller) fencer(in Input, victim uint64) uint64 {
	if me := in.State.Nodes[in.Self]; victim != in.Self && me != nil && me.State == pb.NodeState_NODE_STATE_UP {
		return in.Self
	}
	for _, id := range slices.Sorted(maps.Keys(in.State.Nodes)) {
		if id != victim && c.isHeard(in.State.Nodes[id]) {
			return id
		}
	}
	return 0
}

// LeaseEnd returns when the lease of a node has certainly expired, by the clock of the leader: one
// lease time after the last renewal by this leader, or after the last moment at which a former
// leader can have renewed it.
func (c *Controller) LeaseEnd(in Input, id uint64) time.Time {
	last := in.LeaderSince.Add(-in.Quiet)
	if g := in.Heard[id].Granted; g.After(last) {
		last = g
	}
	return last.Add(c.profile.Lease + c.profile.LeaseMargin())
}

// fence drives the fencing of a node that is down.
func (c *Controller) fence(in Input, n *pb.Node) []*pb.Command {
	if n.Fence.DoneMs != 0 {
		return nil
	}
	var out []*pb.Command
	if !Responds(in.State.Nodes[n.Fence.Fencer]) && c.fencer(in, n.Id) != n.Fence.Fencer {
		out = append(out, c.declareDown(in, n, n.Fence.CodedReason.Text(n.Fence.Reason))...)
	}
	if c.awaitsShutdown(in, n) {
		return out
	}
	if !proves(n.Fence, pb.ProofKind_PROOF_KIND_LEASE_OVER, "") && (in.Now.After(c.LeaseEnd(in, n.Id)) || mutant.On("lease not waited for")) {
		out = append(out, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: &pb.FenceProof{
			Node: n.Id, Epoch: n.Fence.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_LEASE_OVER},
		}}})
	}
	return append(out, c.powerOffUnfenced(in, n)...)
}

// removalCommands removes nodes that are leaving and have stopped, once other nodes have taken over
// everything and they have no vote. The vote of a removed node would never be cast again, but would
// still count for the majority.
func removalCommands(in Input) []*pb.Command {
	var leaving []uint64 // usually empty
	s := in.State
	for id, n := range s.Nodes {
		if n.Leaving {
			leaving = append(leaving, id)
		}
	}
	slices.Sort(leaving)
	var out []*pb.Command
	d := Database{s: s}
	for _, id := range leaving {
		votes := in.Changing || slices.Contains(in.Conf.Voters, id) || slices.Contains(in.Conf.Outgoing, id)
		if votes && !mutant.On("removed with its vote") {
			continue
		}
		if n := s.Nodes[id]; n.State == pb.NodeState_NODE_STATE_DOWN && fencedWhereReached(s, n) && len(d.usersOfNode(n)) == 0 {
			out = append(out, &pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: id}}})
		}
	}
	return out
}

// reassignVolumes assigns a new coordinator to each volume whose coordinator was lost.
func (c *Controller) reassignVolumes(in Input) []*pb.Command {
	var out []*pb.Command
	var have map[uint64]int
	for _, name := range slices.Sorted(maps.Keys(in.State.Volumes)) {
		v := in.State.Volumes[name]
		old := in.State.Nodes[v.Coordinator]
		if v.Directory != "" || leftKey(v, v.Coordinator) ||
			old != nil && (old.State == pb.NodeState_NODE_STATE_UP || !mayTakeDisk(old.Fence, v.Disk)) {
			continue
		}
		if have == nil {
			have = coordinated(in.State)
		}
		if to := c.coordinator(in, v, have); to != 0 {
			reason := catalog.CoordinatorRemoved.With()
			if old != nil {
				reason = catalog.CoordinatorFenced.With(old.Name)
			}
			out = append(out, &pb.Command{
				Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{
					Name: name, Epoch: v.Epoch, To: to, Reason: reason.String(),
					CodedReason: messagepb.Of(reason),
				}},
			})
		}
	}
	return out
}

// coordinator chooses a coordinator among the nodes that are up and reach the disk: the node with the fewest
// volumes, with ties going to the leader. It counts the new volume in have.
func (c *Controller) coordinator(in Input, v *pb.Volume, have map[uint64]int) uint64 {
	return nextCoordinator(in.State, v, have, in.Self, 0)
}

// nextCoordinator is like coordinator, but breaks ties in favour of the node first and excludes the node but.
// A quarantined node is the last choice.
func nextCoordinator(s *pb.State, v *pb.Volume, have map[uint64]int, first, but uint64) uint64 {
	best := uint64(0)
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if id == but || !accepting(s.Nodes[id]) || !hasPath(v.Status[id]) {
			continue
		}
		switch worse := quarantined(s.Nodes[id]); {
		case best == 0, quarantined(s.Nodes[best]) && !worse:
			best = id
		case worse && !quarantined(s.Nodes[best]):
		case have[id] < have[best], have[id] == have[best] && id == first:
			best = id
		}
	}
	have[best]++
	return best
}
