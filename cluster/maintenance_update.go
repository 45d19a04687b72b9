package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// An update runs an administrator's command on one node after another. The leader drives it
// (Controller.update): it drains the node, has its agent run the command, waits until the node is healthy,
// even across a reboot, and moves everything back. The update stops at the first node with a problem, and
// leaves that node drained. Its state is in the database, so it continues under a new leader and without the
// node that received the request.
//
// The command runs at most once: the node commits that it starts the command, and reports the result. If the
// result is unknown, the update stops.

// Limits of an update.
const (
	// DefaultUpdateLimit is how long the command may take by default, and DefaultUpdatePatience
	// each other step of a node.
	DefaultUpdateLimit    = 2 * time.Hour
	DefaultUpdatePatience = time.Hour
	minUpdateTime         = 10 * time.Second
	maxUpdateTime         = 7 * 24 * time.Hour
	maxUpdateCommand      = 64 << 10
	// MaxUpdateOutput is how much of the output of the command is kept, in bytes, from its end.
	MaxUpdateOutput = 2 << 10
)

// updateAt returns the current node of an update, or nil if it has finished all.
func updateAt(u *pb.Update) *pb.UpdateNode {
	for _, n := range u.GetNodes() {
		if n.Step != pb.UpdateStep_UPDATE_STEP_DONE && n.Step != pb.UpdateStep_UPDATE_STEP_SKIPPED {
			return n
		}
	}
	return nil
}

// updatedNow returns a node's update progress if a running update is currently at that node, or nil.
func updatedNow(s *pb.State, node uint64) *pb.UpdateNode {
	u := s.Cluster.GetUpdate()
	if at := updateAt(u); u.GetState() == pb.UpdateState_UPDATE_STATE_GOES_ON && at.GetNode() == node {
		return at
	}
	return nil
}

// drainedForUpdate reports whether a node is drained for an update, which may have stopped there. Such a node
// is resumed by the update, not by its reboot.
func drainedForUpdate(s *pb.State, node uint64) bool {
	u := s.Cluster.GetUpdate()
	ended := u.GetState() == pb.UpdateState_UPDATE_STATE_CANCELLED || u.GetState() == pb.UpdateState_UPDATE_STATE_DONE
	at := updateAt(u)
	return !ended && at.GetNode() == node && !at.GetKept() || s.Nodes[node].GetImageTrial() != nil
}

func (d *Database) updateStart(c *pb.Command, k *pb.UpdateStart) *pb.Result {
	want, last := k.Update, d.s.Cluster.Update
	limit, patience := time.Duration(want.GetLimitMs())*time.Millisecond, time.Duration(want.GetPatienceMs())*time.Millisecond
	switch {
	case last != nil && last.State == pb.UpdateState_UPDATE_STATE_GOES_ON:
		return refuse(pb.Code_CODE_REFUSED, catalog.UpdateInProgress.With(last.Id))
	case last != nil && last.State == pb.UpdateState_UPDATE_STATE_STOPPED:
		return refuse(pb.Code_CODE_REFUSED, catalog.UpdateIsStopped.With(last.Id, d.nodeName(updateAt(last).GetNode())))
	case nodeInImageTrial(d.s) != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.NodeTriesImage.With(nodeInImageTrial(d.s).Name))
	case strings.TrimSpace(want.GetCommand()) == "" && want.GetNetwork() == nil && want.GetImage() == nil,
		len(want.Command) > maxUpdateCommand:
		return refuse(pb.Code_CODE_INVALID, catalog.UpdateCommandTooLong.With(maxUpdateCommand, len(want.GetCommand())))
	case len(want.Nodes) == 0:
		return refuse(pb.Code_CODE_INVALID, catalog.UpdateWithoutNodes.With())
	case min(limit, patience) < minUpdateTime || max(limit, patience) > maxUpdateTime:
		return refuse(pb.Code_CODE_INVALID, catalog.UpdateTimeRange.With(minUpdateTime, maxUpdateTime, limit, patience))
	}
	u := &pb.Update{
		Id: last.GetId() + 1, Command: want.Command, SinceMs: max(c.AtMs, 1), Force: want.Force, Restarts: want.Restarts, LimitMs: want.LimitMs,
		PatienceMs: want.PatienceMs,
	}
	var names []string
	for _, n := range want.Nodes {
		node := d.s.Nodes[n.Node]
		switch {
		case node == nil:
			return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(n.Node))
		case slices.Contains(names, node.Name):
			return refuse(pb.Code_CODE_INVALID, catalog.UpdateNamesNodeTwice.With(node.Name))
		case node.State != pb.NodeState_NODE_STATE_UP || node.Leaving:
			return refuse(pb.Code_CODE_REFUSED, catalog.UpdateNeedsAllNodes.With(node.Name))
		}
		names = append(names, node.Name)
		u.Nodes = append(u.Nodes, &pb.UpdateNode{Node: n.Node, SinceMs: u.SinceMs})
	}
	started := catalog.UpdateStarted.With(u.Id, message.ListOf(names, ", "))
	if want.Network != nil {
		if refusal := d.checkNetworkChange(want); refusal != nil {
			return refusal
		}
		u.Network = &pb.NetworkChange{Plan: want.Network.Plan, Portals: want.Network.Portals}
		started = catalog.NetworkChangeStarted.With(message.ListOf(names, ", "))
	}
	if want.Image != nil {
		if refusal := d.adoptImage(u, want.Image); refusal != nil {
			return refusal
		}
		started = catalog.ImageUpdateStarted.With(u.Id, want.Image.Target.Version, message.ListOf(names, ", "))
	}
	d.s.Cluster.Update = u
	d.event(c, d.s.Cluster.Name, started)
	return &pb.Result{Number: u.Id}
}

