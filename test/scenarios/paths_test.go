package scenarios

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab"
	"quorate/test/stage"
)

// pathPause is the longest time for which a path loss may stall a VM's writes.
const pathPause = 2 * time.Second

// storageNetworks maps the lab's portals to their networks.
var storageNetworks = map[string]string{lab.Portal: lab.Storage, lab.Portal2: lab.Storage2}

// sanPaths covers a SAN with two controllers, each on its own storage network.
func sanPaths() []scenario {
	all := []scenario{
		{
			name: "paths-cable", story: "each storage cable of the VM's node is pulled and reconnected, while another node coordinates",
			play: func(s *stage.Stage) {
				eachPath(s, "s2", "s1", []string{"s2"}, "s2")
			},
		},
		{
			name: "paths-controller", story: "each SAN controller stops responding and returns, while the VM's node coordinates",
			play: func(s *stage.Stage) {
				eachPath(s, "s1", "s1", []string{"s1", "s2"}, lab.SANBox)
			},
		},
		{name: "paths-network", story: "each storage network fails and returns, while another node coordinates", play: func(s *stage.Stage) {
			eachPath(s, "s2", "s1", []string{"s1", "s2"}, "s1", "s2", lab.SANBox)
		}},
		{
			name: "paths-slow-san", story: "every SAN response takes a second on both paths: no path is abandoned or reported as lost",
			play: slowOnBothPaths,
		},
		{
			name: "paths-all-lost", story: "the VM's node loses both paths and uses redirected I/O; when one path returns, I/O is direct again",
			play: allPathsLost,
		},
		{
			name: "paths-start", story: "the portal in the disks' URLs is dead: noded restarts under the VM, the node is fenced, " +
				"and it starts again", play: startWithoutPortal,
		},
		{
			name: "paths-witness", story: "one node is left, with the witness, and loses each of its paths in turn: its VM keeps running",
			play: witnessOnOtherPath,
		},
		{name: "paths-group", story: "a database on a LUN of its own loses each path there, and stays on its node", play: groupOnOtherPath},
	}
	for i := range all {
		all[i].nodes, all[i].twoPaths = 2, true
	}
	return all
}

// sanPath is a row of `san paths`.
type sanPath struct{ Node, Disk, Portal, State string }

func pathsShown(s *stage.Stage, at string) (paths []sanPath) {
	s.Check(json.Unmarshal([]byte(s.Must(at, "san", "paths", "-o", "json")), &paths))
	return paths
}

// awaitPaths waits until some nodes report witness and volume with one active path each, and no path
// as lost but those of the losers over one portal.
func awaitPaths(s *stage.Stage, nodes []string, portal string, losers ...string) {
	s.Eventually("the paths are reported", func() error {
		paths, active := pathsShown(s, nodes[0]), 0
		for _, p := range paths {
			if lost := p.Portal == portal && slices.Contains(losers, p.Node); lost != (p.State == "lost") ||
				!lost && p.State != "active" && p.State != "ready" {
				return fmt.Errorf("%+v", paths)
			}
			if p.State == "active" {
				active++
			}
		}
		if active != 2*len(nodes) || len(paths) != 2*active {
			return fmt.Errorf("%+v", paths)
		}
		return nil
	})
}

// activePortal returns the portal through which a node uses the volume or the witness, followed by the other
// portal.
func activePortal(s *stage.Stage, node string, witness bool) []string {
	disk := s.MustStatus(node).Quorum.Witness.Disk
	if slices.ContainsFunc(pathsShown(s, node), func(p sanPath) bool {
		return p.Node == node && (p.Disk == disk) == witness && p.State == "active" && p.Portal == lab.Portal
	}) {
		return []string{lab.Portal, lab.Portal2}
	}
	return []string{lab.Portal2, lab.Portal}
}

// eachPath cuts the links of some boxes, first on the network that the VM's node uses and then on the other,
// so that the node must fail over both times.
func eachPath(s *stage.Stage, node, coordinator string, losers []string, boxes ...string) {
	checkVMUnaffected(s, node, func() {
		if showVolume(s, node).Coordinator != coordinator {
			s.Must(node, "csv", "move", volume, "--to", coordinator)
		}
		awaitPaths(s, s.Lab.Nodes(), "")
		pulse, since := s.Pulse(), countEvents(s)
		for _, portal := range activePortal(s, node, false) {
			s.Counts()
			pulse.Longest()
			for _, box := range boxes {
				s.Cut(box, storageNetworks[portal])
			}
			awaitPaths(s, s.Lab.Nodes(), portal, losers...)
			s.Counts()
			lost := pulse.Longest()
			if status := s.Must(node, "status"); !strings.Contains(status,
				"the path to the SAN over "+portal+" is lost on "+strings.Join(losers, ", ")) {
				s.Fatalf("status does not report the path over %s as lost on %v:\n%s", portal, losers, status)
			}
			s.Tell("\n%s", s.Must(node, "san", "paths"))
			for _, box := range boxes {
				s.Heal(box, storageNetworks[portal])
			}
			awaitPaths(s, s.Lab.Nodes(), "")
			back := pulse.Longest()
			s.Tell("the VM's longest pause was %v when %s was lost, and %v when it came back",
				lost.Round(time.Millisecond), portal, back.Round(time.Millisecond))
			if max(lost, back) >= pathPause {
				s.Fatalf("the VM's longest pause = %v, want less than %v", max(lost, back), pathPause)
			}
		}
		s.Eventually("each loss and return is one event, and nothing was redirected", func() error {
			events := since()
			if n := 2 * len(losers); events["san-path-lost"] != n || events["san-path-restored"] != n || events["volume-state"] != 0 {
				return fmt.Errorf("%v", events)
			}
			return nil
		})
		if now := showVolume(s, node).Coordinator; now != coordinator {
			s.Fatalf("coordinator = %s, want %s unchanged", now, coordinator)
		}
	})
}

