package hardware

import (
	"context"
	"strings"
)

// runIPMICheck runs an ipmitool command on the local BMC, if there is one, and passes its output to parse.
func (s Server) runIPMICheck(ctx context.Context, name, command string, parse func(toolOutput) ([]Finding, error)) (Result, error) {
	return s.runCheck(ctx, name, func(ctx context.Context) (Result, error) {
		// These are the device nodes that ipmitool tries (src/plugins/open/open.c).
		if !exists(s.path("/dev/ipmi0")) && !exists(s.path("/dev/ipmi/0")) && !exists(s.path("/dev/ipmidev/0")) {
			return Result{}, nil
		}
		result := Result{Present: true}
		ipmitool := s.findTool("ipmitool")
		if ipmitool == "" {
			result.Missing = "ipmitool"
			return result, nil
		}
		output, err := runTool(ctx, ipmitool, "-I", "open", command, "elist")
		if err != nil {
			return result, err
		}
		result.Findings, err = parse(output)
		return result, err
	})
}

// splitColumns splits a line of ipmitool's tables.
func splitColumns(line string) []string {
	columns := strings.Split(line, "|")
	for i, column := range columns {
		columns[i] = strings.TrimSpace(column)
	}
	return columns
}

// ipmiFaults maps the states and events that are faults to whether they are severe. The keys are the descriptions in ipmitool's
// include/ipmitool/ipmi_sel.h, in lower case. "State Asserted" is absent because its meaning depends on the vendor, and
// "Correctable ECC" because a single corrected error is normal.
var ipmiFaults = map[string]bool{
	// Thresholds.
	"lower non-critical going low":     false,
	"lower critical going low":         true,
	"lower non-recoverable going low":  true,
	"upper non-critical going high":    false,
	"upper critical going high":        true,
	"upper non-recoverable going high": true,
	// Generic states.
	"predictive failure asserted":                    false,
	"limit exceeded":                                 false,
	"transition to non-critical from ok":             false,
	"transition to non-critical from more severe":    false,
	"transition to critical from less severe":        true,
	"transition to critical from non-recoverable":    true,
	"transition to non-recoverable from less severe": true,
	"transition to non-recoverable":                  true,
	"transition to degraded":                         false,
	// Redundancy.
	"redundancy lost":                             false,
	"redundancy degraded":                         false,
	"redundancy degraded from fully redundant":    false,
	"redundancy degraded from non-redundant":      false,
	"non-redundant: sufficient from redundant":    false,
	"non-redundant: sufficient from insufficient": false,
	"non-redundant: insufficient resources":       true,
	// CPUs.
	"ierr":                                    true,
	"thermal trip":                            true,
	"frb1/bist failure":                       true,
	"frb2/hang in post failure":               true,
	"frb3/processor startup/init failure":     true,
	"sm bios uncorrectable cpu-complex error": true,
	"uncorrectable machine check exception":   true,
	"configuration error":                     false,
	// Power supplies and batteries.
	"failure detected":        true,
	"predictive failure":      false,
	"power supply ac lost":    true,
	"ac lost":                 true,
	"ac lost or out-of-range": true,
	"ac out-of-range":         false,
	"config error":            false,
	"low":                     false,
	"failed":                  true,
	// Memory.
	"uncorrectable ecc":                         true,
	"parity":                                    true,
	"memory scrub failed":                       true,
	"memory device disabled":                    true,
	"critical overtemperature":                  true,
	"correctable ecc logging limit reached":     false,
	"correctable memory error logging disabled": false,
	// Drive bays and slots.
	"drive fault":       true,
	"in critical array": false,
	"in failed array":   true,
	"rebuild aborted":   false,
	"fault status":      true,
	// Buses and the system.
	"pci perr":                             true,
	"pci serr":                             true,
	"bus uncorrectable error":              true,
	"bus fatal error":                      true,
	"bus degraded":                         false,
	"fatal nmi":                            true,
	"undetermined system hardware failure": true,
	"fru failure":                          true,
	"sensor failure":                       false,
	"log full":                             false, // the BMC drops new events
}

// stateKey reduces a description to the form of the keys of ipmiFaults, without the qualifiers that ipmitool appends.
func stateKey(description string) string {
	key := strings.ToLower(description)
	for _, separator := range []string{"(", ","} {
		key, _, _ = strings.Cut(key, separator)
	}
	if strings.HasPrefix(key, "config error:") {
		return "config error"
	}
	return strings.TrimSpace(key)
}
