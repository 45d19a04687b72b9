package resources

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
)

// Measure is a measurement that a rule uses.
type Measure string

// The measures, all in percent.
const (
	// Processor is the utilization of a VM's own vCPUs.
	Processor Measure = "processor"
	// Memory is the share of a VM's configured memory that is resident on its node.
	Memory Measure = "memory"
	// Pressure is the share of time in which tasks on a VM's node waited for CPUs or memory.
	Pressure Measure = "pressure"
)

// Rule is a load-balancing rule: when a VM's measurement is above or below a limit for some time, the VM
// migrates to a node of a class.
type Rule struct {
	Name     string
	Machines string // a name, or a pattern such as sql*
	Measure  Measure
	Under    bool // the rule triggers below the limit instead of above it
	Percent  uint32
	For      time.Duration
	Class    string
}

// maxRulePercent limits the percentage in a rule, and maxRuleTime its time.
const (
	maxRulePercent = 100
	maxRuleTime    = 24 * time.Hour
)

// ParseRules reads rules, one per line. It ignores empty lines and those that begin with #.
func ParseRules(text string) ([]Rule, error) {
	var out []Rule
	seen := map[string]bool{}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		r, err := parseRule(line)
		if err == nil && seen[r.Name] {
			err = catalog.BalanceRuleExists.Err(r.Name)
		}
		if err != nil {
			return nil, catalog.InLine.Err(i+1, err)
		}
		seen[r.Name] = true
		out = append(out, r)
	}
	return out, nil
}

// ruleParts matches a rule whose words are separated by single spaces. A VM's name with spaces is in quotation marks.
var ruleParts = regexp.MustCompile(
	`(?i)^([^:]*): ?when (".+"|'.+'|“.+”|\S+) (\S+) (\S+) ([0-9]\S* ?%?|\S+) for (.+) move to (\S+)$`)

var quotedName = regexp.MustCompile(`^["'“](.+)["'”]$`)

func parseRule(line string) (r Rule, err error) {
	w := ruleParts.FindStringSubmatch(strings.Join(strings.Fields(line), " "))
	if w == nil {
		return r, catalog.BalanceRuleSyntax.Err(line)
	}
	side := strings.ToLower(w[4])
	r = Rule{Name: strings.TrimSpace(w[1]), Machines: w[2], Measure: Measure(strings.ToLower(w[3])), Under: side == "under", Class: w[7]}
	if name := quotedName.FindStringSubmatch(r.Machines); name != nil {
		r.Machines = name[1]
	}
	if side != "over" && side != "under" {
		return r, catalog.BalanceRuleDirection.Err(w[4])
	}
	if r.Percent, err = quantity.Percent(w[5]); err != nil {
		return r, err
	}
	if r.For, err = quantity.Time(w[6]); err != nil {
		return r, err
	}
	return r, r.Validate()
}

// Validate checks a rule.
func (r Rule) Validate() error {
	_, pattern := path.Match(r.Machines, "")
	switch {
	case r.Name == "" || strings.ContainsAny(r.Name, " \t\n:"):
		return catalog.BalanceRuleName.Err(r.Name)
	case pattern != nil || r.Machines == "":
		return catalog.BalanceRulePattern.Err(r.Machines)
	case r.Measure != Processor && r.Measure != Memory && r.Measure != Pressure:
		return catalog.BalanceRuleMeasure.Err(r.Measure)
	case r.Percent > maxRulePercent:
		return catalog.BalanceRuleLimit.Err(maxRulePercent)
	case r.For <= 0 || r.For > maxRuleTime:
		return catalog.BalanceRuleTime.Err(maxRuleTime, r.For)
	case r.Class == "" || strings.ContainsAny(r.Class, " \t\n"):
		return catalog.BalanceRuleClass.Err(r.Class)
	}
	return nil
}

// Of reports whether a rule applies to a VM.
func (r Rule) Of(machine string) bool {
	is, _ := path.Match(r.Machines, machine)
	return is
}

// Met reports whether a measurement, in thousandths, is beyond the limit.
func (r Rule) Met(value int64) bool {
	if r.Under {
		return value < int64(r.Percent)*10
	}
	return value > int64(r.Percent)*10
}

// Condition describes when a VM moves.
func (r Rule) Condition() string {
	side := "over"
	if r.Under {
		side = "under"
	}
	return fmt.Sprintf("%s %s %d%% for %s", r.Measure, side, r.Percent, short(r.For))
}

// String returns the rule in its syntax.
func (r Rule) String() string {
	machines := r.Machines
	if strings.Contains(machines, " ") || quotedName.MatchString(machines) {
		machines = `"` + machines + `"`
	}
	return fmt.Sprintf("%s: when %s %s move to %s", r.Name, machines, r.Condition(), r.Class)
}

// short formats a duration without trailing zeros, as in 5m.
func short(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