// updateAdvance takes the current node of an update to the next step, and carries that out.
func (d *Database) updateAdvance(c *pb.Command, k *pb.UpdateAdvance) *pb.Result {
	u := d.s.Cluster.Update
	at := updatedNow(d.s, k.Node)
	if at == nil || u.Id != k.Id || at.Step != k.From {
		return refuse(pb.Code_CODE_STALE, catalog.UpdateAdvanced.With())
	}
	n := d.s.Nodes[k.Node]
	next := at.Step + 1
	switch {
	case n == nil:
		next = pb.UpdateStep_UPDATE_STEP_SKIPPED
	case at.Step == pb.UpdateStep_UPDATE_STEP_WAITS && draining(n):
		at.Kept = !n.Drain.UntilHealthy
		n.Drain.UntilHealthy = false
	case at.Step == pb.UpdateStep_UPDATE_STEP_WAITS:
		if res := d.nodeDrain(c, &pb.NodeDrain{Node: n.Id, Force: u.Force, Why: fmt.Sprintf("update %d", u.Id)}); res.Code != pb.Code_CODE_OK {
			return res
		}
		at.Kept = at.Kept && u.Image == nil // an earlier attempt may have found the node drained
	case at.Step == pb.UpdateStep_UPDATE_STEP_DRAIN && !drained(n):
		return refuse(pb.Code_CODE_STALE, catalog.UpdateNodeNotDrained.With(n.Name))
	case at.Step == pb.UpdateStep_UPDATE_STEP_COMMAND:
		return refuse(pb.Code_CODE_STALE, catalog.UpdateResultMissing.With(n.Name))
	case at.Step == pb.UpdateStep_UPDATE_STEP_WELL && !at.Kept && draining(n):
		if res := d.nodeResume(c, &pb.NodeResume{Node: n.Id, Failback: true}); res.Code != pb.Code_CODE_OK {
			return res
		}
	}
	d.updateTo(c, at, next)
	return ok()
}

func (d *Database) updateTo(c *pb.Command, at *pb.UpdateNode, step pb.UpdateStep) {
	at.Step, at.SinceMs = step, max(c.AtMs, 1)
	u := d.s.Cluster.Update
	if u.Network != nil {
		d.endNetworkChange(c)
		return
	}
	if step == pb.UpdateStep_UPDATE_STEP_DONE {
		d.event(c, d.nodeName(at.Node), catalog.NodeUpdated.With(u.Id, d.nodeName(at.Node)))
	}
	if updateAt(u) == nil {
		u.State, u.EndedMs = pb.UpdateState_UPDATE_STATE_DONE, max(c.AtMs, 1)
		d.event(c, d.s.Cluster.Name, catalog.UpdateDone.With(u.Id))
	}
}

// updateEnd stops an update at its current node, or cancels it.
func (d *Database) updateEnd(c *pb.Command, k *pb.UpdateEnd) *pb.Result {
	u := d.s.Cluster.Update
	at := updateAt(u)
	if k.Id != 0 {
		if updatedNow(d.s, k.Node) == nil || u.Id != k.Id || at.Step != k.Step {
			return refuse(pb.Code_CODE_STALE, catalog.UpdateAdvanced.With())
		}
		d.updateStops(c, k.CodedWhy.Text(k.Why))
		return ok()
	}
	if u == nil || u.State != pb.UpdateState_UPDATE_STATE_GOES_ON && u.State != pb.UpdateState_UPDATE_STATE_STOPPED {
		return refuse(pb.Code_CODE_REFUSED, catalog.NoUpdate.With())
	}
	if canTurnBack(u) {
		d.turnBack(c, catalog.ChangeWasCancelled.With())
		return ok()
	}
	if mayBeInTrial(d.s, at.Node) {
		return refuse(pb.Code_CODE_REFUSED, catalog.NetworksAreChanging.With())
	}
	d.abandonImage()
	u.State = pb.UpdateState_UPDATE_STATE_CANCELLED
	u.Why, u.CodedWhy = k.Why, k.CodedWhy
	u.EndedMs = max(c.AtMs, 1)
	left := message.Text{}
	if n := d.s.Nodes[at.Node]; draining(n) && !at.Kept && u.Image == nil {
		left = catalog.StaysDrained.With(n.Name)
	}
	if at.Begun && u.Image == nil {
		left = message.Concat(left, catalog.CommandKeepsRunning.With())
	}
	d.event(c, d.s.Cluster.Name, catalog.UpdateCancelled.With(u.Id, withReason(k.CodedWhy.Text(k.Why)), left))
	return ok()
}

