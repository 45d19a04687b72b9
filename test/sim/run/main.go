// Command run simulates clusters: one seed with its event log, a fixed set of seeds, or random seeds for a
// given number of simulated hours. On a violation it prints the seed, the shortest run that reproduces it,
// and that run's event log, and exits with 1.
//
// It is used by `make sim` and `make soak SUITE=sim`.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"time"

	"quorate/test/sim"
)

// fixed is the default number of seeds, starting from 1.
const fixed = 40

func main() {
	seed := flag.Uint64("seed", 0, "simulate only this seed, and print its event log")
	from := flag.Uint64("from", 1, "the first of several seeds")
	count := flag.Int("count", fixed, "how many seeds")
	hours := flag.Float64("hours", 0, "simulate fresh seeds for this many simulated hours, on all CPUs")
	length := flag.Duration("length", sim.DefaultLength, "simulated time of each run")
	shrink := flag.Duration("shrink", time.Minute, "time limit for shrinking a failing run")
	jobs := flag.Int("jobs", runtime.NumCPU(), "processes at once")
	skip := flag.String("skip", "", "comma-separated numbers of faults to skip")
	theme := flag.String("theme", "", "theme of all storms: "+strings.Join(sim.Themes(), ", "))
	nodes := flag.Int("nodes", 0, "number of nodes, 0 to derive it from the seed")
	groups := flag.Int("groups", 0, "number of VMs, 0 to derive it from the seed")
	sites := flag.Int("sites", 0, "number of sites, 0 to derive it from the seed")
	lost := flag.String("lost-site", "", "replace all faults: this site (a, b, ...) loses power during the middle third of the run")
	part := flag.String("part", "", "instead of all faults: this part is lost for long, and nodes lose their power meanwhile: "+
		strings.Join(sim.Parts(), ", "))
	until := flag.Duration("until", 0, "end the run early")
	profile := flag.String("profile", "", "write a CPU profile to this file")
	flag.Parse()
	written := profiled(*profile)
	// The simulation allocates much and, except for large clusters, retains little.
	debug.SetGCPercent(4000)
	debug.SetMemoryLimit(1 << 30)
	opt := sim.Options{
		Seed: *seed, Length: *length, Theme: *theme, Nodes: *nodes, Groups: *groups, Sites: *sites, LostSite: *lost, Part: *part, Until: *until,
		Skip: map[int]bool{},
	}
	for _, f := range strings.FieldsFunc(*skip, func(r rune) bool { return r == ',' }) {
		n, err := strconv.Atoi(f)
		if err != nil {
			fmt.Fprintln(os.Stderr, "-skip:", err)
			os.Exit(2)
		}
		opt.Skip[n] = true
	}
	var ok bool
	switch {
	case *seed != 0:
		opt.Story = true
		r := sim.Run(opt)
		fmt.Print(r.Text())
		say(r, 0)
		ok = r.Violation == nil
	case *hours > 0:
		ok = soak(*hours, *jobs, *length, *theme)
	default:
		ok = seeds(*from, *count, opt, *shrink)
	}
	written()
	if !ok {
		os.Exit(1)
	}
}

// profiled starts a CPU profile if path is not empty, and returns a function that stops it.
func profiled(path string) func() {
	if path == "" {
		return func() {}
	}
	f, err := os.Create(path)
	if err == nil {
		err = pprof.StartCPUProfile(f)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "-profile:", err)
		os.Exit(2)
	}
	return func() {
		pprof.StopCPUProfile()
		if err := f.Close(); err != nil {
			fmt.Fprintln(os.Stderr, "-profile:", err)
		}
	}
}

func say(r sim.Result, took time.Duration) {
	fmt.Printf("seed %d: %v simulated in %v, %d faults, %+v, hash %016x\n",
		r.Seed, r.Simulated.Round(time.Second), took.Round(time.Millisecond), r.Faults, r.Done, r.Hash)
	if r.Violation != nil {
		fmt.Printf("seed %d VIOLATES %v\n", r.Seed, r.Violation)
	}
}

// seeds runs the seeds in order and stops at the first violation.
func seeds(from uint64, count int, opt sim.Options, shrink time.Duration) bool {
	began, simulated := time.Now(), time.Duration(0)
	for i := range count {
		opt.Seed = from + uint64(i)
		at := time.Now()
		r := sim.Run(opt)
		simulated += r.Simulated
		say(r, time.Since(at))
		if r.Violation != nil {
			o, short := sim.Shrink(opt, r, shrink)
			fmt.Print(short.Text())
			say(short, 0)
			var left []string
			for i := range short.Faults {
				if o.Skip[i] {
					left = append(left, strconv.Itoa(i))
				}
			}
			fmt.Printf("again: go run ./test/sim/run -seed %d -theme %q -length %v -until %v -skip %q\n",
				o.Seed, o.Theme, o.Length, o.Until, strings.Join(left, ","))
			return false
		}
	}
	rate(simulated, time.Since(began))
	return true
}

func rate(simulated, took time.Duration) {
	fmt.Printf("%.1f hours simulated in %v: %.2f simulated hours per real minute\n",
		simulated.Hours(), took.Round(time.Second), simulated.Hours()/took.Minutes())
}

// perProcess is how many seeds one process runs before another takes over.
const perProcess = 20

// batchTheme returns the theme of a batch of the soak. Every second batch mixes the general themes. The others take turns with all
// themes, because backups, replicas and the verdict are simulated only under their own.
func batchTheme(batch int) string {
	if batch%2 == 0 {
		return ""
	}
	themes := sim.Themes()
	return themes[len(themes)-1-batch/2%len(themes)]
}

// soak runs fresh seeds in separate processes, because raft has one random source per process. It continues
// after a violation, and reports whether all seeds passed.
func soak(hours float64, jobs int, length time.Duration, theme string) bool {
	self, err := os.Executable()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return false
	}
	need := int(hours*float64(time.Hour)/float64(length)/perProcess) + 1
	first := uint64(time.Now().UnixMilli()) * 1000
	began := time.Now()
	work := make(chan int)
	var mu sync.Mutex
	failed, done := 0, 0
	var wg sync.WaitGroup
	for range jobs {
		wg.Go(func() {
			for batch := range work {
				from := strconv.FormatUint(first+uint64(batch*perProcess), 10)
				storms := cmp.Or(theme, batchTheme(batch))
				args := []string{"-from", from, "-count", strconv.Itoa(perProcess), "-length", length.String(), "-theme", storms}
				out, err := exec.Command(self, args...).CombinedOutput()
				mu.Lock()
				done++
				if err != nil {
					failed++
					fmt.Printf("%s", out)
					if _, ok := errors.AsType[*exec.ExitError](err); !ok {
						fmt.Println(err)
					}
				}
				fmt.Printf("%d of %d batches, %d with a violation; ", done, need, failed)
				rate(time.Duration(done*perProcess)*length, time.Since(began))
				mu.Unlock()
			}
		})
	}
	for i := range need {
		work <- i
	}
	close(work)
	wg.Wait()
	return failed == 0
}
