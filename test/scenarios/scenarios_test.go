//quorate:tier test

// Package scenarios injects realistic failures into a lab cluster with a running VM, and logs each step.
// `make soak SUITE=scenarios RUN=name` runs one scenario, and `make soak SUITE=scenarios` all of them.
//
// Each scenario starts and ends with a healthy cluster. After a sequence of scenarios, the VM's disk is
// compared with its acknowledged writes.
package scenarios

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"quorate/test/lab"
	"quorate/test/stage"
)

var (
	all  = flag.Bool("all", false, "play every scenario, not just the quick ones")
	labs = flag.Int("labs", 1, "how many labs run side by side")
)

func TestMain(m *testing.M) {
	if os.Getenv(appendEnv) != "" {
		if err := appendLines(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	flag.Parse()
	if *all {
		stage.Main(m)
	} else {
		stage.MainWithWriteInterval(m, stage.SparingWriteInterval)
	}
}

// scenario is one failure or operation to test.
type scenario struct {
	name string
	// what is the description that is logged before the scenario.
	story string
	nodes int
	// quick scenarios also run in `make test`.
	quick bool
	// fresh scenarios get their own lab, without a cluster or VM.
	fresh bool
	// crowded scenarios are fresh ones whose VMs leave no CPU time for another lab.
	crowded bool
	// twoPaths scenarios have two storage networks, and share their own cluster.
	twoPaths bool
	// pinged scenarios share their own cluster of three nodes, whose VM is a stage.Guest. Each waits for a healthy cluster itself.
	pinged bool
	// holds scenarios are fresh ones whose daemons can be held at a step (internal/hold).
	holds bool
	play  func(s *stage.Stage)
}

// scenarios returns all scenarios in the order in which they run.
func scenarios() []scenario {
	return slices.Concat(faultScenarios(), partitionScenarios(), daemonScenarios(), migrationScenarios(), storageScenarios(), lunScenarios(),
		sanPaths(), volumeScenarios(), writerScenarios(), operationScenarios(), powerScenarios(), isolationScenarios(), votes(),
		witnessScenarios(), membershipScenarios(), storageMoves(), maintenanceScenarios(), balanceScenarios(), groupScenarios(),
		sizingScenarios(), rehearsalScenarios(), uplinkScenarios(), switchScenarios(),
		databaseScenarios(), guestScenarios(), hardwareScenarios(), checkpointScenarios(), replicaScenarios(), backupScenarios(),
		recoveryScenarios(), windowsScenarios(), earlyStartScenarios(), earlyStartCuts(), partialRestoreScenarios(), sanReplacements())
}

// TestScenarios runs the scenarios. Those that leave the cluster unchanged share one cluster.
func TestScenarios(t *testing.T) {
	type kindOfLab struct {
		nodes            int
		twoPaths, pinged bool
	}
	rows := map[kindOfLab][]scenario{}
	var fresh, crowded []scenario
	for _, sc := range scenarios() {
		switch {
		case !*all && !sc.quick:
		case sc.crowded:
			crowded = append(crowded, sc)
		case sc.fresh:
			fresh = append(fresh, sc)
		default:
			kind := kindOfLab{sc.nodes, sc.twoPaths, sc.pinged}
			rows[kind] = append(rows[kind], sc)
		}
	}
	// t.Parallel would not keep the scenarios of a row in order.
	var running errgroup.Group
	running.SetLimit(max(*labs, 1))
	// The longest rows start first, so that none runs alone at the end.
	for _, row := range slices.SortedFunc(maps.Values(rows), func(a, b []scenario) int {
		return cmp.Or(len(b)-len(a), strings.Compare(a[0].name, b[0].name))
	}) {
		running.Go(func() error { play(t, row); return nil })
	}
	for _, sc := range fresh {
		running.Go(func() error { t.Run(sc.name, sc.playAlone); return nil })
	}
	_ = running.Wait()
	for _, sc := range crowded {
		t.Run(sc.name, sc.playAlone)
	}
}

func (sc scenario) playAlone(t *testing.T) {
	var s *stage.Stage
	if sc.holds {
		s = stage.RaiseWith(t, sc.nodes, programsWithHolds(t))
	} else {
		s = stage.Raise(t, sc.nodes)
	}
	s.Tell("%s: %s", sc.name, sc.story)
	sc.play(s)
}

// play runs a sequence of scenarios on one cluster. It starts no lab if none of them is selected.
func play(t *testing.T, row []scenario) {
	var s *stage.Stage
	for _, sc := range row {
		ok := t.Run(sc.name, func(sub *testing.T) {
			if s == nil && sc.twoPaths {
				s = stage.RaiseWithTwoPaths(t, sc.nodes)
				s.Create("--portal", lab.Portal2)
				s.Furnish()
			} else if s == nil && sc.pinged {
				s = stage.Raise(t, sc.nodes)
				s.CreateWithGuests(stage.Machine)
				s.Healthy()
			} else if s == nil {
				s = stage.Raise(t, sc.nodes)
				s.Create()
				s.Furnish()
			}
			in := s.In(sub)
			in.Tell("%s: %s", sc.name, sc.story)
			if sc.pinged {
				sc.play(in)
				return
			}
			in.Healthy()
			sc.play(in)
			in.Healthy()
		})
		if !ok && s != nil {
			// The next scenario gets a new cluster, because this scenario's leftovers would make it fail.
			s.Close()
			s = nil
		}
	}
	if s != nil {
		defer s.Close()
		s.Verify()
	}
}

func TestScenariosHaveNamesOfTheirOwn(t *testing.T) {
	seen := map[string]bool{}
	for _, sc := range scenarios() {
		if seen[sc.name] || strings.ContainsAny(sc.name, " /") || sc.story == "" || sc.nodes < 1 {
			t.Errorf("scenario %q: its name is a duplicate or invalid, or it has no story", sc.name)
		}
		seen[sc.name] = true
	}
	if len(seen) < 24 {
		t.Errorf("found %d scenarios, want at least 24", len(seen))
	}
}

// scenariosNamed returns the scenarios that a page of the manual names.
var scenariosNamed = regexp.MustCompile("scenarios? (?:`[a-z0-9-]+`(?: \\(the whole node\\))?(?:, | and )?)+")

func TestDocumentsNameScenariosThatExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no documents in ../../docs (error: %v)", err)
	}
	all, found := scenarios(), 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, names := range scenariosNamed.FindAllString(string(text), -1) {
			for i, name := range strings.Split(names, "`") {
				if i%2 == 0 {
					continue // a separator between two names
				}
				found++
				if !slices.ContainsFunc(all, func(sc scenario) bool { return sc.name == name }) {
					t.Errorf("%s names the scenario %s, and there is none", page, name)
				}
			}
		}
	}
	if found < 30 {
		t.Errorf("the documents name %d scenarios, want at least 30", found)
	}
}
