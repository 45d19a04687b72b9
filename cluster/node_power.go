package cluster

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// maxPowerOptions is the highest number of options of a fence agent.
const maxPowerOptions = 64

// The shortest and the longest time that a run of a fence agent may take.
const (
	minPowerTimeout = time.Second
	maxPowerTimeout = time.Hour
)

var (
	agentName  = regexp.MustCompile(`^fence_[a-z0-9_]{1,60}$`)
	optionName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)
)

// CheckPowerSwitch validates the syntax of a node's fence agent and its options. It cannot check whether the
// agent accepts them.
func CheckPowerSwitch(p *pb.PowerSwitch) error {
	if !agentName.MatchString(p.GetAgent()) {
		return catalog.FenceAgentInvalid.Err(p.GetAgent())
	}
	if p.TimeoutMs != 0 && (p.TimeoutMs < minPowerTimeout.Milliseconds() || p.TimeoutMs > maxPowerTimeout.Milliseconds()) {
		return catalog.FenceTimeoutRange.Err(minPowerTimeout, maxPowerTimeout, time.Duration(p.TimeoutMs)*time.Millisecond)
	}
	if len(p.Options) > maxPowerOptions {
		return catalog.TooManyFenceOptions.Err(len(p.Options), maxPowerOptions)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Options)) {
		switch {
		case !optionName.MatchString(name):
			return catalog.FenceOptionInvalid.Err(name)
		case name == "action":
			return catalog.FenceOptionAction.Err()
		case strings.ContainsAny(p.Options[name], "\n\x00") || len(p.Options[name]) > 1024:
			return catalog.FenceOptionTooLong.Err(name)
		}
	}
	return nil
}

// powerSet sets a node's fence agent.
func (d *Database) powerSet(c *pb.Command, k *pb.PowerSet) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case k.Switch == nil && n.Power == nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.FenceAgentUnset.With(n.Name))
	case k.Switch == nil:
		n.Power = nil
		d.event(c, n.Name, catalog.FenceAgentRemoved.With(n.Name))
		return ok()
	}
	if err := CheckPowerSwitch(k.Switch); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	n.Power = k.Switch
	if n.Fence != nil {
		n.Fence.CutFailed = "" // that was a failure of the previous agent
	}
	d.event(c, n.Name, catalog.FenceAgent.With(n.Name, n.Power.Agent, whenCut(n.Power)))
	return ok()
}

func whenCut(p *pb.PowerSwitch) message.Text {
	if p.Always {
		return catalog.CutAlways.With()
	}
	return catalog.CutAsLastResort.With()
}

// powerCut fences a node now. A node that is up is marked as down.
func (d *Database) powerCut(c *pb.Command, k *pb.PowerCut) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case n.Epoch != k.Epoch:
		return stale(catalog.NamedNode.With(n.Name), n.Epoch, k.Epoch)
	}
	if n.State != pb.NodeState_NODE_STATE_DOWN {
		fencer := otherUp(d.s, n.Id)
		if fencer == 0 {
			return refuse(pb.Code_CODE_REFUSED, catalog.NoNodeToFence.With(n.Name))
		}
		if res := d.nodeDown(c,
			&pb.NodeDown{Node: n.Id, Epoch: n.Epoch, Fencer: fencer, Reason: k.Reason, CodedReason: k.CodedReason}); res.Code != pb.Code_CODE_OK {
			return res
		}
	}
	n.Fence.ShutdownMs = 0
	if n.Power == nil {
		return ok() // the node is fenced by key removal and lease expiry
	}
	d.requestPowerOff(c, n, k.CodedReason.Text(k.Reason))
	return ok()
}

// requestPowerOff has the fencer switch a node off, unless it is off or is being switched off.
// After a failed attempt the request is repeated: the node does not come up before the next attempt
// has ended.
func (d *Database) requestPowerOff(c *pb.Command, n *pb.Node, reason message.Text) {
	if n.Fence.CutMs != 0 && (n.Fence.CutFailed == "" || !powerOffPending(n)) {
		return
	}
	n.Fence.CutMs, n.Fence.CutFailed = max(c.AtMs, 1), ""
	d.event(c, n.Name, catalog.PowerCut.With(n.Name, n.Power.Agent, reason))
}

