package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
	"quorate/resources"
)

// Settings of load balancing, and the rules that Apply checks for it.

const (
	// BalancedFor is how long a VM stays on its node after a load-balancing migration.
	BalancedFor = time.Hour
	// minBalanceAfter and maxBalanceAfter limit how long a load difference must last before a
	// VM moves.
	minBalanceAfter = 10 * time.Second
	maxBalanceAfter = 24 * time.Hour
	maxBalanceHours = 8
	maxBalanceRules = 256
	maxClasses      = 16
)

// BalanceFields are the names of the fields that BalanceSet can set.
var BalanceFields = []string{"level", "hours", "after", "rules"}

// balanceLevels are the names of the load-balancing levels.
var balanceLevels = map[string]pb.BalanceLevel{
	"off": pb.BalanceLevel_BALANCE_LEVEL_OFF, "rules": pb.BalanceLevel_BALANCE_LEVEL_RULES, "low": pb.BalanceLevel_BALANCE_LEVEL_LOW,
	"medium": pb.BalanceLevel_BALANCE_LEVEL_MEDIUM, "high": pb.BalanceLevel_BALANCE_LEVEL_HIGH,
}

// ParseBalanceLevel parses the name of a load-balancing level.
func ParseBalanceLevel(word string) (pb.BalanceLevel, error) {
	l, known := balanceLevels[word]
	if !known {
		return 0, fmt.Errorf("%q is not a load-balancing level: choose off, rules, low, medium or high", word)
	}
	return l, nil
}

// BalanceLevelOf returns the name of a load-balancing level.
func BalanceLevelOf(l pb.BalanceLevel) string {
	for word, is := range balanceLevels {
		if is == l {
			return word
		}
	}
	return "unknown"
}

// ParseBalanceHours parses hours of the day, such as "22-6,12-13" or "any".
func ParseBalanceHours(words string) ([]*pb.BalanceHours, error) {
	if words == "any" {
		return nil, nil
	}
	var out []*pb.BalanceHours
	for _, word := range strings.Split(words, ",") {
		from, until, is := strings.Cut(strings.TrimSpace(word), "-")
		a, err := strconv.ParseUint(from, 10, 8)
		b, err2 := strconv.ParseUint(until, 10, 8)
		if !is || err != nil || err2 != nil || a > 23 || b > 23 || a == b {
			return nil, fmt.Errorf("%q is not a time of the day: write any, or the hours between which VMs may move (UTC), as in 22-6,12-13", word)
		}
		out = append(out, &pb.BalanceHours{From: uint32(a), Until: uint32(b)})
	}
	return out, nil
}

// BalanceHoursOf formats hours in the syntax of ParseBalanceHours.
func BalanceHoursOf(all []*pb.BalanceHours) string {
	var out []string
	for _, h := range all {
		out = append(out, fmt.Sprintf("%d-%d", h.From, h.Until))
	}
	if len(out) == 0 {
		return "any"
	}
	return strings.Join(out, ",")
}

// BalanceOpen reports whether automatic load balancing is allowed at a time.
func BalanceOpen(set *pb.BalanceSettings, at time.Time) bool {
	hour := uint32(at.UTC().Hour())
	return len(set.GetHours()) == 0 || slices.ContainsFunc(set.Hours, func(h *pb.BalanceHours) bool { return within24(hour, h.From, h.Until) })
}

// eagerness returns the parameters of a load-balancing level. moves is false for the levels off and rules.
func eagerness(set *pb.BalanceSettings) (by resources.Eagerness, moves bool) {
	switch set.GetLevel() {
	case pb.BalanceLevel_BALANCE_LEVEL_LOW:
		by = resources.Low
	case pb.BalanceLevel_BALANCE_LEVEL_MEDIUM:
		by = resources.Medium
	case pb.BalanceLevel_BALANCE_LEVEL_HIGH:
		by = resources.High
	default:
		return by, false
	}
	if set.AfterMs > 0 {
		by.After = time.Duration(set.AfterMs) * time.Millisecond
	}
	return by, true
}

// BalanceAfter returns how long a load difference must last before a VM moves.
func BalanceAfter(set *pb.BalanceSettings) time.Duration {
	by, _ := eagerness(set)
	return by.After
}

var measures = map[pb.BalanceMeasure]resources.Measure{
	pb.BalanceMeasure_BALANCE_MEASURE_PROCESSOR: resources.Processor, pb.BalanceMeasure_BALANCE_MEASURE_MEMORY: resources.Memory,
	pb.BalanceMeasure_BALANCE_MEASURE_PRESSURE: resources.Pressure,
}

// ParseBalanceRules parses load-balancing rules, one per line (resources.ParseRules).
func ParseBalanceRules(text string) ([]*pb.BalanceRule, error) {
	rules, err := resources.ParseRules(text)
	var out []*pb.BalanceRule
	for _, r := range rules {
		k := &pb.BalanceRule{Name: r.Name, Machines: r.Machines, Under: r.Under, Percent: r.Percent, ForMs: r.For.Milliseconds(), Class: r.Class}
		for m, word := range measures {
			if word == r.Measure {
				k.Measure = m
			}
		}
		out = append(out, k)
	}
	return out, err
}

