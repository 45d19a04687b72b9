package answer

import (
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// The states of nodes and VMs during an outage.
const (
	Silent   = "silent"
	Isolated = "isolated"
	Held     = "held"
)

// silenceText says why the leader waits for a node, and what happens next.
func silenceText(s *pb.State, n *pb.Node, now time.Time) message.Text {
	return catalog.CauseAndOutlook.With(cluster.SilenceReason(n.Silence.Cause), cluster.SilenceOutlook(s, n, now.UnixMilli()))
}

// shutdownLeft returns how long the guests of a node that is down may still take to shut down, or 0.
func shutdownLeft(n *pb.Node, now time.Time) time.Duration {
	f := n.GetFence()
	if f.GetShutdownMs() == 0 || cluster.DoesNotAnswer(f) {
		return 0
	}
	return max(time.UnixMilli(f.SinceMs+f.ShutdownMs).Sub(now).Round(time.Second), 0)
}

// addNodeOutage describes a node for which, or for whose guests, the leader waits.
func addNodeOutage(s *pb.State, n *pb.Node, out *apipb.NodeInfo, now time.Time) {
	if left := shutdownLeft(n, now); left > 0 {
		out.State = "fencing"
		out.Reason, out.CodedReason = messagepb.Split(catalog.GuestsShutDown.With(downReason(n), left))
	}
	if n.Silence == nil {
		return
	}
	out.State = Silent
	if cluster.IsIsolated(n) {
		out.State = Isolated
	}
	out.Reason, out.CodedReason = messagepb.Split(silenceText(s, n, now))
	out.Wait = Wait(s, n)
}

// Wait describes the leader's wait for a node, or returns nil.
func Wait(s *pb.State, n *pb.Node) *apipb.NodeWait {
	if n.Silence == nil {
		return nil
	}
	cause := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(n.Silence.Cause.String(), "SILENCE_CAUSE_")), "_", "-")
	wait := &apipb.NodeWait{Cause: cause, SinceMs: n.Silence.SinceMs}
	if Disarm(s) == nil {
		wait.UntilMs = n.Silence.UntilMs
	}
	return wait
}

// isActive reports whether a group in this state has processes on its owner.
func isActive(state string) bool {
	return slices.Contains([]string{"online", "paused", "starting", "stopping", "saving", Held}, state)
}

// addGroupOutage corrects the state that a group's owner reported before it became silent.
func addGroupOutage(s *pb.State, g *pb.Group, out *apipb.GroupInfo, now time.Time) {
	n, isVM := s.Nodes[g.Owner], g.Type == cluster.TypeVM
	switch {
	case isVM && shutdownLeft(n, now) > 0 && g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE:
		setGroupState(out, "stopping", catalog.GuestShutsDown.With(n.Name))
	case n.GetSilence() == nil || !isActive(out.State):
	case !isVM:
		setGroupState(out, "pending", catalog.StoppedWithoutLease.With(n.Name))
	case !cluster.IsIsolated(n):
		setGroupState(out, Held, catalog.OwnerIsSilent.With(n.Name, silenceText(s, n, now)))
	case out.State != "paused": // the detail of a paused VM identifies its problem
		setGroupState(out, out.State, catalog.OwnerIsIsolated.With(n.Name, silenceText(s, n, now)))
	}
}

func setGroupState(g *apipb.GroupInfo, state string, detail message.Text) {
	g.State = state
	g.Detail, g.CodedDetail = messagepb.Split(detail)
}

// Lapse is what the noded of a running node says while it has no lease from the leader.
type Lapse struct {
	Node, Epoch uint64
	Length      time.Duration
	// Holding is true while the VMs are frozen. HeldVMs are those that have been, and UnleasedVolumes those that give no lease.
	Holding                  bool
	HeldVMs, UnleasedVolumes []string
}

// text says why a node is held or isolated, and what happens next, as far as the node itself can know.
func (l *Lapse) text() message.Text {
	length := l.Length.Round(time.Second)
	switch {
	case !l.Holding:
		return catalog.LapseRuns.With(length)
	case len(l.UnleasedVolumes) > 0:
		return catalog.LapseHolds.With(length, catalog.VolumesUnleased.With(message.ListOf(l.UnleasedVolumes, ", ")))
	}
	return catalog.LapseHolds.With(length, catalog.NoStorageLease.With())
}

