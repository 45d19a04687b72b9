package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"quorate/test/lab/guest"
	"quorate/test/stage"
)

func replicaScenarios() []scenario {
	return []scenario{{
		name: "replica-planned", story: "a writing VM is failed over to a second site and back, without data loss", nodes: 2,
		fresh: true,
		play:  plannedFailover,
	}, {
		name: "replica-test", story: "a replica is test-started at the second site during replication, also after its node has lost power with " +
			"the link cut", nodes: 2, fresh: true,
		play: testFailover,
	}, {
		name: "replica-unplanned", story: "a site is lost, its VM is started from an earlier restore point, and the site learns of that when " +
			"it returns", nodes: 2, fresh: true,
		play: unplannedFailover,
	}}
}

const siteB = "site-b"

// twoSites creates a second cluster, and replicates the VM to it.
func twoSites(a *stage.Stage, nodes int, every string) (b *stage.Stage, line *stage.Line) {
	b, line = a.Beside(nodes)
	a.Create()
	a.Furnish()
	b.Create("--name", siteB)
	b.Must("s1", "csv", "enable")
	b.Must("s1", "csv", "add")
	enrolment := strings.TrimSpace(b.Must("s1", "replica", "peer", "enroll", "--address", b.AddressesAcross()))
	a.Tell("%s", a.Must("s2", "replica", "peer", "add", enrolment, "--address", a.AddressesAcross()))
	refusedWith(a, "works once", "replica", "peer", "add", enrolment)
	a.Must("s1", "replica", "enable", stage.Machine, "--to", strings.ToUpper(siteB), "--every", every)
	a.Tell("%s", a.Must("s1", "replica", "sync", stage.Machine))
	return b, line
}

func refusedWith(s *stage.Stage, want string, args ...string) {
	if out, errs, code := s.Ctl("s1", args...); code == 0 || !strings.Contains(errs, want) {
		s.Fatalf("%v: exit status %d, want a refusal with %q: %s%s", args[:2], code, want, out, errs)
	}
}

// nothingLost compares the disk at one site with the writes that the guest acknowledged at any site.
func nothingLost(at *stage.Stage, sites ...*stage.Stage) {
	var consoles []guest.Console
	for _, s := range sites {
		consoles = append(consoles, s.Console())
	}
	said := guest.Merge(consoles...)
	if lost := guest.Lost(said, at.RecordsOf(stage.Machine)); len(lost) > 0 {
		at.Fatalf("lost: %v", lost)
	}
	at.Tell("%d acknowledged writes over %d starts of the guest, none lost", len(said.Ticks), len(said.Boots))
}

type replicaInfo struct{ Role, Point string }

// syncReplica sends a point, and returns it with the guest's last numbers before and after that.
func syncReplica(s *stage.Stage, node string) (m moment) {
	var r replicaInfo
	s.Counts()
	m.before = s.Console().Last()
	s.Check(json.Unmarshal([]byte(s.Must(node, "replica", "sync", stage.Machine, "-o", "json")), &r))
	s.Counts()
	m.name, m.after = r.Point, s.Console().Last()
	return m
}

// smallIncrement is more than the guest writes in a minute, compressed, and less than its whole disk.
const smallIncrement = 2 << 20

// meter counts all traffic between the sites, because a site also sends scheduled restore points.
type meter struct {
	line *stage.Line
	read int64
}

func newMeter(line *stage.Line) *meter { return &meter{line, line.Carried()} }

// increment fails if the line has carried a whole disk since the last reading.
func (m *meter) increment(s *stage.Stage, what string) {
	before := m.read
	m.read = m.line.Carried()
	s.Tell("%s, the line carried %d bytes", what, m.read-before)
	if m.read-before > smallIncrement {
		s.Fatalf("the link carried %d bytes, want an incremental transfer of at most %v", m.read-before, smallIncrement)
	}
}

func plannedFailover(a *stage.Stage) {
	b, line := twoSites(a, 1, "1h")
	carried := newMeter(line)
	if carried.read <= smallIncrement {
		a.Fatalf("the whole VM took only %d bytes, so a full transfer cannot be distinguished from an increment", carried.read)
	}
	a.Tell("for the whole VM, the link carried %d bytes", carried.read)
	syncReplica(a, "s1")
	carried.increment(a, "for the next point")
	refusedWith(a, "run the command there", "replica", "failover", stage.Machine, "--yes")

	b.Tell("%s", b.Must("s1", "replica", "failover", stage.Machine, "--yes", "--stay-off"))
	nothingLost(b, a)
	refusedWith(a, "belongs to the cluster "+siteB, "vm", "start", stage.Machine)
	b.Must("s1", "vm", "start", stage.Machine)
	syncReplica(b, "s1")
	carried.increment(b, "for the failover and the points in the other direction")

	a.Tell("%s", a.Must("s2", "replica", "failover", stage.Machine, "--yes"))
	if n := b.Processes("s1"); n != 0 {
		b.Fatalf("the VM still has %d processes at the second site", n)
	}
	syncReplica(a, "s1")
	carried.increment(a, "for the return")
	a.Must("s1", "vm", "stop", stage.Machine)
	nothingLost(a, a, b)
	refusedWith(a, "replica disable", "vm", "set", stage.Machine, "--name", "other")
	refusedWith(a, "replica disable", "vm", "delete", stage.Machine, "--yes")

	refusedWith(b, "end the replication there first", "replica", "disable", stage.Machine)
	a.Must("s1", "replica", "disable", stage.Machine)
	b.Eventually("the second site deletes its replica", func() error {
		if _, errs, code := b.Ctl("s1", "replica", "disable", stage.Machine); code != 0 {
			return errors.New(errs)
		}
		return nil
	})
	if out, _ := b.Sh("s1", "find /ClusterStorage/"+volume+"/.replicas -name '*.qcow2'"); out != "" {
		b.Fatalf("replica files after replica disable = %q, want none", out)
	}
	a.Must("s1", "replica", "peer", "remove", siteB)
}