// powerFailed records that an attempt to switch a node off, or on again, has failed.
func (d *Database) powerFailed(c *pb.Command, k *pb.PowerFailed) *pb.Result {
	n, no := d.fenced(k.Node, k.Epoch)
	switch {
	case no != nil:
		return no
	case k.Why == "":
		return refuse(pb.Code_CODE_INVALID, catalog.PowerFailureWithoutReason.With(n.Name))
	}
	if n.Fence.CutFailed != k.Why {
		n.Fence.CutFailed = k.Why
		d.event(c, n.Name, catalog.FenceAgentFailed.With(n.Name, k.CodedWhy.Text(k.Why)))
	}
	return ok()
}

// powerRestored records that a node was switched on again.
func (d *Database) powerRestored(c *pb.Command, k *pb.PowerRestored) *pb.Result {
	n, no := d.fenced(k.Node, k.Epoch)
	switch {
	case no != nil:
		return no
	case n.Fence.RestoredMs != 0:
		return ok()
	}
	n.Fence.RestoredMs, n.Fence.CutFailed = max(c.AtMs, 1), ""
	d.event(c, n.Name, catalog.PowerRestored.With(n.Name))
	return ok()
}

// powerOffPending reports whether a node that is down must still be switched off.
func powerOffPending(n *pb.Node) bool {
	return n.Power != nil && n.Fence.GetCutMs() != 0 && !proves(n.Fence, pb.ProofKind_PROOF_KIND_POWER_OFF, "")
}

// poweringOff reports whether a node may be switched off at any moment, and so must not come up:
// until an attempt has ended, if there is a node that can make one. Each further attempt first
// checks that the node is not up.
func poweringOff(s *pb.State, n *pb.Node) bool {
	return powerOffPending(n) && n.Fence.CutFailed == "" && otherUp(s, n.Id) != 0
}

// StaysOff reports whether a node that went down at an epoch must still be off. The node that powered it off
// checks this, because another node may have powered it off and on again earlier.
func StaysOff(s *pb.State, node, epoch uint64) bool {
	n := s.Nodes[node]
	return n.GetState() == pb.NodeState_NODE_STATE_DOWN && n.Fence.Epoch == epoch && n.Fence.RestoredMs == 0
}

// otherUp returns the first other node that is up and not silent, or 0.
func otherUp(s *pb.State, beside uint64) uint64 {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if id != beside && Responds(s.Nodes[id]) {
			return id
		}
	}
	return 0
}

// powerOffUnfenced requests a power-off of a node that is still not fenced long after its lease expired, for
// example because the SAN does not respond.
func (c *Controller) powerOffUnfenced(in Input, n *pb.Node) []*pb.Command {
	if n.Power == nil || n.Fence.CutMs != 0 {
		return nil
	}
	from := later(c.LeaseEnd(in, n.Id), c.declaredAt(in, n).Add(time.Duration(n.Fence.ShutdownMs)*time.Millisecond))
	if !in.Now.After(from.Add(c.profile.PathLost)) {
		return nil
	}
	reason := catalog.LeaseExpiredLongAgo.With()
	return []*pb.Command{{Kind: &pb.Command_PowerCut{PowerCut: &pb.PowerCut{
		Node: n.Id, Epoch: n.Epoch, Reason: reason.String(), CodedReason: messagepb.Of(reason),
	}}}}
}

// powerActions returns the actions that power other nodes off or on again.
func powerActions(s *pb.State, l Local) []Action {
	var out []Action
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		if n.State != pb.NodeState_NODE_STATE_DOWN || n.Fence.CutMs == 0 || n.Power == nil {
			continue
		}
		by := n.Fence.Fencer
		if by == id || !Responds(s.Nodes[by]) {
			by = otherUp(s, id)
		}
		switch off := proves(n.Fence, pb.ProofKind_PROOF_KIND_POWER_OFF, ""); {
		case by != l.Node:
		case powerOffPending(n):
			out = append(out, SwitchOff{Node: id, Epoch: n.Fence.Epoch, Switch: n.Power})
		case off && !n.Power.StayOff && n.Fence.RestoredMs == 0:
			out = append(out, SwitchOn{Node: id, Epoch: n.Fence.Epoch, Switch: n.Power})
		}
	}
	return out
}
