package screen

import (
	"fmt"
	"strings"
	"time"

	"quorate/host/boot"
)

func (r report) text() string {
	var text strings.Builder
	row := func(label, value string) {
		if value != "" {
			fmt.Fprintf(&text, "%-13s%s\n", label, value)
		}
	}
	row("State", r.State)
	row("Cluster", r.Cluster)
	row("Version", r.Version)
	row("Addresses", strings.Join(r.Addresses, ", "))
	text.WriteString("\n")
	row("Console", r.Console)
	if half := len(r.Fingerprint) / 2; half > 0 {
		row("Fingerprint", r.Fingerprint[:half+1])
		row("(SHA-256)", r.Fingerprint[half+1:])
	}
	if r.IsClaimable {
		row("Claim code", r.Claim.Code)
		text.WriteString("\nOpen the console in a browser, compare the fingerprint, and enter the code. Or enter it in another " +
			"server's console, to add this server there. A code works once: press N for a new one.\n")
	}
	for _, warning := range r.Warnings {
		text.WriteString("\n! " + warning)
	}
	return text.String()
}

func imageText(version string, builtMS int64) string {
	return version + ", built on " + time.UnixMilli(builtMS).UTC().Format(time.DateOnly)
}

// describeServer adds what is known without clusterd.
func (s *screen) describeServer(r *report) {
	warn := func(text string) {
		if text != "" {
			r.Warnings = append(r.Warnings, text)
		}
	}
	if r.Addresses == nil {
		warn("The server has no address. Check its cable and the DHCP server, or repair the network in the menu.")
	}
	warn(s.cpuWarning)
	if status, err := s.images.Status(); err != nil {
		warn("The version is unknown: " + err.Error())
	} else {
		r.Version = imageText(status.Running.Version, status.Running.BuiltMS)
		warn(trialWarning(status))
	}
	if mirror, err := s.images.Mirror(); err != nil {
		warn("The status of the boot disks is unknown: " + err.Error())
	} else {
		r.Warnings = append(r.Warnings, mirrorWarnings(mirror)...)
	}
}

func trialWarning(status boot.Status) string {
	if status.Trial == "" {
		return ""
	}
	return map[boot.Stage]string{
		boot.Armed:    "An update is written, and starts at the next boot.",
		boot.Trying:   "This version is on trial. Unless the cluster proves the node, the server returns to the previous version by itself.",
		boot.FellBack: "The last update was undone. The console has the reason.",
	}[status.Stage]
}

func mirrorWarnings(mirror boot.Mirror) (all []string) {
	if len(mirror.Disks) < mirror.Wanted {
		all = append(all, "A boot disk is missing. Replace it in the console.")
	}
	for _, d := range mirror.Disks {
		switch d.State {
		case boot.Failed:
			all = append(all, "The boot disk "+d.Path+" has failed. Replace it in the console.")
		case boot.Rebuilding:
			all = append(all, fmt.Sprintf("The boot disk %s is being rebuilt: %d%%.", d.Path, d.Percent))
		}
	}
	return all
}
