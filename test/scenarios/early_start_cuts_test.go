package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"quorate/test/lab/box"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// earlyStartCuts cut the power in each phase of each way to start a VM before its disks are copied.
func earlyStartCuts() []scenario {
	const story = " loses the power of its node as it is staged, starts, is copied, leaves its source and is merged"
	return []scenario{
		{name: "cuts-restore", nodes: 2, fresh: true, holds: true, play: cutRestore, story: "a restored VM" + story},
		{name: "cuts-site-failover", nodes: 2, fresh: true, holds: true, play: cutSiteFailover, story: "a replica that takes over" + story},
		{name: "cuts-replica-test", nodes: 2, fresh: true, holds: true, play: cutReplicaTest, story: "the test of a replica" + story},
		{name: "cuts-import", nodes: 2, fresh: true, holds: true, play: cutImport, story: "a VM that is imported from one node's disk" + story},
		{
			name: "cuts-exchange", nodes: 2, fresh: true, holds: true, play: cutExchange,
			story: "a restore loses the power of its node when the VM that it replaces is in the trash, and that VM returns",
		},
	}
}

// building keeps labs that start together from compiling the same packages side by side.
var building sync.Mutex

// programsWithHolds returns a directory of the scenario's own, because all labs with the same programs share their holds.
func programsWithHolds(t *testing.T) string {
	building.Lock()
	defer building.Unlock()
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-tags", "holds", "-o", bin+"/", "quorate/cmd/...").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v: %s", err, out)
	}
	if err := os.Mkdir(filepath.Join(bin, "holds"), 0o755); err != nil {
		t.Fatal(err)
	}
	return bin
}

// earlyStart is a command that runs a VM with the lab's guest before its disks are copied.
type earlyStart struct {
	*stage.Stage
	vm, operation string
	command       []string
	// earlier has what the guest acknowledged at another site.
	earlier guest.Console
}

// hold stops the next daemon that reaches a step with the VM. reached waits for that.
func (e earlyStart) hold(step string) (reached func()) {
	path := filepath.Join(e.Lab.Program("s1", "holds"), step+"."+e.vm)
	e.Check(os.WriteFile(path, nil, 0o600))
	return func() {
		e.Eventually("a node has reached the step "+step, func() error { _, err := os.Stat(path + ".held"); return err })
	}
}

// inBackground runs the command on s1, whose power may be cut meanwhile.
func (e earlyStart) inBackground() (ended <-chan struct{}) {
	done := make(chan struct{})
	argv := slices.Concat([]string{e.Lab.Program("s1", "clusterctl")}, e.command, []string{"--no-wait", "--bandwidth", "256KiB"})
	go func() {
		defer close(done)
		_, _ = e.Lab.Exec(context.Background(), "s1", argv, box.Stdio{Out: io.Discard, Err: os.Stderr}) // the phases check its effects
	}()
	return done
}

func (e earlyStart) owner(from string) (node string) {
	for _, g := range e.MustStatus(from).Groups {
		if g.Name == e.vm {
			node = g.Owner
		}
	}
	return node
}

// cut cuts a node's power until the VM has left it.
func (e earlyStart) cut(node string) {
	e.Kill(node)
	e.Eventually(node+" is down, and has no VM", func() error {
		st, err := e.StatusOf(e.Other(node))
		if err == nil && (st.Node(node) != "down" || e.owner(e.Other(node)) == node) {
			err = errors.New("not yet")
		}
		return err
	})
	e.Start(node)
	e.Eventually(node+" has its volume again", func() error {
		st, err := e.StatusOf(node)
		e.Release(node, st)
		if err != nil {
			return err
		} else if volumes := e.Must(node, "csv", "list", "-o", "json"); st.Node(node) != "up" || strings.Count(volumes, `"direct"`) < 2 {
			return fmt.Errorf("it is %s: %s", st.Node(node), volumes)
		}
		return nil
	})
}

