package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"quorate/test/stage"
)

// sizeOf returns the volume's size in bytes.
func sizeOf(s *stage.Stage) int64 {
	var v struct {
		Size int64 `json:"size"`
	}
	s.Check(json.Unmarshal([]byte(s.Must("s1", "csv", "show", volume, "-o", "json")), &v))
	return v.Size
}

// coordinatorPort is where noded listens for the clients of volumes.
const coordinatorPort = "7401"

// pidOf returns the PID of the VM's process on a node.
func pidOf(s *stage.Stage, node string) string {
	pid, code := s.Sh(node, "pgrep -f 'qemu-system.*guest="+stage.Machine+"' | head -1")
	if code != 0 || pid == "" {
		s.Fatalf("%s has no process of the VM", node)
	}
	return pid
}

// smallestDisk returns the smallest available disk.
func smallestDisk(s *stage.Stage) string {
	var disks []struct {
		Name, Role string
		Size       int64
	}
	s.Check(json.Unmarshal([]byte(s.Must("s1", "disk", "list", "-o", "json")), &disks))
	best := -1
	for i, d := range disks {
		if d.Role == "available" && (best < 0 || d.Size < disks[best].Size) {
			best = i
		}
	}
	if best < 0 {
		s.Fatalf("no disk is free: %+v", disks)
	}
	return disks[best].Name
}

// operationScenarios covers volume administration under a running VM.
func operationScenarios() []scenario {
	return []scenario{
		{
			name: "volume-grown", story: "the volume's LUN is enlarged, and the volume grows while the VM runs", nodes: 2,
			play: volumeGrown,
		},
		{
			name: "volume-handed-over", story: "the volume's coordinator moves back and forth, and no command that needs the volume fails",
			nodes: 2, fresh: true, play: volumeHandedOver,
		},
		{
			name: "volume-unmapped", story: "the volume returns freed space to a thin SAN while the VM runs, also after its coordinator is lost",
			nodes: 2, fresh: true,
			play: volumeUnmapped,
		},
		{
			name: "volume-maintenance", story: "the volume is closed for maintenance, with its VM stopped; " +
				"a node boots meanwhile and leaves the volume alone; then both return to service", nodes: 2,
			play: volumeMaintenance,
		},
		{
			name: "volume-removed", story: "the volume is removed from the cluster, and added again with all its contents", nodes: 2, fresh: true,
			play: volumeRemoved,
		},
		{
			name: "volume-held-up", story: "a node with an open file loses only its connection to the coordinator: " +
				"it keeps its lease and the LUN, so other users of the file wait; then the node is given up, and the volume continues", nodes: 2,
			play: volumeHeldUp,
		},
		{
			name: "volume-full", story: "the volume fills up under the running VM, which is paused, and resumes automatically when space is freed",
			nodes: 2, fresh: true,
			play: volumeFull,
		},
	}
}

func volumeGrown(s *stage.Stage) {
	s.Home("s1")
	const by = 1 << 30
	before := sizeOf(s)
	if _, errs, code := s.Ctl("s1", "csv", "grow", volume); code != 4 {
		s.Fatalf("csv grow before the LUN grew: status %d, stderr %q, want 4", code, errs)
	}
	s.GrowLUN("V", by)
	s.Healthy()
	s.Tell("%s", s.Must("s2", "csv", "grow", volume))
	if got := sizeOf(s) - before; got != by {
		s.Fatalf("the volume grew by %d bytes, want %d", got, by)
	}
	s.Counts() // new space is first allocated beyond the old end of the volume
	s.Home("s2")
	s.Counts()
	to := s.Other(showVolume(s, "s1").Coordinator)
	s.Must("s1", "csv", "move", volume, "--to", to)
	s.Eventually("the volume keeps its size under the next coordinator", func() error {
		if got := sizeOf(s) - before; got != by {
			return fmt.Errorf("the volume has %d bytes more than before", got)
		}
		return nil
	})
	s.Counts()
	s.Tell("%s", s.Must("s2", "csv", "check", volume))
}

