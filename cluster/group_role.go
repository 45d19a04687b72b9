package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/resources"
)

// A role is a group of resources: addresses, services and their dependencies. The cluster starts, stops,
// places and fences it with the same commands as a VM, with two differences. A migration stops it on its
// owner and starts it on the target. And its owner restarts failed resources according to their policies
// before the group is considered failed.

// TypeRole is the type of a group of resources.
const TypeRole = "role"

// Defaults of the policy of a resource.
const (
	LooksAlive      = 5 * time.Second
	IsAlive         = time.Minute
	ResourceTimeout = 3 * time.Minute
	RestartPeriod   = 15 * time.Minute
	RestartDelay    = 500 * time.Millisecond
	maxRestartsHere = 1
)

// LocalRole is a group of resources as observed by a node on which some of them run.
type LocalRole struct {
	// Settled is true if all resources that can run are running.
	Settled bool
	// Led is true if this clusterd has set the group's desired state. A group that was only found running is
	// monitored, but none of its resources is started.
	Led bool
	// Ended is why the group failed on this node. It is set once all its resources have stopped.
	Ended string
	// Off is true if all resources have stopped and that must still be reported.
	Off bool
	// Detail is a status message for operators.
	Detail    string
	Resources []*pb.ResourceStatus
	// CodedDetail is Detail with its code.
	CodedDetail message.Text
	// CodedEnded is Ended with its code.
	CodedEnded message.Text
}

// ResourceOf converts a resource to the type of package resources, and applies the defaults of its policy.
func ResourceOf(r *pb.Resource) resources.Resource {
	p := r.GetPolicy()
	ms := func(v int64, or time.Duration) time.Duration {
		if v == 0 {
			return or
		}
		return time.Duration(v) * time.Millisecond
	}
	out := resources.Resource{
		Name: r.Name, LooksAlive: ms(p.GetLooksAliveMs(), LooksAlive), IsAlive: ms(p.GetIsAliveMs(), IsAlive),
		Restarts: int(p.GetMaxRestarts()), Period: ms(p.GetRestartPeriodMs(), RestartPeriod), Delay: ms(p.GetRestartDelayMs(), RestartDelay),
		Stays: p.GetStays(),
	}
	if out.Restarts == 0 && !p.GetNoRestart() {
		out.Restarts = maxRestartsHere
	}
	for _, n := range r.Needs {
		out.Needs = append(out.Needs, n.Resources)
	}
	return out
}

// TimeoutOf returns how long a start or a stop of a resource may take.
func TimeoutOf(r *pb.Resource) time.Duration {
	if ms := r.GetPolicy().GetTimeoutMs(); ms != 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return ResourceTimeout
}

// roleActions returns a node's actions for a group of resources that it owns.
func roleActions(s *pb.State, l Local, g *pb.Group, moves *migrationPlanner) []Action {
	m, here := l.Machines[g.Name]
	r := m.Role
	if r == nil {
		r = &LocalRole{Settled: m.Running, Led: true}
	}
	if r.Off {
		if st := g.Status; st.GetEpoch() == g.Epoch && st.State != pb.GroupState_GROUP_STATE_OFFLINE &&
			st.State != pb.GroupState_GROUP_STATE_FAILED {
			if out := report(l, g, st.State, st.CodedDetail.Text(st.Detail)); len(out) > 0 {
				return out
			}
		}
		here = false
	}
	stop := StopMachine{Group: g.Name, Hard: g.HardStop}
	switch mig := g.Migration; {
	case mig.GetCancel():
		return []Action{endMove(g, catalog.WasCancelled.With())}
	case mig != nil && mig.Begun && here:
		return append(report(l, g, pb.GroupState_GROUP_STATE_STOPPING, catalog.MovingToNode.With(nodeNamed(s, mig.To))), stop)
	case mig != nil && mig.Begun:
		return []Action{
			Report{
				What: "move/" + g.Name, Command: &pb.Command{
					Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: g.Name, Id: mig.Id, Epoch: g.Epoch}},
				},
			},
		}
	case !here:
		return actionsWhenOff(s, l, g)
	case g.Desire != pb.Desire_DESIRE_STARTED && r.Ended != "":
		return []Action{stop} // the group has already stopped, and this action acknowledges that
	case g.Desire != pb.Desire_DESIRE_STARTED:
		return append(report(l, g, pb.GroupState_GROUP_STATE_STOPPING, r.CodedDetail.Or(r.Detail)), stop)
	case r.Ended != "":
		return report(l, g, pb.GroupState_GROUP_STATE_FAILED, r.CodedEnded.Or(r.Ended))
	case !r.Led && l.Lease:
		return []Action{StartMachine{Group: g.Name, Epoch: g.Epoch, NodeEpoch: l.KeeperEpoch}}
	case !r.Settled && (g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE || g.Status.Epoch != g.Epoch):
		return report(l, g, pb.GroupState_GROUP_STATE_STARTING, r.CodedDetail.Or(r.Detail))
	}
	if len(r.Resources) > 0 && !slices.ContainsFunc(r.Resources, func(p *pb.ResourceStatus) bool {
		return p.State != string(resources.Offline) && p.State != string(resources.Failed)
	}) {
		return report(l, g, pb.GroupState_GROUP_STATE_PAUSED,
			catalog.NoResourceRuns.With(g.Name))
	}
	out := report(l, g, pb.GroupState_GROUP_STATE_ONLINE, r.CodedDetail.Or(r.Detail))
	if mig := g.Migration; mig != nil && len(out) == 0 {
		out = append(out, moves.move(g)...)
	}
	return out
}