func (d *Database) updateStops(c *pb.Command, why message.Text) {
	u := d.s.Cluster.Update
	if canTurnBack(u) {
		d.turnBack(c, why)
		return
	}
	d.abandonImage()
	u.State = pb.UpdateState_UPDATE_STATE_STOPPED
	u.Why, u.CodedWhy = why.String(), d.coded(why)
	u.EndedMs = max(c.AtMs, 1)
	d.event(c, d.nodeName(updateAt(u).Node), catalog.UpdateStopped.With(u.Id, d.nodeName(updateAt(u).Node), why))
}

func (d *Database) updateResume(c *pb.Command, k *pb.UpdateResume) *pb.Result {
	u := d.s.Cluster.Update
	if u == nil || u.State != pb.UpdateState_UPDATE_STATE_STOPPED {
		return refuse(pb.Code_CODE_REFUSED, catalog.NoStoppedUpdate.With())
	}
	at := updateAt(u)
	u.State = pb.UpdateState_UPDATE_STATE_GOES_ON
	u.Why, u.CodedWhy = "", nil
	u.EndedMs = 0
	how := catalog.AgainAtNode.With(d.nodeName(at.Node))
	switch n := d.s.Nodes[at.Node]; {
	case k.Skip:
		how = catalog.WithoutNode.With(d.nodeName(at.Node))
	case u.Image != nil && !at.Begun && at.Step < pb.UpdateStep_UPDATE_STEP_WELL: // whose drain it is must be decided again
		at.Step = pb.UpdateStep_UPDATE_STEP_WAITS
	case at.Step >= pb.UpdateStep_UPDATE_STEP_WELL, at.Begun && drained(n): // the node's command has finished, or its result is still expected
	case draining(n):
		at.Step, at.Begun = pb.UpdateStep_UPDATE_STEP_DRAIN, false
	default:
		at.Step, at.Begun = pb.UpdateStep_UPDATE_STEP_WAITS, false
	}
	at.SinceMs = max(c.AtMs, 1)
	d.event(c, d.s.Cluster.Name, catalog.UpdateResumed.With(u.Id, how))
	if k.Skip {
		d.updateTo(c, at, pb.UpdateStep_UPDATE_STEP_SKIPPED)
	}
	return ok()
}

func (d *Database) updateBegun(c *pb.Command, k *pb.UpdateBegun) *pb.Result {
	at := updatedNow(d.s, k.Node)
	switch {
	case at == nil || d.s.Cluster.Update.Id != k.Id || at.Step != pb.UpdateStep_UPDATE_STEP_COMMAND || at.Begun || at.Runs+1 != k.Run:
		return refuse(pb.Code_CODE_STALE, catalog.UpdateCommandNotDue.With(k.Node))
	case !drained(d.s.Nodes[k.Node]):
		return refuse(pb.Code_CODE_REFUSED, catalog.UpdateNodeNotDrained.With(d.nodeName(k.Node)))
	case mustYieldWitness(d.s, k.Node):
		return refuse(pb.Code_CODE_REFUSED, catalog.NodeStillLeads.With(d.nodeName(k.Node)))
	}
	at.Begun = true
	at.Runs = k.Run
	at.BootId = k.BootId
	at.Exit = 0
	at.Output = ""
	if u := d.s.Cluster.Update; u.Image != nil {
		d.beginImageTrial(c, k)
	} else if u.Network == nil {
		d.event(c, d.nodeName(k.Node), catalog.UpdateCommand.With(k.Id, d.nodeName(k.Node)))
	} else if canTurnBack(u) {
		d.event(c, d.nodeName(k.Node), catalog.NetworkTrialBegun.With(d.nodeName(k.Node)))
	}
	return ok()
}

func (d *Database) updateRan(c *pb.Command, k *pb.UpdateRan) *pb.Result {
	if trial := d.s.Nodes[k.Node].GetImageTrial(); trial != nil && trial.Update == k.Id && trial.Run == k.Run {
		d.endImageTrial(c, k)
		return ok()
	}
	at := updatedNow(d.s, k.Node)
	if at == nil || d.s.Cluster.Update.Id != k.Id || !at.Begun || at.Runs != k.Run {
		return refuse(pb.Code_CODE_STALE, catalog.UpdateResultUnexpected.With(k.Node))
	}
	at.Begun = false
	at.Exit = k.Exit
	at.Output = k.Output[max(0, len(k.Output)-MaxUpdateOutput):]
	switch {
	case k.Fault != "":
		d.updateStops(c, k.CodedFault.Text(k.Fault))
	case k.Exit != 0:
		d.updateStops(c, catalog.CommandExitStatus.With(k.Exit, withReason(message.Plain(lastLine(k.Output)))))
	default:
		d.updateTo(c, at, pb.UpdateStep_UPDATE_STEP_WELL)
	}
	return ok()
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}
