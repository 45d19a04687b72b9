package scenarios

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

var soakVolumes = flag.Int("soak-volumes", 0, "how many `times` the coordinator of a busy machine's volume is taken away")

// loss is one way to lose the coordinator of a volume.
type loss struct {
	name string
	// This function takes down node, which coordinates the volume, and returns when the volume has a
	// coordinator again. home means that the VM runs on that node.
	do   func(s *stage.Stage, node string, home bool)
	undo func(s *stage.Stage, node string)
	// ends means that this loss may kill a VM on that node.
	ends bool
}

// losses are played in turn, the second row after the first.
func losses() [2][]loss {
	coordinatedElsewhere := func(s *stage.Stage, node string) { awaitCoordinator(s, s.Other(node)) }
	moved := loss{
		name: "the volume is moved away",
		do: func(s *stage.Stage, node string, _ bool) {
			s.Must(node, "csv", "move", volume, "--to", s.Other(node))
			coordinatedElsewhere(s, node)
		},
	}
	cutOff := func(name string, ends bool, wait func(s *stage.Stage, node string), networks ...string) loss {
		return loss{
			name: name, ends: ends,
			do:   func(s *stage.Stage, node string, _ bool) { s.Cut(node, networks...); wait(s, node) },
			undo: func(s *stage.Stage, node string) { s.Heal(node, networks...) },
		}
	}
	san := cutOff("it is cut off the SAN", true, coordinatedElsewhere, lab.Storage)
	split := cutOff("it is cut off the other node", true, awaitWinner, lab.Clients, lab.Migration)
	return [2][]loss{
		{
			{
				name: "its power is cut", ends: true,
				do:   func(s *stage.Stage, node string, _ bool) { s.Kill(node); coordinatedElsewhere(s, node) },
				undo: (*stage.Stage).Start,
			},
			moved,
			{
				name: "all that runs there hangs", ends: true,
				do:   func(s *stage.Stage, node string, _ bool) { s.Hang(node); coordinatedElsewhere(s, node) },
				undo: (*stage.Stage).Wake,
			},
			san, split,
		},
		{
			{name: "its noded is killed", do: nodedKilled},
			moved,
			{
				name: "its noded hangs", ends: true,
				do:   func(s *stage.Stage, node string, _ bool) { s.Freeze(node, "noded"); coordinatedElsewhere(s, node) },
				undo: func(s *stage.Stage, node string) { s.Thaw(node, "noded") },
			},
			san, split,
		},
	}
}

// nodedKilled kills noded. If the VM runs on that node, the next noded starts immediately and takes over from
// the holder; otherwise it starts once the other node coordinates.
func nodedKilled(s *stage.Stage, node string, home bool) {
	s.Signal(node, "noded", syscall.SIGKILL)
	if !home {
		awaitCoordinator(s, s.Other(node))
	}
	s.StartDaemon(node, "noded")
	if home {
		awaitCoordinator(s, node)
	}
}

// awaitWinner waits until one of two sides has quorum and coordinates the volume. It ends the wait for a loser that runs the VM.
func awaitWinner(s *stage.Stage, _ string) {
	winner := awaitOneSide(s)
	if loser := s.Other(winner); s.Processes(loser) > 0 {
		s.FenceNow(winner, loser)
	}
	s.Eventually(winner+" coordinates the volume alone", func() error {
		st, err := s.StatusOf(winner)
		if err != nil {
			return err
		}
		if v := st.Volumes[0]; v.Coordinator != winner || v.State != "online" || st.Node(s.Other(winner)) == "up" {
			return fmt.Errorf("the volume is %+v, and the nodes are %+v", v, st.Nodes)
		}
		return nil
	})
}

// TestSoakVolumes repeatedly kills a volume's coordinator under a writing VM, and then lets both nodes write
// to its files at once. Each time, all acknowledged writes must survive, the volume check must pass, and the
// VM may restart only if its own node was lost. `make soak SUITE=volumes` runs it.
func TestSoakVolumes(t *testing.T) {
	if *soakVolumes == 0 {
		skip.OnRequest(t, "only where --soak-volumes says how often")
	}
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	s.Healthy()
	t.Run("coordinator-lost", func(t *testing.T) {
		lose(s.In(t), *soakVolumes)
	})
	for _, sc := range writerScenarios() {
		t.Run(sc.name, func(t *testing.T) { sc.play(s.In(t)); s.In(t).Healthy() })
	}
	if !t.Failed() {
		s.Verify()
	}
}

// lose kills the coordinator the given number of times, alternating between the VM's node and the other.
// During the first series of losses the VM writes to new blocks, and during the second it overwrites.
func lose(s *stage.Stage, times int) {
	pulse := s.Pulse()
	rows := losses()
	pauses := map[string][]time.Duration{}
	for i := range times {
		row, space := rows[i/(2*len(rows[0]))%2], "new space"
		if i >= 2*len(rows[0]) {
			awaitRegionWritten(s)
			space = "overwriting"
		}
		l := row[i%len(row)]
		d, again := l.play(s, pulse, i+1, i%2 == 1)
		how := "it ran on, " + space
		if again {
			how = "it was started again"
		}
		for _, k := range []string{l.name + "; " + how, how, "all"} {
			pauses[k] = append(pauses[k], d)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(pauses)) {
		ds := pauses[k]
		slices.Sort(ds)
		s.Tell("%s: %d times, the VM's writes paused for %d ms (p50) to %d ms",
			k, len(ds), ds[(len(ds)-1)/2].Milliseconds(), ds[len(ds)-1].Milliseconds())
	}
	s.Tell("%s", s.Must("s1", "csv", "show", volume))
}

// awaitRegionWritten waits until the VM has written its whole region.
func awaitRegionWritten(s *stage.Stage) {
	for s.Console().Last() <= guest.Slots {
		s.Counts()
	}
}

// play runs one loss. It returns the longest pause of the VM's writes, and whether the VM was restarted.
func (l loss) play(s *stage.Stage, pulse *stage.Pulse, n int, atHome bool) (pause time.Duration, again bool) {
	host, _, _ := s.MustStatus("s1").Owner()
	node := s.Other(host)
	if atHome {
		node = host
	}
	makeCoordinator(s, node)
	s.Counts()
	boots := len(s.Console().Boots)
	s.Tell("%d: %s coordinates, the VM runs on %s; %s", n, node, host, l.name)
	pulse.Longest()
	l.do(s, node, atHome)
	s.Counts()
	during := pulse.Longest()
	if l.undo != nil {
		l.undo(s, node)
	}
	s.Healthy()
	after := pulse.Longest()
	now, _, _ := s.MustStatus("s1").Owner()
	began := len(s.Console().Boots) - boots
	if began > 1 || began == 1 && (now == host || !l.ends) {
		s.Fatalf("round %d: the VM restarted %d times and went from %s to %s, want at most one restart, on another node after a fatal fault",
			n, began, host, now)
	}
	s.Acknowledged()
	found := s.Must(now, "csv", "check", volume)
	s.Tell("%d: the VM's writes paused for %d ms, and %d ms on the way back; it runs on %s, with %d acknowledged writes, none lost; %s",
		n, during.Milliseconds(), after.Milliseconds(), now, s.Console().Last(), strings.TrimSpace(found))
	return max(during, after), began > 0
}
