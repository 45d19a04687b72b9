package scenarios

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/chaos/rig"
	"quorate/test/stage"
)

// fleet is ten VMs with the guest of package rig, which checks its last acknowledged write before each new one. A VM's name
// begins with its priority.
type fleet struct {
	*stage.Stage
	names    []string
	consoles *rig.Consoles
	reports  map[string][]rig.Report
}

func newFleet(s *stage.Stage) (f *fleet, cleanUp func()) {
	dir, err := os.MkdirTemp("/var/tmp", "fleet")
	s.Check(err)
	f = &fleet{Stage: s, consoles: (&rig.Rig{Lab: s.Lab}).Consoles(), reports: map[string][]rig.Report{}}
	image := filepath.Join(dir, "guest.raw")
	s.Check(rig.WriteGuest(image, 0))
	s.Create()
	s.Must("s1", "cluster", "set", "--sensitivity", "wan") // ten saves at once must not cause a failover on a small computer
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	for i := range 10 {
		priority, node := []string{"medium", "high", "low"}[i%3], s.Lab.Nodes()[i%2]
		name := fmt.Sprint(priority, i)
		s.Must(node, "vm", "create", name, "--image", image, "--memory", "32MiB", "--tag", "fleet", "--tag", priority)
		s.Must(node, "vm", "add", name)
		s.Must(node, "group", "set", name, "--priority", priority)
		f.names = append(f.names, name)
	}
	s.Must("s1", "vm", "start", "--tag", "fleet")
	f.awaitWrites()
	return f, func() {
		f.consoles.Close()
		s.Check(os.RemoveAll(dir))
	}
}

func (f *fleet) poll() {
	for _, out := range f.consoles.Poll() {
		f.reports[out.VM] = append(f.reports[out.VM], out.Reports...)
	}
}

func (f *fleet) awaitWrites() {
	f.poll()
	for _, name := range f.names {
		before := len(f.reports[name])
		f.Eventually(name+" writes", func() error {
			f.poll()
			if len(f.reports[name]) < before+3 {
				return fmt.Errorf("it has reported %d times, and %d before", len(f.reports[name]), before)
			}
			return nil
		})
	}
}

// checkWrites checks that each guest has booted the given number of times, and has always found its last acknowledged write.
func (f *fleet) checkWrites(boots func(name string) int) {
	for _, name := range f.names {
		var last rig.Record
		booted := 0
		for _, r := range slices.Compact(slices.Clone(f.reports[name])) {
			if r.Kind == rig.Booted {
				booted++
			}
			if r.Kind != rig.Written && r.Kind != rig.Booted || r.Parent != last && r.Record != last {
				f.Fatalf("%s reports %c %v after its write %v", name, r.Kind, r.Record, last)
			}
			last = r.Record
		}
		if booted != boots(name) {
			f.Fatalf("%s has booted %d times, want %d", name, booted, boots(name))
		}
	}
}

func (f *fleet) query(into any, args ...string) {
	f.Check(json.Unmarshal([]byte(f.Must("s1", append(args, "-o", "json")...)), into))
}

// owners describes the state and the owner of each VM.
func (f *fleet) owners() string {
	var all []struct{ Name, Owner, State string }
	f.query(&all, "vm", "list", "--tag", "fleet")
	return fmt.Sprint(all)
}

// shutDown shuts the cluster down, and compares the time with the estimate.
func (f *fleet) shutDown(more ...string) {
	var plan struct {
		EstimateMS int64 `json:"estimate_ms"`
		LongestMS  int64 `json:"longest_ms"`
		Measured   bool
	}
	var done struct {
		TookMS         int64 `json:"took_ms"`
		Saved, Stopped []string
	}
	f.query(&plan, append([]string{"plan", "--shutdown"}, more...)...)
	f.query(&done, append([]string{"cluster", "shutdown"}, more...)...)
	f.poll()
	f.Tell("the shutdown took %v, which is %.2f of the estimate (measured rate: %v); saved %d, stopped %d",
		time.Duration(done.TookMS)*time.Millisecond, float64(done.TookMS)/float64(plan.EstimateMS), plan.Measured,
		len(done.Saved), len(done.Stopped))
	all := done.Saved
	if slices.Contains(more, "--stop") {
		all = done.Stopped
	}
	if len(all) != len(f.names) || done.TookMS > plan.LongestMS {
		f.Fatalf("the shutdown is %+v with the plan %+v, want all VMs down within the longest time", done, plan)
	}
}

