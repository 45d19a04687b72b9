package sim

import (
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/test/kit/skip"
)

// TestSeeds runs the seeds from 1 to fixed, and those to fixedInAll if all tests were asked for.
const fixed, fixedInAll = 4, 12

// found lists the seeds that have exposed bugs before.
var found = []uint64{1795530901471301803, 1798875647247615, 1798879156424325, 930008, 930102, 950052, 950298}

// check runs a seed and reports any violation, with the shortest event log that reproduces it.
func check(t *testing.T, opt Options) Result {
	t.Helper()
	r := Run(opt)
	if r.Violation != nil {
		o, short := Shrink(opt, r, 20*time.Second)
		t.Fatalf("seed %d violates %v\nthe shortest run that shows it lasts %v:\n%s%v",
			r.Seed, r.Violation, o.Until, short.Text(), short.Violation)
	}
	return r
}

// checkSeeds runs the seeds from 1 to most, which together must have the wanted activity. Unless all tests were asked
// for, it stops as soon as they have had it.
func checkSeeds(t *testing.T, opt Options, most uint64, want string, had func(all Done) bool) {
	t.Helper()
	var all Done
	for opt.Seed = 1; opt.Seed <= most && (skip.All() || !had(all)); opt.Seed++ {
		all.add(check(t, opt).Done)
	}
	if !had(all) {
		t.Errorf("activity of %d seeds = %+v, want %s", most, all, want)
	}
}

// TestSeeds runs the fixed seeds, and checks that they exercise every kind of activity.
func TestSeeds(t *testing.T) {
	skip.UnlessSuite(t, "seeds")
	var all Done
	seeds := slices.Clone(found)
	for seed := uint64(1); seed <= fixed || skip.All() && seed <= fixedInAll; seed++ {
		seeds = append(seeds, seed)
	}
	var runs []Options
	for _, seed := range seeds {
		runs = append(runs, Options{Seed: seed})
	}
	// Only a few storms cause a disaster.
	runs = append(runs, Options{Seed: 4, Theme: "disasters"}, Options{Seed: 9, Theme: "disasters"}, Options{Seed: 1, Theme: "saves"},
		Options{Seed: 2, Theme: "saves"}, Options{Seed: 1, Theme: "drains"}, Options{Seed: 2, Theme: "drains"}, Options{
			Seed: 1, Theme: "policies",
		}, Options{Seed: 32, Theme: "policies"}, Options{Seed: 6, Theme: "policies"}, Options{Seed: 57, Theme: "balance"}, Options{
			Seed: 60, Theme: "balance",
		}, Options{Seed: 2, Theme: "roles"}, Options{Seed: 3, Theme: "roles"}, Options{Seed: 3, Theme: "reserve"},
		Options{Seed: 10, Theme: "reserve"}, Options{Seed: 9, Theme: "switches"}, Options{Seed: 21, Theme: "switches"},
		Options{Seed: 1, Theme: "shutdowns"}, Options{Seed: 2, Theme: "shutdowns"}, Options{Seed: 1, Theme: "outages"})
	// A node is drained while it probes for the cluster's address.
	runs = append(runs, Options{Seed: 1798879156424062, Theme: "networks"})
	for _, opt := range runs {
		r := check(t, opt)
		t.Logf("seed %d: %d faults, %+v", r.Seed, r.Faults, r.Done)
		all.add(r.Done)
	}
	for what, n := range map[string]int{
		"commits": all.Commits, "elections": all.Elections, "takeovers of the witness": all.Takeovers,
		"takeovers of a witness on a share": all.OnShare, "locks that the file server broke": all.Broken,
		"times that quorum was forced": all.Forced, "nodes that gave their state up": all.Superseded, "dead nodes": all.NodesDown,
		"fences": all.Fences, "starts": all.Starts, "moves": all.Moves, "saves": all.Saves, "nodes that were drained": all.Drained,
		"policies that were set": all.Policies, "machines whose guests hung, and that were reset or moved": all.Answers,
		"machines that were ended since QEMU hung": all.Unhung, "starts for which room was kept": all.Admitted,
		"moves for the load of nodes": all.Balanced, "commands of updates": all.Commands,
		"machines that went elsewhere since they failed": all.Failovers, "rules that were found kept together": all.Together,
		"machines that went on from a saved state": all.Restores, "moves that failed": all.MovesFailed, "late writes": all.LateWrites,
		"reads": all.Reads, "addresses of the cluster that came up": all.Addresses, "judgements of a calm": all.Settled,
		"VMs that were held": all.Holds, "leases from the storage": all.StorageLeases,
		"upgrades of the format": int(all.Format) - cluster.PreviousFormat,
	} {
		if n == 0 {
			t.Errorf("no seed produced any %s", what)
		}
	}
}

// TestFreshSeeds runs SIM_FRESH seeds starting at the hexadecimal SIM_FROM. `make test` derives it from the
// commit, so each commit gets new seeds, and a rerun gets the same ones.
func TestFreshSeeds(t *testing.T) {
	count, err := strconv.Atoi(os.Getenv("SIM_FRESH"))
	if err != nil {
		skip.OnRequest(t, "SIM_FRESH says how many, and does not: %v", err)
	}
	first, err := strconv.ParseUint(os.Getenv("SIM_FROM"), 16, 64)
	if err != nil {
		t.Fatal("SIM_FROM says from which on, and does not:", err)
	}
	began, simulated := time.Now(), time.Duration(0)
	for n := range uint64(count) {
		simulated += check(t, Options{Seed: first + n}).Simulated
	}
	t.Logf("%d fresh seeds from %d on, %.1f hours simulated, %.1f per real minute",
		count, first, simulated.Hours(), simulated.Hours()/time.Since(began).Minutes())
}

// TestSameSeedSameRun checks that two runs of one seed are identical, and that different seeds differ.
func TestSameSeedSameRun(t *testing.T) {
	opt := Options{Seed: 7, Story: true, Length: 8 * time.Minute}
	one, two := Run(opt), Run(opt)
	if one.Hash != two.Hash || !slices.Equal(one.Story, two.Story) {
		for i := range min(len(one.Story), len(two.Story)) {
			if one.Story[i] != two.Story[i] {
				t.Fatalf("two runs of one seed diverge at line %d:\n%s\n%s", i, one.Story[i], two.Story[i])
			}
		}
		t.Fatalf("two runs of one seed have hashes %x and %x, and %d and %d lines, want them identical",
			one.Hash, two.Hash, len(one.Story), len(two.Story))
	}
	if len(one.Story) < 50 || one.Faults == 0 {
		t.Fatalf("the run has %d faults and %d lines, want at least 1 and 50", one.Faults, len(one.Story))
	}
	opt.Seed++
	if Run(opt).Hash == one.Hash {
		t.Fatal("another seed gives the same run")
	}
}
