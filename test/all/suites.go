package main

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

// chaosSeeds is the number of chaos runs of five minutes.
const chaosSeeds = 12

// suite is one call of make.
type suite struct {
	name string
	// arguments are a target and its variables, separated by spaces.
	arguments string
}

// suitesOf returns the suites in the order in which they run. Each tree has its own seeds. The longest suites are split, so that an
// interruption loses less; the last part of each takes all that the others leave.
func suitesOf(tree string) []suite {
	suites := []suite{
		{"check", "check"},
		{"demo", "demo"},
		// This has the slow tests of the console, and those with the released versions.
		{"tests", "test QUORATE_ALL=1 QUORATE_GUEST=1 SIM_FRESH=30 RETRY="},
		{"with-servers", "test-with-servers"},
		{"race", "race RACE_FLAGS="},
		{"fuzz", "fuzz"},
		{"cover", "cover"},
		{"sim-mutants", "sim-mutants"},
		{"sim-200-hours", "sim-soak HOURS=200"},
		{"scenarios-a-f", "scenarios RUN=^[a-f]"},
		{"scenarios-g-q", "scenarios RUN=^[g-q]"},
		{"scenarios-rest", "scenarios RUN=^[^a-q]"},
		{"pairs", "test-pairs"},
		{"states", "test-states"},
		{"year", "test-year"},
		{"slowness", "test-slowness"},
		{"dashboard", "test-dashboard"},
		{"ansible", "test-ansible"},
		{"chores", "test-chores"},
		{"real-provider", "test-real-provider"},
		{"newer-qemu", "test-newer-qemu"},
		{"lio", "test-lio"},
		{"nvme", "test-nvme"},
		{"nfs", "test-nfs"},
		{"smb", "test-smb"},
		{"systemd", "test-systemd"},
		{"package", "test-package"},
		{"reproducible", "test-release"},
		{"release", "release"},
		{"soak-load", "soak-load"},
		{"soak-moves", "soak-moves"},
		{"soak-volumes", "soak-volumes"},
		{"soak-power", "soak-power"},
		{"soak-fences", "soak-fences"},
		{"servers-networks", "test-servers RUN=^first-run|^plan-"},
		{"servers-chores", "test-servers RUN=^estate-|^chore-"},
		{"servers-rest", "test-servers SKIP=^first-run|^plan-|^estate-|^chore-"},
		{"appliance-updates", "test-appliance RUN=^update-|^previous-"},
		{"appliance-rest", "test-appliance SKIP=^update-|^previous-"},
	}
	firstSeed := int(crc32.ChecksumIEEE([]byte(tree)))
	for i := range chaosSeeds {
		suites = append(suites, suite{fmt.Sprintf("chaos-%d", i+1), fmt.Sprintf("chaos MINUTES=5 SEED=%d", firstSeed+i)})
	}
	return suites
}

// selectSuites returns the named suites in the order of the names, which commas may separate.
func selectSuites(suites []suite, names []string) (selected []suite, err error) {
	for _, name := range strings.Fields(strings.ReplaceAll(strings.Join(names, " "), ",", " ")) {
		isNamed := func(s suite) bool { return strings.HasPrefix(s.name+"-", strings.ToLower(name)+"-") }
		if !slices.ContainsFunc(suites, isNamed) {
			return nil, fmt.Errorf("there is no suite %q; `make test-results` lists them", name)
		}
		for _, s := range suites {
			if isNamed(s) && !slices.Contains(selected, s) {
				selected = append(selected, s)
			}
		}
	}
	return selected, nil
}
