package changes

import (
	"fmt"
	"strings"

	"quorate/internal/message"
	"quorate/resources/vm"
)

// OnlyLimits reports whether a change sets nothing but the limits of a disk, or whether it is backed up. The guest's hardware stays the
// same, so a saved VM resumes with the change.
func OnlyLimits(c Change) bool {
	k, is := c.(SetDisk)
	return is && k.Bus == "" && (k.setsLimits() || k.NoBackup != nil)
}

func (c SetDisk) setsLimits() bool { return c.MaxIOPS != nil || c.MaxThroughput != nil }

// limitDifferences compares the limits of the disks that are in both settings.
func limitDifferences(s, next vm.Settings) (out []Difference) {
	for _, was := range s.Disks {
		for _, is := range next.Disks {
			if was.Path == is.Path && (was.MaxIOPS != is.MaxIOPS || was.MaxThroughput != is.MaxThroughput) {
				out = append(out, Difference{limitsOf + is.Path, limitsText(was), limitsText(is)})
			}
		}
	}
	return out
}

// limitsOf is the beginning of the Setting of a Difference in the limits of a disk.
const limitsOf = "limits of "

func limitsText(d vm.Disk) string {
	var parts []string
	if d.MaxIOPS != 0 {
		parts = append(parts, fmt.Sprintf("%d IOPS", d.MaxIOPS))
	}
	if d.MaxThroughput != 0 {
		parts = append(parts, message.SizeText(d.MaxThroughput)+"/s")
	}
	return strings.Join(parts, ", ")
}
