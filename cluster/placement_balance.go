package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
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
		return 0, catalog.NoSuchBalanceLevel.Err(word)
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
	for word := range strings.SplitSeq(words, ",") {
		from, until, is := strings.Cut(strings.TrimSpace(word), "-")
		a, err := strconv.ParseUint(from, 10, 8)
		b, err2 := strconv.ParseUint(until, 10, 8)
		if !is || err != nil || err2 != nil || a > 23 || b > 23 || a == b {
			return nil, catalog.BalanceHoursInvalid.Err(word)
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
		return refuse(pb.Code_CODE_INVALID, catalog.BalanceSettingMissing.With())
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
			return refuse(pb.Code_CODE_INVALID, catalog.NoSuchBalanceSetting.With(f, message.ListOf(BalanceFields, ", ")))
		}
	}
	if err := checkBalance(next); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	d.s.Cluster.Balance = next
	d.event(c, d.s.Cluster.Name, catalog.BalanceSet.With(BalanceLevelOf(next.Level), message.ListOf(k.Fields, ", ")))
	return ok()
}

func checkBalance(b *pb.BalanceSettings) error {
	after := time.Duration(b.AfterMs) * time.Millisecond
	switch {
	case len(b.Hours) > maxBalanceHours:
		return catalog.TooManyBalanceWindows.Err(maxBalanceHours, len(b.Hours))
	case len(b.Rules) > maxBalanceRules:
		return catalog.TooManyBalanceRules.Err(maxBalanceRules, len(b.Rules))
	case b.AfterMs != 0 && (after < minBalanceAfter || after > maxBalanceAfter):
		return catalog.BalanceDelayRange.Err(minBalanceAfter, maxBalanceAfter, after)
	}
	for _, h := range b.Hours {
		if h.From > 23 || h.Until > 23 || h.From == h.Until {
			return catalog.BalanceHoursRange.Err(h.From, h.Until)
		}
	}
	seen := map[string]bool{}
	for _, r := range b.Rules {
		if err := ruleOf(r).Validate(); err != nil {
			return err
		}
		if seen[r.Name] {
			return catalog.BalanceRuleNamedTwice.Err(r.Name)
		}
		seen[r.Name] = true
	}
	return nil
}

func (d *Database) nodeClassify(c *pb.Command, k *pb.NodeClassify) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case len(k.Classes) > maxClasses:
		return refuse(pb.Code_CODE_INVALID, catalog.TooManyClasses.With(maxClasses, len(k.Classes)))
	}
	for _, class := range k.Classes {
		if err := CheckLabel(d.s, catalog.NounClass.With(), class); err != nil {
			return refuse(pb.Code_CODE_INVALID, message.OfError(err))
		}
	}
	n.Classes = slices.Compact(slices.Sorted(slices.Values(k.Classes)))
	d.event(c, n.Name, catalog.NodeClasses.With(n.Name, classesWords(n.Classes)))
	return ok()
}

func classesWords(classes []string) message.Text {
	switch len(classes) {
	case 0:
		return catalog.NoClass.With()
	case 1:
		return catalog.OneClass.With(classes[0])
	}
	return catalog.SeveralClasses.With(message.ListOf(classes, ", "))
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
		return refuse(pb.Code_CODE_REFUSED, catalog.DisarmedNoBalancing.With())
	case balancedLately(g, c.AtMs):
		return refuse(pb.Code_CODE_REFUSED, catalog.BalancedRecently.With(g.Name, BalancedFor))
	}
	g.BalancedMs = max(c.AtMs, 1)
	return nil
}
