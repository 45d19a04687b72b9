// Package hardware reads the health and the inventory of a server from sysfs, procfs, smartctl and ipmitool.
//
// The checks are independent of each other. Each check returns when its context ends, even if a tool or the kernel hangs, and
// does not start again while its previous run still hangs. An error means that the check could not be made.
package hardware

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// Server is where the data is read. The zero value is this computer.
type Server struct {
	Root  string // prefix of /sys, /proc and /dev, for tests
	Tools string // directory of smartctl and ipmitool, for tests; empty: PATH and the sbin directories
}

// Finding is one fault of one part.
type Finding struct {
	Kind string // one of the constants of this package
	Part string // for example "sda (MODEL, serial X)", "md0", "bond0", "PS2 Status" or "mc0 DIMM_A1"
	// Detail is the tool's own words, a member NIC's name, or a percentage. It contains no counters or readings, because each
	// change of a finding is written to a replicated database.
	Detail string
	Severe bool // the part has failed, as opposed to being worn or without redundancy
}

// The kinds of findings.
const (
	DiskFailing  = "disk-failing"
	DiskWorn     = "disk-worn"
	RAIDDegraded = "raid-degraded"
	BondDegraded = "bond-degraded"
	SensorAlarm  = "sensor"
	LoggedEvent  = "event-log"
	MemoryErrors = "memory"
)

// Result is the outcome of one check.
type Result struct {
	// Findings has at most 20 entries, sorted with the severe ones first, and then by kind, part and detail. Each text is valid
	// UTF-8 without control characters, and has at most 200 bytes.
	Findings []Finding
	Present  bool   // the server has such parts at all
	Missing  string // the name of a tool that such parts need and that is not installed
}

const (
	maxFindings  = 20
	maxTextBytes = 200
)

// normalizeFindings establishes what Result.Findings promises. Severe findings come first, so that the limit drops them last.
func normalizeFindings(findings []Finding) []Finding {
	var cleaned []Finding
	for _, finding := range findings {
		finding.Part = cleanText(finding.Part)
		finding.Detail = cleanText(finding.Detail)
		cleaned = append(cleaned, finding)
	}
	slices.SortFunc(cleaned, compareFindings)
	cleaned = slices.Compact(cleaned)
	return cleaned[:min(len(cleaned), maxFindings)]
}

func compareFindings(a, b Finding) int {
	if a.Severe != b.Severe {
		if a.Severe {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Part, b.Part), cmp.Compare(a.Detail, b.Detail))
}

// cleanText makes a text from firmware safe to store and to print on one line.
func cleanText(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, "?"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	text = strings.Join(words, " ")
	text = text[:min(len(text), maxTextBytes)]
	text = strings.ToValidUTF8(text, "") // the limit may have split a character
	return strings.TrimSpace(text)
}
