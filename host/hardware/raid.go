package hardware

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

// The format of /proc/mdstat is that of md_seq_show in Linux's drivers/md/md.c. The parser of prometheus/procfs omits the map
// of the slots, and fails the whole file for one array that it cannot read.
var (
	// arrayEntry matches the name, the state, the members and the next line of a running array. Inactive arrays are ignored,
	// because the containers of firmware RAID are always inactive.
	arrayEntry   = regexp.MustCompile(`(?m)^(md\S+) : (active|broken) (.*)(?:\n +(.*))?`)
	slotMap      = regexp.MustCompile(`\[[U_]+\]`)
	faultyMember = regexp.MustCompile(`(\S+)\[\d+\](?:\([A-Z]\))*\(F\)`)
	parityLevel  = regexp.MustCompile(`\braid[456]\b`)
)

// RAID checks the running arrays of Linux software RAID. An array is degraded until its rebuild is complete. Detail is the map of
// its slots, such as "[U_]", followed by the members that have failed. A finding is severe if data is no longer accessible.
func (s Server) RAID(ctx context.Context) (Result, error) {
	return s.runCheck(ctx, "RAID arrays", func(context.Context) (Result, error) {
		content, err := os.ReadFile(s.path("/proc/mdstat"))
		if errors.Is(err, fs.ErrNotExist) {
			return Result{}, nil
		}
		return parseMDStat(string(content)), err
	})
}

func parseMDStat(content string) Result {
	var result Result
	for _, entry := range arrayEntry.FindAllStringSubmatch(content, -1) {
		result.Present = true
		members := entry[3]
		slots := slotMap.FindString(entry[4])
		var details []string
		broken := entry[2] == "broken"
		if broken {
			details = append(details, "broken")
		}
		if strings.Contains(slots, "_") {
			details = append(details, slots)
		}
		// A failed member that a spare has replaced does not reduce the redundancy.
		if len(details) == 0 {
			continue
		}
		details = append(details, failedMembers(members)...)
		severe := broken || exceedsRedundancy(members, slots)
		result.Findings = append(result.Findings,
			Finding{Kind: RAIDDegraded, Part: entry[1], Detail: strings.Join(details, ", "), Severe: severe})
	}
	return result
}

func failedMembers(members string) []string {
	var failed []string
	for _, member := range faultyMember.FindAllStringSubmatch(members, -1) {
		failed = append(failed, member[1]+" failed")
	}
	slices.Sort(failed)
	return failed
}

// exceedsRedundancy reports whether more slots are missing than the RAID level tolerates.
func exceedsRedundancy(members, slots string) bool {
	missing := strings.Count(slots, "_")
	switch parityLevel.FindString(members) {
	case "raid4", "raid5":
		return missing > 1
	case "raid6":
		return missing > 2
	}
	return !strings.Contains(slots, "U")
}
