package scenarios

import (
	"fmt"
	"os"
	"strings"
	"time"

	"quorate/test/stage"
)

func sizingScenarios() []scenario {
	return []scenario{{
		name: "grow", story: "the running VM gets memory, a vCPU and a disk limit, and keeps them when it migrates, is reverted to a " +
			"checkpoint with memory and fails over; more than the node has is refused", nodes: 2, fresh: true,
		play: grown,
	}, {
		name: "two-volumes", story: "the VM has a disk on a second volume, and is checkpointed, cloned, backed up, restored, deleted and " +
			"brought back; it fails over only when its node is fenced on both volumes", nodes: 2, fresh: true,
		play: onTwoVolumes,
	}}
}

// refusedOnS1 runs a command that must fail with a message.
func refusedOnS1(s *stage.Stage, message string, args ...string) {
	if out, errs, code := s.Ctl("s1", args...); code == 0 || !strings.Contains(errs, message) {
		s.Fatalf("%v ended with %d: %s%s; want a refusal with %q", args, code, out, errs, message)
	}
}

func printsAll(s *stage.Stage, args []string, parts ...string) {
	s.Eventually(fmt.Sprint(args, " prints ", parts), func() error {
		out, errs, _ := s.Ctl("s1", args...)
		for _, part := range parts {
			if !strings.Contains(out, part) {
				return fmt.Errorf("%s%s", out, errs)
			}
		}
		return nil
	})
}

func grown(s *stage.Stage) {
	s.Create()
	s.Furnish()
	s.Must("s1", "vm", "stop", stage.Machine, "--hard")
	s.Must("s1", "vm", "set", stage.Machine, "--memory", "256MiB", "--cpus", "1", "--max-memory", "512GiB", "--max-cpus", "2")
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	refusedOnS1(s, "cannot grow on", "vm", "set", stage.Machine, "--memory", "500GiB")
	printsAll(s, []string{"vm", "set", stage.Machine, "--memory", "384MiB", "--cpus", "2"}, "applies immediately")
	printsAll(s, []string{"vm", "disk", "set", stage.Machine, "disk0", "--max-iops", "5000"}, "applies immediately")
	kept := func() {
		s.Counts()
		printsAll(s, []string{"vm", "show", stage.Machine, "-o", "json"}, `"memory_mib": 384`, `"cpus": 2`, `"max_iops": 5000`, `"waits": []`)
	}
	kept()
	s.Home("s2")
	kept()
	s.Must("s1", "checkpoint", "create", stage.Machine, "--name", "grown", "--memory")
	s.Must("s1", "checkpoint", "revert", stage.Machine, "grown", "--yes")
	kept()
	_, _, before := s.MustStatus("s1").Owner()
	s.Kill("s2")
	s.MovedTo("s1", before)
	kept()
}

func onTwoVolumes(s *stage.Stage) {
	dir, err := os.MkdirTemp("", "backups")
	s.Check(err)
	defer os.RemoveAll(dir)
	nas, detach := newBackupDisk(s, dir)
	defer detach()
	nas.mount(s.Lab.Nodes()...)
	s.Create()
	s.Furnish()
	s.Must("s1", "csv", "add", "Cluster Disk 4")
	s.Eventually("both nodes have both volumes", func() error { return livesOn(s, volume, secondVolume) })
	s.Tell("%s", s.Must("s2", "vm", "disk", "add", stage.Machine, "--size", "8MiB", "--volume", secondVolume))
	disks := func(vm string) string { return "/ClusterStorage/" + secondVolume + "/" + vm + "@*/disk1.raw" }
	sh := func(line string) {
		if out, code := s.Sh("s1", line); code != 0 {
			s.Fatalf("%s: %s", line, out)
		}
	}
	mark := func(text string) {
		sh("echo " + text + " | dd conv=notrunc,fsync of=$(echo " + disks(stage.Machine) + ")")
	}
	marked := func(vm, text string) {
		sh("set -- " + disks(vm) + "; ls $@; [ $# = 1 ] && head -c 16 $1 | grep -a " + text)
	}
	mark("first")
	refusedOnS1(s, stage.Machine, "csv", "maintenance", "on", secondVolume)
	s.Home("s2")

	s.Must("s1", "checkpoint", "create", stage.Machine, "--name", "c1")
	refusedOnS1(s, "delete the checkpoints", "vm", "move-storage", stage.Machine, "--to", secondVolume)
	s.Must("s1", "vm", "clone", stage.Machine, "copy", "--from-checkpoint", "c1")
	marked("copy", "first")
	s.Must("s1", "vm", "delete", "copy", "--yes")
	s.Must("s1", "checkpoint", "delete", stage.Machine, "c1")
	s.Must("s1", "backup", "target", "add", backupMount)
	s.Must("s1", "backup", "run", stage.Machine)

	// Nobody can remove the key of s2 from the second LUN.
	_, _, before := s.MustStatus("s1").Owner()
	deleteLUN(s, "S")
	s.Kill("s2")
	awaitOffline(s, secondVolume)
	s.FenceNow("s1", "s2")   // the leader would wait, since no other node has both volumes
	s.Pass(15 * time.Second) // several times as long as a failover takes
	if owner, _, epoch := s.MustStatus("s1").Owner(); epoch != before || s.Processes("s1") != 0 {
		s.Fatalf("the VM passed to %s although s2 is not fenced on %s", owner, secondVolume)
	}
	s.GiveLUN("S")
	s.MovedTo("s1", before)
	s.Start("s2")
	nas.mount("s2")
	s.Healthy()
	s.Verify()

	s.Must("s1", "vm", "stop", stage.Machine, "--hard")
	mark("second")
	s.Must("s2", "backup", "restore", stage.Machine, "--replace", "--yes")
	marked(stage.Machine, "first")
	s.Must("s1", "trash", "restore", stage.Machine, "--yes")
	marked(stage.Machine, "second")
	s.Must("s1", "trash", "empty", "--yes")
	s.Must("s1", "vm", "delete", stage.Machine, "--yes")
	sh("! ls /ClusterStorage/" + secondVolume + " | grep @")
	s.Must("s2", "trash", "restore", stage.Machine, "--yes")
	marked(stage.Machine, "second")
	refusedOnS1(s, stage.Machine, "csv", "remove", secondVolume)
	s.Must("s1", "vm", "disk", "remove", stage.Machine, "disk1", "--delete")
	s.Must("s1", "csv", "maintenance", "on", secondVolume)
	s.Must("s1", "vm", "start", stage.Machine)
}
