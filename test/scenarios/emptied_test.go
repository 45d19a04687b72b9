package scenarios

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"quorate/test/lab"
	"quorate/test/stage"
)

// The twenty VMs that leave a node, and their link. It is slow enough to be the bottleneck even with
// emulation and few CPUs.
const (
	leaving     = 20
	leavingLink = 50_000_000 / 8 // bytes a second
	// leavingShare is the minimum link utilization, from the command to the last VM's arrival. 0.95 was
	// reached on two otherwise idle CPUs; the rest is the overhead of Ethernet, IP, TCP and TLS.
	leavingShare = 0.75
)

// migrateTwentyVMs migrates twenty VMs off a node, and checks that each runs once on the other node, that nothing is
// left, and that the link was used efficiently.
func migrateTwentyVMs(s *stage.Stage) {
	s.Create()
	s.Furnish()
	for i := range leaving - 1 {
		s.AddMachine(fmt.Sprintf("m%02d", i+1))
	}
	s.Must("s1", "network", "set", "192.168.101.0/24", "--migration-order", "1")
	s.Check(s.Lab.LimitLink("s2", lab.Migration, leavingLink))
	s.Tell("%d VMs run on s1", leaving)
	migrateAllOffS1(s)
	s.Eventually("all run on s2", func() error {
		st := s.MustStatus("s2")
		moved := 0
		for _, g := range st.Groups {
			if g.Owner == "s2" && g.State == "online" && (g.Name == stage.Machine || strings.HasPrefix(g.Name, "m")) {
				moved++
			}
		}
		if moved != leaving {
			return fmt.Errorf("%d VMs run on s2: %+v", moved, st.Groups)
		}
		return nil
	})
	s.Eventually("no process is left on s1", func() error {
		if n := s.ProcessesOf("s1", ""); n > 0 {
			return fmt.Errorf("%d processes", n)
		}
		return nil
	})
	s.Counts()
	s.Verify()
}

// migrateAllOffS1 migrates all VMs off s1, and returns the link utilization.
func migrateAllOffS1(s *stage.Stage) {
	stop, idle := make(chan struct{}), make(chan [2]time.Duration)
	go func() { idle <- measureLinkIdle(s, stop) }()
	began := time.Now()
	s.Must("s1", "live-migrate", "--from", "s1", "--all")
	took := time.Since(began)
	close(stop)
	var moves []struct {
		VM, Result string
		Bytes      int64
		AtMs       int64 `json:"at_ms"`
		TotalMs    int64 `json:"total_ms"`
	}
	s.Check(json.Unmarshal([]byte(s.Must("s1", "migration", "list", "-o", "json")), &moves))
	var bytes int64
	for _, m := range moves {
		s.Tell("%s: %s, %d MiB in %d ms", m.VM, m.Result, m.Bytes>>20, m.TotalMs)
		bytes += m.Bytes
	}
	share := float64(bytes) / took.Seconds() / leavingLink
	waited := <-idle
	s.Tell("%d VMs, %d MiB in %.1f s: %.1f %% of a link of %d Mbit/s, which was idle for %.1f s before the first VM and %.1f s later",
		len(moves), bytes>>20, took.Seconds(), 100*share, leavingLink*8/1_000_000, waited[0].Seconds(), waited[1].Seconds())
	if share < leavingShare {
		s.Fatalf("link utilization = %.1f %%, want at least %.0f %%", 100*share, 100*leavingShare)
	}
}

// measureLinkIdle measures how long the link was nearly idle, before and after its first use, until stop is closed.
func measureLinkIdle(s *stage.Stage, stop <-chan struct{}) (idle [2]time.Duration) {
	const every = 100 * time.Millisecond
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	before, err := s.Lab.Carried("s2", lab.Migration)
	if err != nil {
		return idle
	}
	last, used := time.Now(), 0
	for {
		select {
		case <-stop:
			return idle
		case <-ticker.C:
		}
		now, err := s.Lab.Carried("s2", lab.Migration)
		if err != nil {
			return idle
		}
		if passed := time.Since(last); float64(now-before) < 0.1*leavingLink*passed.Seconds() {
			idle[used] += passed
		} else {
			used = 1
		}
		before, last = now, time.Now()
	}
}
