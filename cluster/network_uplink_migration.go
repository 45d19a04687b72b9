package cluster

import (
	"cmp"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// The leader migrates VMs away from a node that has lost the uplinks of one of their networks. The target must have all
// networks of the VM, so each migration is an improvement and none is undone. A VM is never stopped for this.

const (
	// UplinkPatience is how long the owner must have lacked a network, and the target must have had it, before a VM
	// migrates. The second condition keeps VMs in place while the ports of a restarted switch return one by one.
	UplinkPatience = 30 * time.Second
	// uplinkCheckInterval limits how often the leader places the VMs that are cut off.
	uplinkCheckInterval = time.Second
	// maxUplinkRetryDelay limits the delay after a failed migration, which grows by UplinkPatience with each failure.
	maxUplinkRetryDelay = 10 * time.Minute
)

// CutOffVM is a running VM whose owner has lost the uplinks of one of its networks.
type CutOffVM struct {
	Name string
	// Why describes the fault, and what the cluster does about it.
	Why message.Text
}

// CutOffVMs returns the VMs that cannot reach one of their networks.
func CutOffVMs(s *pb.State, now time.Time) (out []CutOffVM) {
	if !anyBridgeCutOff(s) {
		return nil
	}
	h := HoldingsOf(s)
	p := newUplinkPlanner(s, h, now.UnixMilli(), func(*pb.Node, string) bool { return true })
	for _, n := range SortedNodes(s) {
		for _, g := range cutOffGroups(s, h, n) {
			out = append(out, CutOffVM{Name: g.Name, Why: catalog.TwoClauses.With(UplinksLacking(s, g, n), p.uplinkOutlook(g))})
		}
	}
	return out
}

// cutOffGroups returns the running VMs of a node that has lost one of their networks, by priority.
func cutOffGroups(s *pb.State, h *Holdings, n *pb.Node) []*pb.Group {
	if n.State != pb.NodeState_NODE_STATE_UP || len(cutOffBridges(n)) == 0 {
		return nil
	}
	return slices.DeleteFunc(ownGroups(h, n.Id), func(g *pb.Group) bool {
		state := g.Status.GetState()
		runs := state == pb.GroupState_GROUP_STATE_ONLINE || state == pb.GroupState_GROUP_STATE_PAUSED
		return !runs || g.Desire != pb.Desire_DESIRE_STARTED || UplinksLacking(s, g, n).IsZero()
	})
}

// newUplinkPlanner returns a planner that only accepts targets on which a VM regains its networks. isSteady reports
// whether a node has had a network for long enough.
func newUplinkPlanner(s *pb.State, h *Holdings, wallMS int64, isSteady func(n *pb.Node, network string) bool) *planner {
	p := newPlanner(s, h, wallMS)
	p.with.rules, p.mayStay = rulesOf(s), true
	p.checkUplinks = func(g *pb.Group, to *pb.Node, _ string) message.Text {
		if fault := UplinksLacking(s, g, to); !fault.IsZero() {
			return fault
		}
		for _, network := range g.Cards.GetNetworks() {
			isHostOnlyAtOwner := bridgeOfNetwork(s, s.Nodes[g.Owner], network).GetUplinkState() == pb.UplinkState_UPLINK_STATE_UNSPECIFIED
			works := hasWorkingUplink(bridgeOfNetwork(s, to, network)) && !to.Unmonitored && isSteady(to, network)
			if !isHostOnlyAtOwner && !works {
				return catalog.NoWorkingUplinkKnown.With(network)
			}
		}
		return message.Text{}
	}
	return p
}

// uplinkTarget reserves a node for a VM that is cut off, or returns why the VM stays.
func (p *planner) uplinkTarget(g *pb.Group) (to uint64, why message.Text) {
	if disarmed(p.s) != nil {
		return 0, catalog.BecauseDisarmed.With()
	}
	if hasAttachment(p.s, g) {
		return 0, catalog.WouldLoseAttachedDisks.With()
	}
	if rule, _ := p.with.apartFromRule(g); rule != "" { // followRules moves it
		return 0, catalog.RuleKeepsTogether.With(rule)
	}
	if err := CheckOperation(p.s, g.Name, opMigration); err != nil {
		return 0, message.OfError(err)
	}
	l := p.leave(g)
	if l.How != LeaveLive {
		return 0, l.CodedWhy.Or(l.Why)
	}
	return l.To, message.Text{}
}

// uplinkOutlook says what happens next to a VM that is cut off.
func (p *planner) uplinkOutlook(g *pb.Group) message.Text {
	if g.Migration != nil {
		return catalog.BeingMoved.With()
	}
	if to, why := p.uplinkTarget(g); to == 0 {
		return catalog.StaysWithoutNetwork.With(why)
	}
	if failed := p.s.Nodes[g.Owner].UplinkSetbacks[g.Name]; failed != nil {
		return catalog.UplinkMigrationFailed.With(nodeNamed(p.s, failed.To), failed.CodedWhy.Text(failed.Why))
	}
	return catalog.MigratesForNetwork.With(UplinkPatience)
}

// uplinkMemory is the leader's in-memory state for lost uplinks. A new leader waits for UplinkPatience again.
type uplinkMemory struct {
	next time.Time
	// since has the time at which the leader first saw each bridge in its current state.
	since    map[bridgeState]time.Time
	setbacks map[string]setbackSeen // by VM
}

type bridgeState struct {
	node, epoch uint64
	bridge      string
	isCutOff    bool
}

func stateOfBridge(n *pb.Node, b *pb.Bridge) bridgeState {
	return bridgeState{node: n.Id, epoch: n.Epoch, bridge: b.GetName(), isCutOff: isCutOff(b)}
}

// observe skips nodes whose clusterd is silent: their reports may be stale, and they cannot migrate a VM.
func (m *uplinkMemory) observe(in Input) {
	previous := m.since
	m.since = map[bridgeState]time.Time{}
	for _, n := range in.State.Nodes {
		if n.State != pb.NodeState_NODE_STATE_UP || n.Unmonitored {
			continue
		}
		for _, b := range n.Facts.GetBridges().GetBridges() {
			state := stateOfBridge(n, b)
			m.since[state] = cmp.Or(previous[state], in.Now)
		}
	}
}

// hasLasted reports whether a node's bridge for a network has been in its current state for UplinkPatience.
func (m *uplinkMemory) hasLasted(in Input, n *pb.Node, network string) bool {
	since, known := m.since[stateOfBridge(n, bridgeOfNetwork(in.State, n, network))]
	return known && in.Now.Sub(since) >= UplinkPatience
}

// awaitsRetry reports whether a VM's last migration has failed too recently.
func (m *uplinkMemory) awaitsRetry(in Input, n *pb.Node, name string) bool {
	failed := n.UplinkSetbacks[name]
	if failed == nil {
		delete(m.setbacks, name)
		return false
	}
	if m.setbacks[name].times != failed.Times {
		m.setbacks[name] = setbackSeen{times: failed.Times, since: in.Now}
	}
	return in.Now.Sub(m.setbacks[name].since) < min(time.Duration(failed.Times)*UplinkPatience, maxUplinkRetryDelay)
}

// leaveLostUplinks migrates VMs that are cut off to nodes that have their networks. decided are the commands of this step so far.
func (c *Controller) leaveLostUplinks(in Input, decided []*pb.Command) (out []*pb.Command) {
	m := &c.uplinks
	if !anyBridgeCutOff(in.State) {
		*m = uplinkMemory{}
		return nil
	}
	if in.Now.Before(m.next) {
		return nil
	}
	if m.next.IsZero() || in.Now.Sub(m.next) >= UplinkPatience { // nothing was observed while the cluster was disarmed
		*m = uplinkMemory{setbacks: map[string]setbackSeen{}}
	}
	m.next = in.Now.Add(uplinkCheckInterval)
	m.observe(in)
	p := newUplinkPlanner(in.State, in.Holdings, in.WallMS, func(n *pb.Node, network string) bool { return m.hasLasted(in, n, network) })
	for _, n := range SortedNodes(in.State) {
		if !draining(n) { // a drain prefers the same targets
			out = append(out, m.migrationsFrom(in, p, n, decided)...)
		}
	}
	return out
}

// migrationsFrom starts no more migrations than may run at once, so that none is left in the queue when the uplink returns.
func (m *uplinkMemory) migrationsFrom(in Input, p *planner, n *pb.Node, decided []*pb.Command) (out []*pb.Command) {
	groups := cutOffGroups(in.State, in.Holdings, n)
	free := MovesOut(in.State)
	for _, g := range groups {
		if g.Migration != nil {
			free--
		}
	}
	for _, g := range groups {
		lost := slices.IndexFunc(g.Cards.Networks, func(network string) bool {
			return isCutOff(bridgeOfNetwork(in.State, n, network)) && m.hasLasted(in, n, network)
		})
		migratesGroup := func(c *pb.Command) bool { return c.GetMigrationStart().GetGroup() == g.Name }
		isMoving := g.Migration != nil || slices.ContainsFunc(decided, migratesGroup)
		if m.awaitsRetry(in, n, g.Name) || lost < 0 || isMoving || len(out) >= free {
			continue
		}
		if to, _ := p.uplinkTarget(g); to != 0 {
			start := &pb.MigrationStart{Group: g.Name, To: to, LostNetwork: g.Cards.Networks[lost]}
			out = append(out, &pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: start}})
		}
	}
	return out
}
