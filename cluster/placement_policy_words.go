package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// priorities are the names of the group priorities.
var priorities = map[string]pb.Priority{
	"high": pb.Priority_PRIORITY_HIGH, "medium": pb.Priority_PRIORITY_MEDIUM, "low": pb.Priority_PRIORITY_LOW,
	"no-auto-start": pb.Priority_PRIORITY_NO_AUTO_START,
}

// ParsePriority parses the name of a priority.
func ParsePriority(word string) (pb.Priority, error) {
	p, known := priorities[word]
	if !known {
		return 0, catalog.NoSuchPriority.Err(word)
	}
	return p, nil
}

// PriorityOf returns the name of a priority.
func PriorityOf(p pb.Priority) string {
	for word, is := range priorities {
		if is == p {
			return word
		}
	}
	return "unknown"
}

// ParseFailback parses "never", "at-once", or hours of the day such as "22-6" into a policy.
func ParseFailback(word string, p *pb.GroupPolicy) error {
	switch word {
	case "never":
		p.Failback = pb.Failback_FAILBACK_NEVER
		return nil
	case "at-once":
		p.Failback = pb.Failback_FAILBACK_AT_ONCE
		return nil
	}
	from, until, is := strings.Cut(word, "-")
	a, err := strconv.ParseUint(from, 10, 8)
	b, err2 := strconv.ParseUint(until, 10, 8)
	if !is || err != nil || err2 != nil || a > 23 || b > 23 || a == b {
		return catalog.FailbackInvalid.Err(word)
	}
	p.Failback = pb.Failback_FAILBACK_WINDOW
	p.FailbackFrom = uint32(a)
	p.FailbackUntil = uint32(b)
	return nil
}

// FailbackOf formats a failback setting in the syntax of ParseFailback.
func FailbackOf(p *pb.GroupPolicy) string {
	switch p.GetFailback() {
	case pb.Failback_FAILBACK_AT_ONCE:
		return "at-once"
	case pb.Failback_FAILBACK_WINDOW:
		return fmt.Sprintf("%d-%d", p.FailbackFrom, p.FailbackUntil)
	}
	return "never"
}

// NodeNamed returns the name of a node, or "node" and its number if it is no longer in the cluster.
func NodeNamed(s *pb.State, id uint64) string { return nodeNamed(s, id) }

// RulesOf returns the names of the rules of a group, sorted.
func RulesOf(s *pb.State, group string) []string {
	var out []string
	for _, r := range relationsOf(s, group) {
		out = append(out, r.rule.Name)
	}
	return out
}

// Broken returns how a rule is violated now, or an empty text. A rule that is not strict may be
// violated at any time, if there is no other capacity.
func Broken(s *pb.State, a *pb.Affinity) message.Text {
	at := map[uint64][]string{}
	for _, name := range a.Groups {
		if g := s.Groups[name]; g != nil && !isStopped(g) && s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP {
			at[g.Owner] = append(at[g.Owner], name)
		}
	}
	ids := slices.Sorted(maps.Keys(at))
	if a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER {
		if len(ids) < 2 {
			return message.Text{}
		}
		var where []message.Text
		for _, id := range ids {
			where = append(where, catalog.VMsOnNode.With(message.ListOf(at[id], ", "), nodeNamed(s, id)))
		}
		return message.Join(where, ", ")
	}
	for _, id := range ids {
		if len(at[id]) > 1 {
			return catalog.VMsOnNode.With(message.ListOf(at[id], ", "), nodeNamed(s, id))
		}
	}
	return message.Text{}
}

// Notes describes the constraints, other than placement, that affect where a group runs.
func Notes(s *pb.State, g *pb.Group, now time.Time) []message.Text {
	var out []message.Text
	if why := StartHeld(s, g); !why.IsZero() && g.Desire == pb.Desire_DESIRE_STARTED &&
		g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE {
		out = append(out, catalog.CannotStartOnNodeNow.With(nodeNamed(s, g.Owner), why))
	}
	if g.Type == TypeCluster {
		return out
	}
	times, period, limited := FailoverLimit(s, g)
	switch used := Failovers(s, g, now.UnixMilli()); {
	case limited && used >= times:
		out = append(out, catalog.FailoverLimitReached.With(resources.Often(used), period))
	case limited && used > 0:
		out = append(out, catalog.FailoversCounted.With(resources.Often(used), period, times))
	}
	if failsBack(g) {
		when := catalog.FailbackWhenReady.With()
		if !FailbackOpen(g.Policy, now) {
			when = catalog.FailbackWindow.With(g.Policy.FailbackFrom, g.Policy.FailbackUntil)
		}
		var names []string
		for _, id := range failbackTargets(g) {
			names = append(names, nodeNamed(s, id))
		}
		if len(names) > 0 {
			out = append(out, catalog.WillFailBack.With(message.ListOf(names, " or "), when))
		}
	}
	if rule, seat := (placing{s: s}).apartFromRule(g); rule != "" && runsIdle(s, g) {
		out = append(out, catalog.WillFollowOthers.With(nodeNamed(s, seat), rule))
	}
	for _, r := range relationsOf(s, g.Name) {
		out = append(out, catalog.RuleSays.With(r.rule.Name, DescribeAffinity(r.rule)))
	}
	return append(out, processorNotes(s, g)...)
}