func ruleOf(r *pb.BalanceRule) resources.Rule {
	return resources.Rule{
		Name: r.Name, Machines: r.Machines, Measure: measures[r.Measure], Under: r.Under, Percent: r.Percent,
		For: time.Duration(r.ForMs) * time.Millisecond, Class: r.Class,
	}
}

// BalanceRuleOf formats a load-balancing rule in the syntax of ParseBalanceRules.
func BalanceRuleOf(r *pb.BalanceRule) string { return ruleOf(r).String() }

func (d *Database) balanceSet(c *pb.Command, k *pb.BalanceSet) *pb.Result {
	want, next := k.Settings, &pb.BalanceSettings{}
	if want == nil || len(k.Fields) == 0 {
		return refuse(pb.Code_CODE_INVALID, "no load-balancing setting was given")
	}
	proto.Merge(next, d.s.Cluster.Balance)
	for _, f := range k.Fields {
		switch f {
		case "level":
			next.Level = want.Level
		case "hours":
			next.Hours = want.Hours
		case "after":
			next.AfterMs = want.AfterMs
		case "rules":
			next.Rules = want.Rules
		default:
			return refuse(pb.Code_CODE_INVALID, "load balancing has no setting %q: it has %s", f, strings.Join(BalanceFields, ", "))
		}
	}
	if err := checkBalance(next); err != nil {
		return refuse(pb.Code_CODE_INVALID, "%v", err)
	}
	d.s.Cluster.Balance = next
	d.event(c, Info, "balance-set", d.s.Cluster.Name, "the load-balancing settings were changed, the level is %s: %s",
		BalanceLevelOf(next.Level), strings.Join(k.Fields, ", "))
	return ok()
}

func checkBalance(b *pb.BalanceSettings) error {
	after := time.Duration(b.AfterMs) * time.Millisecond
	switch {
	case len(b.Hours) > maxBalanceHours:
		return fmt.Errorf("at most %d time windows can be given, not %d", maxBalanceHours, len(b.Hours))
	case len(b.Rules) > maxBalanceRules:
		return fmt.Errorf("there can be %d rules at most, not %d", maxBalanceRules, len(b.Rules))
	case b.AfterMs != 0 && (after < minBalanceAfter || after > maxBalanceAfter):
		return fmt.Errorf("a load difference must last between %v and %v before a VM moves, not %v", minBalanceAfter, maxBalanceAfter, after)
	}
	for _, h := range b.Hours {
		if h.From > 23 || h.Until > 23 || h.From == h.Until {
			return fmt.Errorf("the hours from %d to %d are not a time of the day", h.From, h.Until)
		}
	}
	seen := map[string]bool{}
	for _, r := range b.Rules {
		if err := ruleOf(r).Validate(); err != nil {
			return err
		}
		if seen[r.Name] {
			return fmt.Errorf("two rules are named %q", r.Name)
		}
		seen[r.Name] = true
	}
	return nil
}

func (d *Database) nodeClassify(c *pb.Command, k *pb.NodeClassify) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, "there is no node %d", k.Node)
	case len(k.Classes) > maxClasses:
		return refuse(pb.Code_CODE_INVALID, "a node can have at most %d classes, not %d", maxClasses, len(k.Classes))
	}
	for _, class := range k.Classes {
		if err := CheckLabel(d.s, "class", class); err != nil {
			return refuse(pb.Code_CODE_INVALID, "%v", err)
		}
	}
	n.Classes = slices.Compact(slices.Sorted(slices.Values(k.Classes)))
	d.event(c, Info, "node-classes", n.Name, "node %s has %s", n.Name, classesWords(n.Classes))
	return ok()
}

func classesWords(classes []string) string {
	switch len(classes) {
	case 0:
		return "no class"
	case 1:
		return "the class " + classes[0]
	}
	return "the classes " + strings.Join(classes, ", ")
}

// balancedLately reports whether a VM was moved to balance the load within the last
// BalancedFor.
func balancedLately(g *pb.Group, nowMs int64) bool {
	return !mutant.On("balanced again at once") && g.BalancedMs != 0 &&
		max(nowMs-g.BalancedMs, g.BalancedMs-nowMs) < BalancedFor.Milliseconds()
}

// refuseBalance refuses a load-balancing migration that is not allowed now, and records an allowed one. It
// accepts all other migrations.
func (d *Database) refuseBalance(c *pb.Command, g *pb.Group, k *pb.MigrationStart) *pb.Result {
	switch {
	case k.Balance == "":
		return nil
	case c.Term != 0 && disarmed(d.s) != nil:
		return refuse(pb.Code_CODE_REFUSED, "the cluster is disarmed: no VM is moved automatically")
	case balancedLately(g, c.AtMs):
		return refuse(pb.Code_CODE_REFUSED, "%s was moved to balance the load within the last %v, and is not moved again yet",
			g.Name, BalancedFor)
	}
	g.BalancedMs = max(c.AtMs, 1)
	return nil
}
