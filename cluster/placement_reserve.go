package cluster

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
	"quorate/resources"
)

// A reserve is spare capacity for node failures: with a reserve of one, the groups of any failed node can
// start on the others. The leader checks each possible failure with the same code that places groups after a
// real one, and reports those for which there is not enough capacity. If the reserve is enforced, Apply
// refuses starts that would use it.
//
// A group that could not start elsewhere for a reason other than capacity, such as its possible owners or a
// rule, is not counted.

const (
	// maxReserve is the highest number of node failures that a reserve can cover.
	maxReserve = 4
	// maxLosses is the highest number of possible losses that are checked. If there are more, only
	// the nodes with the most memory in use are considered.
	maxLosses = 256
	// maxShortages and maxShortNames limit the shortages that are kept.
	maxShortages  = 16
	maxShortNames = 8
	// roomEvery is how often the leader checks the reserve.
	roomEvery = 10 * time.Second
	// maxShare is the highest percentage that can be set.
	maxShare = 10000
)

// PlacementFields are the names of the fields that PlacementSet can set.
var PlacementFields = []string{"memory", "processors", "reserve", "refuse"}

func (d *Database) placementSet(c *pb.Command, k *pb.PlacementSet) *pb.Result {
	want, next := k.Settings, &pb.PlacementSettings{}
	if want == nil || len(k.Fields) == 0 {
		return refuse(pb.Code_CODE_INVALID, catalog.PlacementSettingMissing.With())
	}
	proto.Merge(next, d.s.Cluster.Placement)
	for _, f := range k.Fields {
		switch f {
		case "memory":
			next.MemoryPercent = want.MemoryPercent
		case "processors":
			next.CpuPercent = want.CpuPercent
		case "reserve":
			next.Reserve = want.Reserve
		case "refuse":
			next.Refuse = want.Refuse
		default:
			return refuse(pb.Code_CODE_INVALID, catalog.NoSuchPlacementSetting.With(f, message.ListOf(PlacementFields, ", ")))
		}
	}
	switch {
	case next.MemoryPercent > maxShare || next.CpuPercent > maxShare:
		return refuse(pb.Code_CODE_INVALID, catalog.ShareTooLarge.With(maxShare))
	case next.Reserve > maxReserve:
		return refuse(pb.Code_CODE_INVALID, catalog.ReserveTooLarge.With(maxReserve, next.Reserve))
	case next.Refuse && next.Reserve == 0:
		return refuse(pb.Code_CODE_INVALID, catalog.RefusalNeedsReserve.With())
	}
	d.s.Cluster.Placement = next
	d.event(c, d.s.Cluster.Name, catalog.PlacementSet.With(message.ListOf(k.Fields, ", ")))
	return ok()
}

// roomReport records the node failures for which there is not enough capacity, with an event for each new
// one.
func (d *Database) roomReport(c *pb.Command, k *pb.RoomReport) *pb.Result {
	if len(k.Shortages) > maxShortages {
		return refuse(pb.Code_CODE_INVALID, catalog.TooManyShortages.With(len(k.Shortages)))
	}
	had := map[string]bool{}
	for _, x := range d.s.Cluster.Shortages {
		had[nodeNames(d.s, x.Lost).String()] = true
	}
	for _, x := range k.Shortages {
		if !had[nodeNames(d.s, x.Lost).String()] {
			d.eventAt(c, d.warningUnlessPlanned(anyInMaintenance(d.s)), d.s.Cluster.Name, catalog.RoomShort.With(DescribeShortage(d.s, x)))
		}
	}
	if len(k.Shortages) == 0 && len(had) > 0 {
		d.event(c, d.s.Cluster.Name, catalog.RoomKept.With(reserveWords(d.s)))
	}
	d.s.Cluster.Shortages = k.Shortages
	return ok()
}

func reserveWords(s *pb.State) message.Text {
	if n := s.Cluster.GetPlacement().GetReserve(); n > 1 {
		return catalog.AnyNodes.With(n)
	}
	return catalog.AnyNode.With()
}

// nodeNames returns the names of nodes in one line.
func nodeNames(s *pb.State, ids []uint64) message.Text {
	var out []string
	for _, id := range ids {
		out = append(out, nodeNamed(s, id))
	}
	return message.Plain(strings.Join(out, " and "))
}

// DescribeShortage describes which groups could not start after the node failure of a shortage.
func DescribeShortage(s *pb.State, x *pb.Shortage) message.Text {
	names := catalog.VMName.With(message.ListOf(x.Groups, ", "))
	if more := int(x.Count) - len(x.Groups); more > 0 {
		names = message.Concat(names, catalog.AndMore.With(more))
	}
	if len(x.Lost) == 0 {
		return catalog.NoCapacityAfterLoss.With(names, x.MemoryMib)
	}
	return catalog.NoCapacityIfFailed.With(nodeNames(s, x.Lost), names, x.MemoryMib)
}

// refuseRoom refuses a start that would use the reserve.
func (d *Database) refuseRoom(g *pb.Group) *pb.Result {
	p := d.s.Cluster.GetPlacement()
	if !p.GetRefuse() || p.Reserve == 0 || mutant.On("reserve given away") || g.Desire == pb.Desire_DESIRE_STARTED {
		return nil
	}
	if short := Shortages(d.s, d.holdings, g, 0); len(short) > 0 {
		return refuse(pb.Code_CODE_REFUSED, catalog.StartUsesReserve.With(g.Name, reserveWords(d.s), DescribeShortage(d.s, short[0])))
	}
	return nil
}

