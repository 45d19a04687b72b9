package main

import (
	"fmt"
	"slices"
	"strings"
)

// suite is one call of make, with what its result depends on.
type suite struct {
	name string
	// arguments are a target and its variables, separated by spaces.
	arguments string
	// tested are the patterns of the packages whose tests run, and built those of the programs that these tests build.
	tested, built []string
	// directories have further inputs.
	directories []string

	// key identifies the suite with its inputs (keyOf).
	key string
}

var (
	programs  = []string{"./cmd/..."}
	packaging = []string{"packaging"}
)

// releaseSuites are what a release must pass beyond .ci/run, in the order in which they run. The scenarios are split, so that an
// interruption loses less.
var releaseSuites = []suite{
	{name: "seeds", arguments: "suite-seeds", tested: []string{"./test/sim"}},
	{name: "mutants", arguments: "suite-mutants", tested: []string{"./test/sim", "./node/api"}},
	{name: "fuzz", arguments: "suite-fuzz", tested: []string{"./..."}, directories: []string{"test/fuzz"}},
	{name: "drivers", arguments: "suite-drivers", tested: []string{
		"./migration/agent", "./node/noded", "./protection/capture", "./protection/guestfs", "./resources/vm", "./test/chaos/rig",
	}},
	{name: "console", arguments: "suite-console", tested: []string{"./node/web", "./test/trio"}, built: programs},
	{name: "e2e", arguments: "suite-e2e", tested: []string{"./test/chaos", "./test/e2e", "./test/trio"}, built: programs},
	{
		name: "scripts", arguments: "suite-scripts", tested: []string{"./test/e2e", "./test/trio"}, built: programs,
		directories: []string{"contrib/examples"},
	},
	{name: "downloads", arguments: "suite-downloads", tested: []string{"./test/installed"}, built: programs, directories: packaging},
	{
		name: "stored-data", arguments: "suite-stored-data", tested: []string{"./test/e2e", "./test/released"}, built: programs,
		directories: packaging,
	},
	{name: "scenarios-a-f", arguments: "suite-scenarios RUN=^[a-f]", tested: []string{"./test/scenarios"}, built: programs},
	{name: "scenarios-g-q", arguments: "suite-scenarios RUN=^[g-q]", tested: []string{"./test/scenarios"}, built: programs},
	{name: "scenarios-rest", arguments: "suite-scenarios RUN=^[^a-q]", tested: []string{"./test/scenarios"}, built: programs},
	{name: "chaos", arguments: "suite-chaos", tested: []string{"./test/chaos"}, built: programs},
	{name: "lio", arguments: "suite-lio", built: programs, tested: []string{
		"./host/disk/iscsi", "./host/disk/san", "./quorum/witness", "./node/member/validate", "./node/noded", "./test/lab",
	}},
	{name: "nvme", arguments: "suite-nvme", tested: []string{"./test/nvme", "./node/noded"}, built: programs},
	{name: "scsi", arguments: "suite-scsi", tested: []string{"./host/disk/block", "./node/noded"}},
	{name: "nfs", arguments: "suite-nfs", tested: []string{"./test/nfs"}, built: programs},
	{name: "smb", arguments: "suite-smb", tested: []string{"./test/smb"}, built: programs},
	{name: "systemd", arguments: "suite-systemd", tested: []string{"./test/systemd"}, built: programs, directories: packaging},
	{
		name: "appliance", arguments: "suite-appliance RUN=^install$$|^update-good$$", tested: []string{"./test/servers"}, built: programs,
		directories: packaging,
	},
	{
		name: "reproducible", arguments: "suite-reproducible", tested: []string{"./test/installed"}, directories: packaging,
		built: []string{"./cmd/...", "./packaging/..."},
	},
}

// selectSuites returns the named suites in the order of the names, which commas may separate.
func selectSuites(suites []suite, names []string) (selected []suite, err error) {
	for name := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(names, " "), ",", " ")) {
		isNamed := func(s suite) bool { return strings.HasPrefix(s.name+"-", strings.ToLower(name)+"-") }
		if !slices.ContainsFunc(suites, isNamed) {
			return nil, fmt.Errorf("there is no suite %q; `make test-release TABLE=1` lists them", name)
		}
		for _, s := range suites {
			if isNamed(s) && !slices.ContainsFunc(selected, func(other suite) bool { return other.name == s.name }) {
				selected = append(selected, s)
			}
		}
	}
	return selected, nil
}