func (e earlyStart) cutEachPhase(system string) {
	if e.vm != stage.Machine {
		e.Follow(e.vm)
	}
	staged := e.hold(e.operation)
	ended := e.inBackground()
	staged()
	e.cut("s1")
	<-ended

	starts := e.hold("start")
	leavesSource := e.hold("disk-copy-end")
	merges := e.hold("merge")
	ended = e.inBackground()
	starts()
	e.cut(e.owner("s1"))
	<-ended
	e.Counts()

	if percent := copyPercent(e.Stage, "s1"); percent < 0 || percent == 100 {
		e.Fatalf("the copy is at %d %%, want it in progress", percent)
	}
	e.cut(e.owner("s1"))
	e.Counts()

	for _, reached := range []func(){leavesSource, merges} {
		for copyPercent(e.Stage, "s1") >= 0 && copyPercent(e.Stage, "s1") < 90 {
			e.Counts()
		}
		reached()
		e.Counts()
		e.cut(e.owner("s1"))
		e.Counts()
	}
	e.Eventually("the VM has a plain disk", func() error {
		if out, _ := e.Sh("s1", "ls /ClusterStorage/"+volume+"/"+e.vm+"/checkpoints"); strings.TrimSpace(out) != "index.json" {
			return errors.New(out)
		}
		return nil
	})
	e.Counts()
	e.Must("s1", "vm", "stop", e.vm)
	said := guest.Merge(e.earlier, e.Console())
	if lost := guest.Lost(said, e.RecordsOf(e.vm)); len(lost)+len(said.Faults) > 0 {
		e.Fatalf("lost: %v; the guest reports %v", lost, said.Faults)
	}
	if now, _ := e.Sh("s1", "head -c 64M /ClusterStorage/"+volume+"/"+e.vm+"/disk0.raw | sha256sum"); now != system {
		e.Fatalf("the VM's system has the checksum %s, want %s", now, system)
	}
	e.Tell("%d acknowledged writes over %d starts of the guest, none lost", len(said.Ticks), len(said.Boots))
}

// restoreOverStoppedVM prepares a restore that replaces the lab's VM.
func restoreOverStoppedVM(s *stage.Stage) earlyStart {
	s.Create()
	s.Furnish()
	target := filepath.Join(s.Lab.Dir(), "nas")
	s.Check(os.Mkdir(target, 0o700))
	s.Must("s1", "backup", "target", "add", target)
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s1", "backup", "run", stage.Machine)
	command := []string{"backup", "restore", stage.Machine, "--replace", "--yes", "--start"}
	return earlyStart{Stage: s, vm: stage.Machine, operation: "restore", command: command}
}

func cutRestore(s *stage.Stage) {
	restoreOverStoppedVM(s).cutEachPhase(systemSum(s))
}

func cutExchange(s *stage.Stage) {
	e := restoreOverStoppedVM(s)
	inTheTrash := e.hold("exchange")
	ended := e.inBackground()
	inTheTrash()
	if out, code := s.Sh("s2", "ls /ClusterStorage/"+volume+"/"+e.vm); code == 0 {
		s.Fatalf("the VM's directory has %s before the cut, want it in the trash", out)
	}
	e.cut("s1")
	<-ended
	s.Eventually("an event says that the VM has left the trash", func() error {
		if events := s.Must("s2", "events", "-o", "json"); !strings.Contains(events, `"trash-restored"`) {
			return errors.New(events)
		}
		return nil
	})
	s.Must("s2", "vm", "start", e.vm)
	s.Counts()

	s.Must("s2", "vm", "stop", e.vm)
	s.Must("s2", "trash", "set", "--keep", "off")
	s.Must("s2", "backup", "restore", e.vm, "--replace", "--yes")
	s.Must("s2", "vm", "start", e.vm)
	s.Counts()
	if out, _ := s.Sh("s1", "cd /ClusterStorage/"+volume+" && ls -d ."+e.vm+".deleted-* 2>/dev/null"); out != "" {
		s.Fatalf("a restore without the trash has left %s", out)
	}
}

func stoppedReplica(a *stage.Stage) (b *stage.Stage) {
	b, _ = twoSites(a, 2, "1h")
	a.Must("s1", "vm", "stop", stage.Machine)
	a.Must("s1", "replica", "sync", stage.Machine)
	return b
}

func cutSiteFailover(a *stage.Stage) {
	command := []string{"replica", "failover", stage.Machine, "--yes", "--force"}
	earlyStart{stoppedReplica(a), stage.Machine, "restore", command, a.Console()}.cutEachPhase(systemSum(a))
}

func cutReplicaTest(a *stage.Stage) {
	command := []string{"replica", "test", stage.Machine}
	earlyStart{stoppedReplica(a), stage.Machine + "-test", "restore", command, a.Console()}.cutEachPhase(systemSum(a))
}

// cutImport makes the VM wait for s1, and read through it, whenever it runs on s2.
func cutImport(s *stage.Stage) {
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	const file = "/var/lib/quorate/sql.vhdx"
	if out, code := s.Sh("s1", "qemu-img convert -O vhdx -o block_size=1M "+stage.GuestImage()+" "+file+" && sync"); code != 0 {
		s.Fatalf("qemu-img: %s", out)
	}
	system, _ := s.Sh("s1", "head -c 64M "+stage.GuestImage()+" | sha256sum")
	command := append([]string{"vm", "import", file}, importFlags...)
	earlyStart{Stage: s, vm: stage.Machine, operation: "import", command: command}.cutEachPhase(system)
}
