package hardware

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// eventMaxAge is how long a fault is reported. Many faults, such as a memory error, are never deasserted.
	eventMaxAge = 7 * 24 * time.Hour
	// maxClockLead allows for a BMC whose clock is set to local time. An event that is further in the future has an unknown age.
	maxClockLead = 24 * time.Hour
)

// recoveries maps a healthy state to a substring of the faults that it ends. Sensors with mutually exclusive states may assert
// the new state without deasserting the previous one.
var recoveries = map[string]string{
	"fully redundant":               "redundan",
	"transition to ok":              "transition to",
	"transition to running":         "transition to degraded",
	"predictive failure deasserted": "predictive failure asserted",
	"limit not exceeded":            "limit exceeded",
}

// EventLog reports the faults that the BMC has logged in the 7 days before now and has not deasserted.
func (s Server) EventLog(ctx context.Context, now time.Time) (Result, error) {
	return s.runIPMICheck(ctx, "event log", "sel", func(output toolOutput) ([]Finding, error) {
		// An incomplete log may lack deassertions. An empty log has the status 0 (__ipmi_sel_savelist_entries in lib/ipmi_sel.c).
		if output.status != 0 {
			return nil, output.failure()
		}
		return parseEventLog(output.stdout, now), nil
	})
}

type loggedEvent struct {
	time                time.Time // zero if the BMC's clock was not set
	sensor, description string
	asserted            bool
}

// parseEventLog replays the log in its own order, which is correct even if the BMC's clock was changed. ipmitool prints no sensor
// numbers along with names, so sensors with the same name are treated as one.
func parseEventLog(log string, now time.Time) []Finding {
	type faultKey struct{ sensor, state string }
	faults := map[faultKey]Finding{}
	for line := range strings.Lines(log) {
		event, valid := parseEvent(line)
		if !valid {
			continue
		}
		key := faultKey{event.sensor, stateKey(event.description)}
		severe, isFault := ipmiFaults[key.state]
		ended, isRecovery := recoveries[key.state]
		age := now.Sub(event.time)
		switch {
		case !event.asserted:
			delete(faults, key)
		case isRecovery:
			maps.DeleteFunc(faults, func(fault faultKey, _ Finding) bool {
				return fault.sensor == event.sensor && strings.Contains(fault.state, ended)
			})
		case isFault && age <= eventMaxAge && age >= -maxClockLead:
			faults[key] = Finding{Kind: LoggedEvent, Part: event.sensor, Detail: event.description, Severe: severe}
		}
	}
	return slices.Collect(maps.Values(faults))
}

// parseEvent reads "id | date | time | sensor | description | direction", which a reading may follow (ipmi_sel_print_std_entry in
// lib/ipmi_sel.c). OEM records have no direction. A vendor's addition to the description may contain the separator.
func parseEvent(line string) (event loggedEvent, valid bool) {
	columns := splitColumns(line)
	direction := slices.IndexFunc(columns, func(column string) bool { return column == "Asserted" || column == "Deasserted" })
	if direction < 5 {
		return event, false
	}
	event.sensor = columns[3]
	event.description = strings.TrimSuffix(strings.Join(columns[4:direction], " "), " ()")
	event.asserted = columns[direction] == "Asserted"
	// ipmitool 1.8.18 prints a year of four digits. Later versions print the locale's date, and a time zone (lib/ipmi_time.c).
	clock, _, _ := strings.Cut(columns[2], " ")
	for _, layout := range []string{"01/02/2006 15:04:05", "01/02/06 15:04:05"} {
		if parsed, err := time.Parse(layout, columns[1]+" "+clock); err == nil {
			event.time = parsed
		}
	}
	return event, true
}