// countEvents returns a function that counts the events from now on, by their kinds.
func countEvents(s *stage.Stage) func() map[string]int {
	count := func(after uint64) (counts map[string]int, last uint64) {
		counts = map[string]int{}
		for line := range strings.Lines(s.Must("s1", "events", "-o", "json", "--after", fmt.Sprint(after))) {
			var e struct {
				ID   uint64
				Kind string
			}
			s.Check(json.Unmarshal([]byte(line), &e))
			counts[e.Kind]++
			last = e.ID
		}
		return counts, last
	}
	_, last := count(0)
	return func() map[string]int {
		counts, _ := count(last)
		return counts
	}
}

func slowOnBothPaths(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		awaitPaths(s, s.Lab.Nodes(), "")
		before, since := activePortal(s, "s1", false), countEvents(s)
		s.WhileSANIsSlow(time.Second, func() { s.Pass(15 * time.Second) })
		s.Healthy()
		awaitPaths(s, s.Lab.Nodes(), "")
		if now, events := activePortal(s, "s1", false), since(); now[0] != before[0] || events["san-path-lost"] != 0 {
			s.Fatalf("s1 uses portal %s with events %v, want %s unchanged and no lost path", now[0], events, before[0])
		}
	})
}

// awaitAccess waits until the volume has a state on a node.
func awaitAccess(s *stage.Stage, node, state string) {
	s.Eventually(node+" is "+state, func() error {
		v := showVolume(s, s.Other(node))
		for _, on := range v.On {
			if on.Node == node && on.State == state {
				return nil
			}
		}
		return fmt.Errorf("%+v", v)
	})
}

func allPathsLost(s *stage.Stage) {
	is := func(state string) {
		awaitAccess(s, "s2", state)
		s.Counts()
	}
	checkVMUnaffected(s, "s2", func() {
		for _, coordinator := range []string{"s1", "s2"} {
			if showVolume(s, "s1").Coordinator != coordinator {
				s.Must("s1", "csv", "move", volume, "--to", coordinator)
			}
			awaitPaths(s, s.Lab.Nodes(), "")
			portals := activePortal(s, "s2", false)
			s.Cut("s2", lab.Storage, lab.Storage2)
			is("redirected")
			s.Heal("s2", storageNetworks[portals[1]])
			is("direct")
			s.Heal("s2", storageNetworks[portals[0]])
		}
	})
}

func startWithoutPortal(s *stage.Stage) {
	checkVMUnaffected(s, "s2", func() {
		s.Cut(lab.SANBox, lab.Storage)
		awaitPaths(s, s.Lab.Nodes(), lab.Portal, "s1", "s2")
		s.Signal("s2", "noded", syscall.SIGKILL)
		s.StartDaemon("s2", "noded")
		s.Counts()
	})
	_, _, before := s.MustStatus("s1").Owner()
	s.Kill("s2")
	s.MovedTo("s1", before)
	s.Start("s2")
	s.Healthy()
	s.Home("s2")
	s.Counts()
	awaitPaths(s, s.Lab.Nodes(), lab.Portal, "s1", "s2")
	s.Heal(lab.SANBox, lab.Storage)
	awaitPaths(s, s.Lab.Nodes(), "")
}

func witnessOnOtherPath(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		s.Kill("s2")
		alone := []string{"s1"}
		awaitPaths(s, alone, "")
		pulse := s.Pulse()
		for _, portal := range activePortal(s, "s1", true) {
			s.Counts()
			pulse.Longest()
			s.Cut("s1", storageNetworks[portal])
			awaitPaths(s, alone, portal, "s1")
			s.Heal("s1", storageNetworks[portal])
			awaitPaths(s, alone, "")
			s.Tell("the VM's longest pause was %v", pulse.Longest().Round(time.Millisecond))
		}
		s.Start("s2")
	})
}

func groupOnOtherPath(s *stage.Stage) {
	s.Must("s1", "group", "create", "db", "--node", "s1")
	s.Must("s1", "resource", "add", "db", "disk", "--type", "disk", "lun=LABR0003", "mount=/srv/db", "format=ext4")
	s.Must("s1", "resource", "add", "db", "server", "--type", "service", "--needs", "disk", "--looks-alive", "1s", "start="+journalWriter)
	s.Must("s1", "group", "start", "db")
	checkJournal(s, "s1", 0)
	since := countEvents(s)
	lostOf := func(n int) { // of the paths to witness, volume and this LUN
		s.Eventually(fmt.Sprint(n, " paths are lost"), func() error {
			paths := slices.DeleteFunc(pathsShown(s, "s1"), func(p sanPath) bool { return p.Node != "s1" })
			if len(paths) != 6 || len(slices.DeleteFunc(slices.Clone(paths), func(p sanPath) bool { return p.State != "lost" })) != n {
				return fmt.Errorf("%+v", paths)
			}
			return nil
		})
	}
	for _, network := range []string{lab.Storage, lab.Storage2} {
		lostOf(0)
		s.Cut("s1", network)
		lostOf(3)
		checkJournal(s, "s1", lastAcknowledgedOn(s, "s1"))
		s.Heal("s1", network)
	}
	lostOf(0)
	if events := since(); events["resource-failed"]+events["resource-restarted"]+events["group-moved"] > 0 {
		s.Fatalf("events = %v, want no resource failure, restart or group move", events)
	}
	s.Must("s1", "group", "stop", "db")
	s.Must("s1", "group", "remove", "db")
}