func testFailover(a *stage.Stage) {
	b, line := twoSites(a, 2, "5s")
	carried := newMeter(line)
	earlier := syncReplica(a, "s1")
	b.Tell("%s", b.Must("s2", "replica", "test", stage.Machine, "--point", earlier.name))
	// The replica resumes counting from its restore point, which reveals the contents of its disk.
	var first uint64
	b.AfterBoot("the copy writes", func() error {
		for _, n := range b.Lab.Nodes() {
			out, _ := b.Sh(n, "cat /run/quorate/machines/sql-test/console.log")
			if c, err := guest.ParseConsole(strings.NewReader(out)); err == nil && len(c.Ticks) > 0 {
				first = c.Ticks[0].Seq
				return nil
			}
		}
		return errors.New("its console has no record")
	})
	if first <= earlier.before || first > earlier.after+1 {
		b.Fatalf("the restore point was made between records %d and %d, but the replica continues with %d", earlier.before, earlier.after, first)
	}
	syncReplica(a, "s1")
	carried.increment(a, "while the copy ran")
	b.Must("s1", "vm", "stop", "sql-test")
	b.RecordsOf("sql-test")
	b.Must("s1", "vm", "delete", "sql-test", "--yes")

	// A cut link between the sites does not prevent failover within a site.
	line.Cut()
	_, _, before := a.MustStatus("s2").Owner()
	a.Kill("s1")
	a.MovedTo("s2", before)
	a.Counts()
	a.Eventually("the status reports the link failure", func() error {
		if out, _, _ := a.Ctl("s2", "status"); !strings.Contains(out, "the peer "+siteB+" cannot be reached") {
			return errors.New(out)
		}
		return nil
	})
	a.Start("s1")
	b.Kill("s1") // the node that has been receiving the replica
	line.Mend()
	a.Eventually("a point arrives", func() error {
		if _, errs, code := a.Ctl("s2", "replica", "sync", stage.Machine); code != 0 {
			return errors.New(errs)
		}
		return nil
	})
	carried.increment(a, "after the failover within the site")
	b.Start("s1")
	b.Tell("%s%s", b.Must("s2", "replica", "list"), b.Must("s2", "replica", "points", stage.Machine))
}

func unplannedFailover(a *stage.Stage) {
	b, line := twoSites(a, 1, "1h")
	earlier := syncReplica(a, "s1")
	syncReplica(a, "s1")
	carried := newMeter(line)
	a.Kill("s1")
	a.Kill("s2")
	lost := time.Now()
	refusedWith(b, "--force", "replica", "failover", stage.Machine, "--yes")
	b.Tell("%s", b.Must("s1", "replica", "failover", stage.Machine, "--yes", "--force", "--point", earlier.name, "--stay-off"))
	if has := b.RecordsOf(stage.Machine).Last; has < earlier.before || has > earlier.after {
		b.Fatalf("the restore point ends at record %d, want %d to %d", has, earlier.before, earlier.after)
	}
	b.Must("s1", "vm", "start", stage.Machine)
	b.Tell("the VM was started at the second site %v after the loss of the first", time.Since(lost).Round(time.Second))
	b.Counts()

	// The first site returns, but cannot reach its peer.
	line.Cut()
	boots := len(a.Console().Boots)
	a.Start("s1")
	a.Start("s2")
	a.Eventually("the VM waits for the other site", func() error {
		if out, _, _ := a.Ctl("s1", "status"); !strings.Contains(out, "replica peer confirm "+siteB) ||
			!strings.Contains(out, "does not answer") {
			return errors.New(out)
		}
		return nil
	})
	line.Mend()
	a.Eventually("the first site finds out", func() error {
		var all []replicaInfo
		out, _, _ := a.Ctl("s1", "replica", "list", "-o", "json")
		if err := json.Unmarshal([]byte(out), &all); err != nil || all[0].Role != "standby" {
			return fmt.Errorf("%s: %w", out, err)
		}
		return nil
	})
	if n := len(a.Console().Boots); n != boots || a.Processes("s1")+a.Processes("s2") != 0 {
		a.Fatalf("the VM has started at the first site too")
	}
	a.Eventually("the first site has its volume", func() error {
		if !a.Mounted("s1", "/ClusterStorage/"+volume) || !a.Mounted("s2", "/ClusterStorage/"+volume) {
			return errors.New("it is not mounted")
		}
		return nil
	})
	syncReplica(b, "s1")
	carried.increment(b, "for the points in the other direction")
	a.Tell("%s", a.Must("s1", "replica", "failover", stage.Machine, "--yes", "--stay-off"))
	nothingLost(a, b)
}
