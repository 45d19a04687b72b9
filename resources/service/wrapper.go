package service

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A wrapper is a unit that runs nothing itself, but makes systemd start, reload and stop other
// units. It is used like a target, because targets cannot be reloaded. Debian's postgresql.service
// is one; the databases are postgresql@15-main.service and the like. A wrapper is active whatever
// happens to them, and they run in slices of their own.

// wrapperProperties are the properties that identify a wrapper (org.freedesktop.systemd1(5)).
var wrapperProperties = append([]string{"Type", "RemainAfterExit"}, append(wrapperPrograms, wrapperParts...)...)

// wrapperPrograms are the programs that start and stop a unit, wrapperParts the other units that
// systemd starts, reloads or stops with it.
var (
	wrapperPrograms = []string{"ExecStartPre", "ExecStart", "ExecStartPost", "ExecStop", "ExecStopPost"}
	wrapperParts    = []string{"Wants", "Requires", "ConsistsOf", "PropagatesReloadTo", "PropagatesStopTo"}
)

// wrapped reports whether a unit is a wrapper, and which services it wraps.
func wrapped(unit string, p map[string]string) (is bool, parts []string) {
	if p["RemainAfterExit"] != "yes" {
		return false, nil
	}
	idle := true
	for _, name := range wrapperPrograms {
		idle = idle && !slices.ContainsFunc(programs(p[name]), func(program string) bool { return path.Base(program) != "true" })
	}
	var instances, others []string
	for _, name := range wrapperParts {
		for part := range strings.FieldsSeq(p[name]) {
			switch {
			case !strings.HasSuffix(part, ".service") || part == unit:
			case strings.HasPrefix(part, strings.TrimSuffix(unit, ".service")+"@"):
				instances = append(instances, part)
			case name != "Wants" && name != "Requires": // the unit may want independent units
				others = append(others, part)
			}
		}
	}
	if parts = instances; len(parts) == 0 {
		parts = others
	}
	slices.Sort(parts)
	return idle || p["Type"] == "oneshot" && len(instances) > 0, slices.Compact(parts)
}

// refuseWrapper names the unit to use instead of a wrapper.
func (s Systemd) refuseWrapper(ctx context.Context, unit string, p map[string]string) error {
	is, parts := wrapped(unit, p)
	if !is {
		return nil
	}
	instead := "name the unit that runs the service"
	template := strings.TrimSuffix(unit, ".service") + "@.service"
	switch {
	case len(parts) == 1:
		instead = "use unit=" + parts[0]
	case len(parts) > 1:
		instead = "use unit= with one of " + strings.Join(parts, ", ")
	case strings.Contains(unit, "@"):
	default:
		if found, err := s.Run(ctx, "systemctl", "list-unit-files", "--full", "--no-legend", "--", template); err == nil &&
			strings.Contains(found, template) {
			instead = "name an instance of " + template + ", such as unit=" + strings.Replace(template, "@.", "@NAME.", 1)
		}
	}
	return fmt.Errorf("%s does not run a service itself: it only makes systemd start and stop other units, and stays active when the "+
		"service fails; %s", unit, instead)
}

// programs returns the programs of a property such as ExecStart, which has a line for each, such as
// `{ path=/usr/bin/docker ; argv[]=docker start db ; ignore_errors=no ; … }`.
func programs(property string) []string {
	var out []string
	for line := range strings.Lines(property) {
		if _, program, is := strings.Cut(line, "path="); is {
			program, _, _ = strings.Cut(program, " ;")
			out = append(out, strings.TrimSpace(program))
		}
	}
	return out
}