// sameResources reports whether two reports have the same resources in the same states.
func sameResources(a, b []*pb.ResourceStatus) bool {
	return slices.EqualFunc(a, b, func(x, y *pb.ResourceStatus) bool { return messagepb.EqualWithoutCodes(x, y) })
}

// roleAddresses returns the addresses of the groups of resources that a node owns.
func roleAddresses(h *Holdings, node uint64) map[string]bool {
	out := map[string]bool{}
	for _, g := range h.of(node).groups {
		if g.Owner != node {
			continue
		}
		for _, r := range g.Resources {
			if ip := settingFor(r, resources.UseAddress); ip != "" {
				out[ip] = true
			}
		}
	}
	return out
}

// AddressLost returns why an address cannot be on a node, or an empty text: the node is not on
// its network, or the network has lost the node.
func AddressLost(s *pb.State, address string, node uint64) message.Text {
	return addressUnreachable(s, &pb.Group{Address: address}, node)
}

// roleLacks returns why a node cannot run a group of resources, or an empty string: it lacks a network for
// the group's addresses, or a path to its LUN.
func roleLacks(s *pb.State, g *pb.Group, node uint64) message.Text {
	for _, r := range g.Resources {
		if ip := settingFor(r, resources.UseAddress); ip != "" {
			if why := AddressLost(s, ip, node); !why.IsZero() {
				return why
			}
		}
	}
	return unreachedLUN(s, g, node)
}

// SubnetOf returns the network of the cluster that has an address.
func SubnetOf(s *pb.State, address string) string { return subnetOf(s, &pb.Group{Address: address}) }

// resourcesSeen records the states of a group's resources, with events for failures. If a report lists no
// resources, they are off and keep their failure counts.
func (d *Database) resourcesSeen(c *pb.Command, g *pb.Group, old *pb.GroupStatus) {
	if len(g.Resources) == 0 {
		return
	}
	was := map[string]*pb.ResourceStatus{}
	for _, r := range old.GetResources() {
		was[r.Name] = r
	}
	if len(g.Status.Resources) == 0 {
		for _, r := range old.GetResources() {
			next := &pb.ResourceStatus{Name: r.Name, State: string(resources.Offline), Fault: r.Fault, CodedFault: r.CodedFault}
			if old.Epoch == g.Status.Epoch {
				next.FailedMs = r.FailedMs
			}
			g.Status.Resources = append(g.Status.Resources, next)
		}
		return
	}
	last := func(r *pb.ResourceStatus) int64 {
		if n := len(r.GetFailedMs()); n > 0 {
			return r.FailedMs[n-1]
		}
		return 0
	}
	for _, r := range g.Status.Resources {
		before := was[r.Name]
		runs := r.State == string(resources.Online)
		switch at := last(r); {
		case at != 0 && at != last(before) && runs:
			d.event(c, g.Name, catalog.ResourceFailedRestarted.With(r.Name, g.Name, d.nodeName(g.Owner), r.CodedFault.Text(r.Fault)))
		case at != 0 && at != last(before):
			d.event(c, g.Name, catalog.ResourceFailed.With(r.Name, g.Name, d.nodeName(g.Owner), r.CodedFault.Text(r.Fault)))
		case at != 0 && runs && before.State != r.State:
			d.event(c, g.Name, catalog.ResourceRestarted.With(r.Name, g.Name, d.nodeName(g.Owner)))
		}
		if r.Unstopped != "" && r.Unstopped != before.GetUnstopped() {
			d.event(c, g.Name, catalog.ResourceForced.With(r.Name, g.Name, d.nodeName(g.Owner), r.CodedUnstopped.Text(r.Unstopped)))
		}
	}
}

// Roles returns the groups of resources that a node owns. Callers must not modify them.
func (d *Database) Roles(node uint64) []*pb.Group {
	var out []*pb.Group
	for _, g := range d.holdings.of(node).groups {
		if g.Type == TypeRole && g.Owner == node {
			out = append(out, &pb.Group{Name: g.Name, Epoch: g.Epoch, Resources: g.Resources, Status: g.Status})
		}
	}
	return out
}

// RoleSeen returns a group of resources as observed by its owner, or nil if none of its resources runs or has
// just failed.
func RoleSeen(r *resources.Role, now time.Time) *LocalRole {
	st := r.State(now)
	off := !st.Any && st.Failed == "" && (!st.Wants || st.Settled && len(st.Lacks) == 0)
	if off && !st.Forced {
		return nil
	}
	out := &LocalRole{Settled: st.Settled, Led: st.Wants, Off: off}
	switch {
	case st.Failed != "" && !st.Any:
		out.Ended, out.CodedEnded = st.Failed, st.CodedFailed
	case st.Failed != "":
		detail := catalog.BeingStoppedBecause.With(st.CodedFailed.Or(st.Failed))
		out.Detail, out.CodedDetail = detail.String(), detail
	case len(st.Lacks) > 0 && st.Wants:
		detail := catalog.WithoutResources.With(message.ListOf(st.Lacks, ", "))
		out.Detail, out.CodedDetail = detail.String(), detail
	}
	for _, p := range r.Statuses(now) {
		detail := p.CodedDetail.Or(p.Detail)
		fault := p.CodedFault.Or(p.Fault)
		unstopped := p.CodedUnstopped.Or(p.Unstopped)
		rs := &pb.ResourceStatus{
			Name: p.Name, State: string(p.Phase), Detail: detail.String(), CodedDetail: messagepb.Of(detail),
			Fault: fault.String(), CodedFault: messagepb.Of(fault), Unstopped: unstopped.String(), CodedUnstopped: messagepb.Of(unstopped),
		}
		for _, at := range p.Failures {
			rs.FailedMs = append(rs.FailedMs, at.UnixMilli())
		}
		out.Resources = append(out.Resources, rs)
	}
	return out
}