// Shortages returns the node failures that the reserve should cover but does not. start is a group to count
// as running, or nil. wallMS, in ms since 1970, decides which group failures are recent; Apply has no clock
// and passes 0. Groups of nodes that are already down need capacity too: if there is none for them, only that
// shortage is returned.
func Shortages(s *pb.State, h *Holdings, start *pb.Group, wallMS int64) []*pb.Shortage {
	n := int(s.Cluster.GetPlacement().GetReserve())
	if n == 0 {
		return nil
	}
	all := candidatesOf(s, h)
	if start != nil {
		for i := range all {
			if all[i].ID == start.Owner {
				all[i].Take(needOf(start))
			}
		}
	}
	rules := rulesOf(s)
	var out []*pb.Shortage
	for _, lost := range append([][]uint64{nil}, losses(all, n)...) {
		l := loss{with: placing{s: s, rules: rules, now: map[string]uint64{}, gone: lost, wallMS: wallMS}, nodes: slices.Clone(all)}
		if x := l.shortage(h, start); x != nil {
			out = append(out, x)
		}
		if len(out) == maxShortages || len(lost) == 0 && out != nil { // there is not even capacity for the nodes that are already down
			break
		}
	}
	return out
}

// losses returns the sets of n nodes that are up, the worst first if not all are checked.
func losses(all []resources.Candidate, n int) [][]uint64 {
	var up []resources.Candidate
	for _, c := range all {
		if c.Up {
			up = append(up, c)
		}
	}
	if len(up) <= n {
		return nil // no node would be left, so capacity is irrelevant
	}
	if choose(len(up), n) > maxLosses {
		slices.SortStableFunc(up, func(a, b resources.Candidate) int { return int(int64(b.CommittedMiB) - int64(a.CommittedMiB)) })
		for n < len(up) && choose(len(up), n) > maxLosses {
			up = up[:len(up)-1]
		}
	}
	var out [][]uint64
	var pick func(from int, have []uint64)
	pick = func(from int, have []uint64) {
		if len(have) == n {
			out = append(out, slices.Sorted(slices.Values(have)))
			return
		}
		for i := from; i < len(up); i++ {
			pick(i+1, append(slices.Clone(have), up[i].ID))
		}
	}
	pick(0, nil)
	return out
}

// choose returns the binomial coefficient of n and k.
func choose(n, k int) int {
	out := 1
	for i := range k {
		out = out * (n - i) / (i + 1)
	}
	return out
}

// loss is a possible loss of nodes that is checked.
type loss struct {
	with  placing
	nodes []resources.Candidate
}

// shortage places the groups of the lost nodes, and of those that are already down. It returns nil
// if there is capacity for all.
func (l *loss) shortage(h *Holdings, start *pb.Group) *pb.Shortage {
	var groups []*pb.Group
	for i := range l.nodes {
		c := &l.nodes[i]
		if !slices.Contains(l.with.gone, c.ID) && l.with.s.Nodes[c.ID].State != pb.NodeState_NODE_STATE_DOWN {
			continue
		}
		c.Up = false
		for _, g := range h.of(c.ID).groups {
			if g.Owner == c.ID && g.Desire == pb.Desire_DESIRE_STARTED && g.Policy.GetPriority() != pb.Priority_PRIORITY_NO_AUTO_START {
				groups = append(groups, g)
			}
		}
		if start != nil && start.Owner == c.ID {
			groups = append(groups, start)
		}
	}
	slices.SortFunc(groups, comparePriority)
	x := &pb.Shortage{Lost: l.with.gone}
	set := make([]resources.Candidate, len(l.nodes))
	for _, g := range groups {
		copy(set, l.nodes)
		i, room := l.with.best(g, set)
		switch {
		case i >= 0:
			l.with.now[g.Name] = l.nodes[i].ID
			l.nodes[i].Take(needOf(g))
		case room:
			x.Count++
			x.MemoryMib += g.MemoryMib
			if len(x.Groups) < maxShortNames {
				x.Groups = append(x.Groups, g.Name)
			}
		}
	}
	if x.Count == 0 {
		return nil
	}
	return x
}

// checkReserve periodically checks whether the reserve is sufficient, and reports changes.
func (c *Controller) checkReserve(in Input) []*pb.Command {
	had := in.State.Cluster.Shortages
	if in.State.Cluster.GetPlacement().GetReserve() == 0 && len(had) == 0 {
		return nil
	}
	if !c.roomNext.IsZero() && in.Now.Before(c.roomNext) {
		return nil
	}
	c.roomNext = in.Now.Add(roomEvery)
	now := Shortages(in.State, in.Holdings, nil, in.WallMS)
	if slices.EqualFunc(had, now, func(a, b *pb.Shortage) bool { return proto.Equal(a, b) }) {
		return nil
	}
	return []*pb.Command{{Kind: &pb.Command_RoomReport{RoomReport: &pb.RoomReport{Shortages: now}}}}
}

// rulesOf returns the rules of each group.
func rulesOf(s *pb.State) map[string][]relation {
	out := map[string][]relation{}
	for _, name := range slices.Sorted(maps.Keys(s.Affinities)) {
		a := s.Affinities[name]
		var groups []*pb.Group
		for _, member := range a.Groups {
			if g := s.Groups[member]; g != nil {
				groups = append(groups, g)
			}
		}
		for i, g := range groups {
			others := slices.Delete(slices.Clone(groups), i, i+1)
			out[g.Name] = append(out[g.Name], relation{rule: a, others: others})
		}
	}
	return out
}

// ShortagesNow returns the current shortages, for operators.
func ShortagesNow(s *pb.State, now time.Time) []*pb.Shortage {
	return Shortages(s, HoldingsOf(s), nil, now.UnixMilli())
}