// AddOwnOutage overlays a stale status with the lapse of the answering node, or does nothing for nil.
// After a restart of clusterd the replica may lack that node and its VMs, so these are added.
func AddOwnOutage(res *apipb.StatusResponse, lapse *Lapse) {
	if lapse == nil {
		return
	}
	i := slices.IndexFunc(res.Nodes, func(n *apipb.NodeInfo) bool { return n.Name == res.AnsweredBy })
	if i < 0 {
		i = len(res.Nodes)
		res.Nodes = append(res.Nodes, &apipb.NodeInfo{Id: lapse.Node, Name: res.AnsweredBy, Epoch: lapse.Epoch})
	}
	self := res.Nodes[i]
	self.State, self.Wait, self.DownSinceMs = Isolated, nil, 0
	self.Reason, self.CodedReason = messagepb.Split(lapse.text())
	if lapse.Holding {
		self.State = Held
		for _, name := range lapse.HeldVMs {
			if !slices.ContainsFunc(res.Groups, func(g *apipb.GroupInfo) bool { return g.Name == name }) {
				res.Groups = append(res.Groups, &apipb.GroupInfo{Name: name, Type: cluster.TypeVM, Owner: self.Name, Desired: "started"})
			}
		}
	}
	for _, g := range res.Groups {
		AddOwnOutageToGroup(g, self.Name, lapse)
	}
}

// AddOwnOutageToGroup is AddOwnOutage for one group. node is the name of the answering node.
func AddOwnOutageToGroup(g *apipb.GroupInfo, node string, lapse *Lapse) {
	if lapse == nil || g.GetOwner() != node {
		return
	}
	isFrozen := lapse.Holding && slices.Contains(lapse.HeldVMs, g.Name)
	switch {
	case !isActive(g.State) && !isFrozen:
	case g.Type != cluster.TypeVM:
		setGroupState(g, "pending", catalog.StoppedWithoutLease.With(node))
	case lapse.Holding:
		setGroupState(g, Held, catalog.OwnerHolds.With(node, lapse.text()))
	case g.State == "online" || g.State == Held: // the leader may have presumed a hold
		setGroupState(g, "online", catalog.OwnerIsIsolated.With(node, lapse.text()))
	}
}

// outageProblem returns the problem of a node that is affected by an outage, or an empty text.
func outageProblem(n *apipb.NodeInfo) message.Text {
	text := n.CodedReason.Text(n.Reason)
	why := reason(text)
	switch {
	case n.State == Held:
		return catalog.NodeHoldsVMs.With(n.Name, why)
	case n.State == Isolated && n.Wait == nil: // it is the node's own view, in which nothing can be fenced
		return catalog.NodeIsCutOff.With(n.Name, why)
	case n.State == Isolated:
		return catalog.NodeIsIsolated.With(n.Name, why)
	case n.State == Silent && n.Wait != nil:
		return catalog.NodeIsAwaited.With(n.Name, why)
	case catalog.GuestsShutDown.Is(text):
		return catalog.NodeShutsGuestsDown.With(n.Name, why)
	}
	return message.Text{}
}

// heldVMsProblem reports all held VMs together, because a node may hold hundreds.
func heldVMsProblem(groups []*apipb.GroupInfo, add problemAdder) {
	var held []string
	for _, g := range groups {
		if g.State == Held {
			held = append(held, g.Name)
		}
	}
	if len(held) > 0 {
		add(onlyOne(held), catalog.VMIsHeld.With(someVMs(held, maxNamedVMs)))
	}
}

// OutagePlan converts the forecast for an outage of networks.
func OutagePlan(s *pb.State, plan cluster.OutagePlan) *apipb.PlanResponse {
	res := &apipb.PlanResponse{Notes: message.Strings(plan.Notes), CodedNotes: messagepb.AllOf(plan.Notes)}
	if plan.QuorumLost {
		res.Quorum, res.CodedQuorum = messagepb.Split(catalog.PlanQuorumLost.With())
	}
	for _, e := range plan.Effects {
		item := &apipb.PlanItem{
			Name: e.Group, Kind: PlanKind(s.Groups[e.Group]), From: cluster.NodeName(s, e.From), To: cluster.NodeName(s, e.To),
			Outcome: string(e.Outcome),
		}
		item.Why, item.CodedWhy = messagepb.Split(e.Why)
		res.Items = append(res.Items, item)
	}
	return res
}

// PlanKind returns PlanItem.Kind for a group.
func PlanKind(g *pb.Group) string {
	switch g.GetType() {
	case cluster.TypeCluster:
		return "address"
	case cluster.TypeRole:
		return "group"
	}
	return "machine"
}
