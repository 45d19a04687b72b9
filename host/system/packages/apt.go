package packages

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

const aptListFiles = "/var/lib/apt/lists/*Release"

// aptInstall matches "Inst NAME [FROM] (TO ORIGINS [ARCH])", which apt-get prints for each package that it would unpack
// (apt-get(8), "--simulate").
var aptInstall = regexp.MustCompile(`^Inst (\S+) (?:\[(\S+)\] )?\(([^\s)]+)(.*)\)`)

func (v Server) aptUpdates(ctx context.Context, refresh bool) ([]Update, error) {
	if refresh {
		// Without --error-on, an unreachable mirror is only a warning (apt-get(8), "--error-on").
		if _, err := v.tools().Run(ctx, "apt-get", "-q", "--error-on=any", "update"); err != nil {
			return nil, fmt.Errorf("%w; check the server's DNS, proxy and package sources, and retry", err)
		}
	}
	// The simulation has the options of UpgradeCommand, so that it lists exactly what that command installs.
	output, err := v.tools().Run(ctx, "apt-get", "--simulate", "--with-new-pkgs", "upgrade")
	if err != nil {
		return nil, err
	}
	return parseApt(output)
}

func parseApt(output string) ([]Update, error) {
	var updates []Update
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "Inst ") {
			continue
		}
		match := aptInstall.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("apt-get printed %.200q, which has an unknown format: run `apt list --upgradable` to see the updates", line)
		}
		updates = append(updates, Update{
			Name:        match[1],
			From:        match[2],
			To:          match[3],
			Security:    strings.Contains(strings.ToLower(match[4]), "-security"),
			NeedsReboot: rebootPackages.MatchString(match[1]),
		})
	}
	return updates, nil
}