func volumeHandedOver(s *stage.Stage) {
	s.Create()
	s.Furnish()
	first := showVolume(s, "s1").Coordinator
	script := fmt.Sprintf(`(for round in $(seq 10); do for to in %s %s; do clusterctl csv move %s --to $to || exit; done; done) >/dev/null &
		mover=$! status=0
		while kill -0 $mover 2>/dev/null; do
			{ clusterctl vm create passing --disk-size 1MiB --memory 32MiB && clusterctl vm delete passing --yes; } >/dev/null || status=1
		done
		wait $mover && exit $status`, s.Other(first), first, volume)
	if out, code := s.Sh("s1", script); code != 0 {
		s.Fatalf("commands failed during the moves: %s", out)
	}
	s.Counts()
}

func volumeMaintenance(s *stage.Stage) {
	s.Home("s1")
	if _, errs, code := s.Ctl("s1", "csv", "maintenance", "on", volume); code != 4 || !strings.Contains(errs, stage.Machine) {
		s.Fatalf("csv maintenance on with a running VM: status %d, stderr %q, want 4 and the VM's name", code, errs)
	}
	s.Counts()
	s.Tell("%s", s.Must("s2", "csv", "maintenance", "on", volume, "--stop"))
	closed := func() error {
		for _, n := range s.Lab.Nodes() {
			for _, on := range showVolume(s, n).On {
				if on.State != "maintenance" {
					return fmt.Errorf("%s reports the volume as %s on %s", n, on.State, on.Node)
				}
			}
			if s.Processes(n) > 0 || s.Mounted(n, "/ClusterStorage/"+volume) {
				return fmt.Errorf("%s has a process of the VM, or the volume mounted", n)
			}
		}
		return nil
	}
	s.Check(closed())
	s.Tell("%s", s.Must("s1", "csv", "check", volume, "--repair"))
	s.Eventually("the volume is closed after the repair", closed)
	other := s.Other(showVolume(s, "s1").Coordinator)
	for _, n := range []string{other, s.Other(other)} {
		s.Kill(n)
		s.Eventually(n+" is down", func() error {
			st, err := s.StatusOf(s.Other(n))
			if err == nil && st.Node(n) != "down" {
				err = fmt.Errorf("the state is %s", st.Node(n))
			}
			return err
		})
		s.Start(n)
		s.Eventually("the volume is closed on every node", func() error {
			now := s.MustStatus(s.Other(n))
			s.Release(s.Other(n), now)
			if st := now.Node(n); st != "up" {
				return fmt.Errorf("%s is %s", n, st)
			}
			return closed()
		})
	}
	s.Tell("%s", s.Must("s1", "csv", "check", volume))
	if _, errs, code := s.Ctl("s1", "vm", "start", stage.Machine); code != 4 {
		s.Fatalf("vm start on a volume in maintenance: status %d, stderr %q, want 4", code, errs)
	}
	s.Tell("%s", s.Must("s1", "csv", "maintenance", "off", volume))
	s.Counts()
}

func volumeRemoved(s *stage.Stage) {
	s.Create()
	s.Furnish()
	if _, errs, code := s.Ctl("s1", "csv", "remove", volume); code != 4 || !strings.Contains(errs, stage.Machine) {
		s.Fatalf("csv remove with a VM on the volume: status %d, stderr %q, want 4 and the VM's name", code, errs)
	}
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s1", "vm", "remove", stage.Machine)
	var gone struct{ Disk string }
	s.Check(json.Unmarshal([]byte(s.Must("s1", "csv", "remove", volume, "-o", "json")), &gone))
	for _, n := range s.Lab.Nodes() {
		if s.Mounted(n, "/ClusterStorage/"+volume) {
			s.Fatalf("%s still has the removed volume mounted", n)
		}
	}
	if _, errs, code := s.Ctl("s2", "csv", "add", gone.Disk); code == 0 || !strings.Contains(errs, "--keep") {
		s.Fatalf("csv add of the removed volume's disk: status %d, stderr %q, want a refusal that suggests --keep", code, errs)
	}
	s.Tell("%s", s.Must("s2", "csv", "add", gone.Disk, "--keep"))
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	s.Tell("%s", s.Must("s1", "csv", "check", volume))
}