// checkOrder checks the priorities of the VMs in the last events that match a pattern.
func (f *fleet) checkOrder(pattern, want string) {
	var priorities []string
	for _, m := range regexp.MustCompile(`(high|medium|low)\d `+pattern).FindAllStringSubmatch(f.Must("s1", "events"), -1) {
		priorities = append(priorities, m[1])
	}
	if got := strings.Join(slices.Compact(priorities[max(len(priorities)-len(f.names), 0):]), " "); got != want {
		f.Fatalf("the events %q have the order %q, want %q", pattern, got, want)
	}
}

func clusterShutDown(s *stage.Stage) {
	f, cleanUp := newFleet(s)
	defer cleanUp()
	before := f.owners()
	s.Must("s1", "vm", "pause", "low2")
	f.shutDown()
	s.Must("s2", "cluster", "shutdown", "--cancel")
	f.awaitWrites()

	f.shutDown()
	f.checkOrder("is saved", "low medium high")
	s.Must("s2", "node", "drain", "--local", "--for", "shutdown", "--force", "save", "--timeout", "1m") // as its unit does
	s.Kill("s2")
	s.Kill("s1")
	s.Start("s1")
	s.Start("s2")
	f.awaitWrites()
	f.checkOrder("continues on", "high medium low")
	f.checkWrites(func(string) int { return 1 })
	s.Eventually("all VMs run where they ran", func() error {
		if now := f.owners(); now != before {
			return fmt.Errorf("they are %s, and were %s", now, before)
		}
		return nil
	})

	f.shutDown("--stop")
	s.Must("s1", "cluster", "shutdown", "--cancel")
	f.awaitWrites()
	f.checkWrites(func(string) int { return 2 })
}

func controlledByTag(s *stage.Stage) {
	f, cleanUp := newFleet(s)
	defer cleanUp()
	s.Must("s1", "vm", "set", "high1", "--memory", "48MiB")
	s.Tell("%s", s.Must("s1", "vm", "restart", "--tag", "HIGH"))
	if shown := s.Must("s2", "vm", "show", "high1"); !strings.Contains(shown, "48 MiB") || strings.Contains(shown, "After the next start") {
		s.Fatalf("the restart has not applied the pending change:\n%s", shown)
	}
	s.Must("s2", "vm", "reset", "medium0", "medium3")
	s.Must("s1", "vm", "pause", "--tag", "low")
	s.Signal("s1", "clusterd", syscall.SIGKILL)
	s.StartDaemon("s1", "clusterd")
	s.Answers("s1")
	f.poll()
	paused := len(f.reports["low2"])
	s.Eventually("the others are saved", func() error {
		if _, errs, code := s.Ctl("s2", "vm", "save", "--tag", "medium"); code != 0 {
			return fmt.Errorf("status %d: %s", code, errs)
		}
		return nil
	})
	out, errs, code := s.Ctl("s2", "vm", "resume", "low5", "medium6")
	f.poll()
	if len(f.reports["low2"]) != paused || code != 4 || !strings.Contains(out, "low5 was resumed") || !strings.Contains(errs, "medium6") {
		s.Fatalf("low2 has reported %d times while it was paused; the resume of a paused and a saved VM has the status %d: %s%s",
			len(f.reports["low2"])-paused, code, out, errs)
	}
	s.Must("s1", "vm", "start", "--tag", "fleet")
	s.Tell("%s", s.Must("s1", "live-migrate", "--tag", "low", "--to", "s2"))
	s.Must("s1", "checkpoint", "create", "--tag", "low", "--name", "before")
	f.awaitWrites()
	f.checkWrites(func(name string) int {
		if strings.HasPrefix(name, "high") || name == "medium0" || name == "medium3" {
			return 2
		}
		return 1
	})
	s.Tell("%s", s.Must("s1", "vm", "list"))
}
