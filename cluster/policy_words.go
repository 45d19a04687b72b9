package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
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
		return 0, fmt.Errorf("%q is not a priority: choose high, medium, low or no-auto-start", word)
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
		return fmt.Errorf("%q is not a failback setting: write never, at-once, or the hours of the day between which groups may go back (UTC), "+
			"as in 22-6", word)
	}
	p.Failback, p.FailbackFrom, p.FailbackUntil = pb.Failback_FAILBACK_WINDOW, uint32(a), uint32(b)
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

// Broken returns how a rule is violated now, or an empty string. A rule that is not strict may be
// violated at any time, if there is no other capacity.
func Broken(s *pb.State, a *pb.Affinity) string {
	at := map[uint64][]string{}
	for _, name := range a.Groups {
		if g := s.Groups[name]; g != nil && !isStopped(g) && s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP {
			at[g.Owner] = append(at[g.Owner], name)
		}
	}
	ids := slices.Sorted(maps.Keys(at))
	if a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER {
		if len(ids) < 2 {
			return ""
		}
		var where []string
		for _, id := range ids {
			where = append(where, fmt.Sprintf("%s on %s", strings.Join(at[id], ", "), nodeNamed(s, id)))
		}
		return strings.Join(where, ", ")
	}
	for _, id := range ids {
		if len(at[id]) > 1 {
			return fmt.Sprintf("%s on %s", strings.Join(at[id], ", "), nodeNamed(s, id))
		}
	}
	return ""
}

// Notes describes the constraints, other than placement, that affect where a group runs.
func Notes(s *pb.State, g *pb.Group, now time.Time) []string {
	var out []string
	note := func(format string, a ...any) { out = append(out, fmt.Sprintf(format, a...)) }
	if why := StartHeld(s, g); why != "" && g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE {
		note("it cannot start on %s now: %s", nodeNamed(s, g.Owner), why)
	}
	if g.Type == TypeCluster {
		return out
	}
	times, period, limited := FailoverLimit(s, g)
	switch used := Failovers(s, g, now.UnixMilli()); {
	case limited && used >= times:
		note("it has failed over %s within %v, which is the limit: if it fails again, it stays where it is", resources.Often(used), period)
	case limited && used > 0:
		note("it has failed over %s within %v, and the limit is %d", resources.Often(used), period, times)
	}
	if failsBack(g) {
		when := "when that node has been up for a minute and has capacity"
		if !FailbackOpen(g.Policy, now) {
			when = fmt.Sprintf("between %d and %d o'clock UTC", g.Policy.FailbackFrom, g.Policy.FailbackUntil)
		}
		var names []string
		for _, id := range failbackTargets(g) {
			names = append(names, nodeNamed(s, id))
		}
		if len(names) > 0 {
			note("it has failed over, and will go back to %s %s", strings.Join(names, " or "), when)
		}
	}
	if rule, seat := (placing{s: s}).apartFromRule(g); rule != "" && runsIdle(s, g) {
		note("it will follow other VMs to %s, by rule %s", nodeNamed(s, seat), rule)
	}
	for _, r := range relationsOf(s, g.Name) {
		note("rule %s: %s", r.rule.Name, DescribeAffinity(r.rule))
	}
	return append(out, processorNotes(s, g)...)
}