func volumeHeldUp(s *stage.Stage) {
	const file = "/ClusterStorage/" + volume + "/held"
	s.Home("s1")
	makeCoordinator(s, "s1")
	if out, code := s.Sh("s2", "(exec 3>"+file+"; echo s2 >&3; exec sleep 600) > /dev/null 2>&1 < /dev/null & until test -s "+file+
		"; do sleep 0.1; done"); code != 0 {
		s.Fatalf("opening a file on s2 failed: %s", out)
	}
	_, _, before := s.MustStatus("s1").Owner()
	boots := len(s.Console().Boots)
	s.DropPort("s2", coordinatorPort)
	began := time.Now()
	if out, code := s.Sh("s1", "timeout 90 sh -c 'echo s1 >> "+file+"'"); code != 0 {
		s.Fatalf("the other user of the file is still blocked: exit status %d, %s", code, out)
	}
	took := time.Since(began)
	s.Tell("the other user of the file waited %v", took.Round(100*time.Millisecond))
	if took < 10*time.Second {
		s.Fatalf("the access did not wait for the isolated node")
	}
	s.Counts()
	if out := s.Must("s1", "events"); !strings.Contains(out, "node s2 is down: s2 blocks "+volume) {
		s.Fatalf("the events do not report that s2 is down because it blocks the volume: %s", out)
	}
	if _, _, epoch := s.MustStatus("s1").Owner(); epoch != before || len(s.Console().Boots) != boots {
		s.Fatalf("the VM on s1 was restarted")
	}
	s.PassPort("s2", coordinatorPort)
	s.Sh("s2", "pkill -f 'sleep 600'")
	s.Healthy()
	s.Eventually("s2 reads the data that s1 wrote", func() error { // the volume is attached again
		if out, _ := s.Sh("s2", "cat "+file); !strings.HasSuffix(out, "s1") {
			return fmt.Errorf("read %q", out)
		}
		return nil
	})
	s.Sh("s2", "rm "+file)
}

func volumeFull(s *stage.Stage) {
	const dir = "/ClusterStorage/" + volume
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", smallestDisk(s), "--name", volume)
	s.Run()
	pid := pidOf(s, "s1")
	if out, code := s.Sh("s2", "head -c 8M /dev/urandom > "+dir+"/other && sync "+dir+"/other && sha256sum "+dir+
		"/other > /run/other"); code != 0 {
		s.Fatalf("writing a file on s2 failed: %s", out)
	}
	if out, code := s.Sh("s2", "dd if=/dev/zero of="+dir+"/filler bs=1M"); code == 0 || !strings.Contains(out, "No space left") {
		s.Fatalf("filling the volume printed %q, want a failure with \"No space left\"", out)
	}
	s.Tell("the volume is full")
	s.Eventually("the VM is paused", func() error {
		if out := s.Must("s1", "vm", "list"); !strings.Contains(out, volume+" is full") {
			return errors.New(out)
		}
		return nil
	})
	for _, kind := range []string{"volume-space", "volume-full"} {
		if out := s.Must("s1", "events", "-o", "json"); !strings.Contains(out, kind) || !strings.Contains(out, "csv grow "+volume) {
			s.Fatalf("want a %s event that suggests csv grow, got: %s", kind, out)
		}
	}
	if out, code := s.Sh("s2", "sha256sum -c /run/other"); code != 0 {
		s.Fatalf("an unrelated file changed while the volume was full: %s", out)
	}
	s.Sh("s2", "rm "+dir+"/filler")
	s.Tell("the volume has free space again")
	s.Counts()
	if now := pidOf(s, "s1"); now != pid {
		s.Fatalf("QEMU PID = %s, want %s unchanged", now, pid)
	}
	if out, code := s.Sh("s2", "sha256sum -c /run/other"); code != 0 {
		s.Fatalf("an unrelated file changed after space was freed: %s", out)
	}
	s.Tell("%s", s.Must("s1", "csv", "check", volume))
	s.Verify()
}
