package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"quorate/test/lab/box"
	"quorate/test/stage"
)

func checkpointScenarios() []scenario {
	return []scenario{{
		name: "checkpoints", story: "a writing VM gets ten checkpoints while it migrates, and they are merged while its node loses power",
		nodes: 2, fresh: true,
		play: chainOfCheckpoints,
	}, {
		name: "checkpoint-revert", story: "a VM reverts to a checkpoint with memory on another node, and to one without memory", nodes: 2,
		fresh: true,
		play:  revertToCheckpoints,
	}}
}

// moment is a checkpoint, with the guest's last numbers before and after it was made.
type moment struct {
	name          string
	before, after uint64
}

func makeCheckpoint(s *stage.Stage, name string, more ...string) moment {
	s.Counts()
	m := moment{name: name, before: s.Console().Last()}
	s.Must("s1", append([]string{"checkpoint", "create", stage.Machine, "--name", name}, more...)...)
	s.Counts() // by then, all earlier acknowledgements have reached the console
	m.after = s.Console().Last()
	return m
}

// hasItsRecords clones a VM from a checkpoint, and checks that its disk has exactly the records up to that
// moment.
func hasItsRecords(s *stage.Stage, m moment) {
	s.Must("s2", "vm", "clone", stage.Machine, "copy", "--from-checkpoint", m.name, "--volume", volume)
	if last := s.RecordsOf("copy").Last; last < m.before || last > m.after {
		s.Fatalf("checkpoint %s ends at record %d, want %d to %d", m.name, last, m.before, m.after)
	}
	s.Must("s1", "vm", "delete", "copy", "--yes")
}

type checkpointList struct {
	Checkpoints []struct{ Name, State string }
	Merging     bool
	MergeBytes  int64 `json:"merge_bytes"`
}

func checkpointsOn(s *stage.Stage, node string) (l checkpointList, err error) {
	out, errs, code := s.Ctl(node, "checkpoint", "list", stage.Machine, "-o", "json")
	if code != 0 {
		return l, errors.New(errs)
	}
	return l, json.Unmarshal([]byte(out), &l)
}

// writeBulk makes the VM's QEMU write 64 MiB to its second disk, so that a merge takes a while.
func writeBulk(s *stage.Stage, node string, value int) {
	script := fmt.Sprintf(`import json, socket
c = socket.socket(socket.AF_UNIX); c.connect("/run/quorate/machines/%s/qmp-spare.sock"); f = c.makefile("rw")
for command in {"execute": "qmp_capabilities"}, {"execute": "human-monitor-command", "arguments": {"command-line": "qemu-io -d `+
		`disk301-dev \"write -P %d 0 64M\""}}:
    print(json.dumps(command), file=f, flush=True)
    while "return" not in (answer := json.loads(f.readline())): assert "error" not in answer, answer
    assert not answer["return"], answer`, stage.Machine, value)
	if code, err := s.Lab.Exec(context.Background(), node, []string{"python3", "-c", script}, box.Stdio{Err: os.Stderr}); err != nil ||
		code != 0 {
		s.Fatalf("write to the second disk: %v, exit status %d", err, code)
	}
}

func chainOfCheckpoints(s *stage.Stage) {
	s.Create()
	s.Furnish()
	s.Must("s1", "csv", "add")
	s.Eventually("both nodes have both volumes", func() error { return livesOn(s, volume, secondVolume) })
	s.Must("s1", "vm", "disk", "add", stage.Machine, "--size", "64MiB", "--bus", "scsi")
	owner := func() string { node, _, _ := s.MustStatus("s1").Owner(); return node }
	between := map[int]func(){
		1: func() { s.Home(s.Other(owner())) },
		2: func() { s.Must("s1", "vm", "move-storage", stage.Machine, "--to", secondVolume) },
		4: func() { s.Must("s1", "vm", "save", stage.Machine); s.Must("s1", "vm", "start", stage.Machine) },
		5: func() { s.Must("s1", "vm", "move-storage", stage.Machine, "--to", volume) },
		7: func() { s.Must("s1", "vm", "stop", stage.Machine); s.Must("s1", "vm", "start", stage.Machine) },
		8: func() { s.Home(s.Other(owner())) },
	}
	var moments []moment
	for i := range 10 {
		var more []string
		if i == 3 {
			more = []string{"--memory"}
		}
		moments = append(moments, makeCheckpoint(s, fmt.Sprint("Точка ", i), more...))
		if i%3 == 0 {
			writeBulk(s, owner(), i+1)
		}
		if do := between[i]; do != nil {
			do()
		}
	}
	s.Tell("%s", s.Must("s2", "checkpoint", "list", stage.Machine))
	for _, m := range moments {
		hasItsRecords(s, m)
	}
	// Bulk data was written after checkpoints 0, 3, 6 and 9. This covers merging a middle layer, merging into
	// the disk's base file, and merging the top layer.
	for _, i := range []int{3, 0, 9, 6} {
		cutMerge(s, moments[i].name, i == 6)
		for _, near := range []int{i - 1, i + 1} {
			if near >= 0 && near < len(moments) {
				hasItsRecords(s, moments[near])
			}
		}
	}
	s.Must("s1", "checkpoint", "delete", stage.Machine, "--all")
	if out, _ := s.Sh("s1", "ls /ClusterStorage/"+volume+"/"+stage.Machine+"/checkpoints"); strings.TrimSpace(out) != "index.json" {
		s.Fatalf("files after deleting all checkpoints = %q, want only index.json", out)
	}
	s.Counts()
	s.Verify()
}

// cutMerge deletes a checkpoint, and during the merge powers off the VM's node or kills its clusterd.
func cutMerge(s *stage.Stage, name string, daemonOnly bool) {
	node, _, before := s.MustStatus("s1").Owner()
	other := s.Other(node)
	s.Must(other, "checkpoint", "delete", stage.Machine, name, "--no-wait")
	l, err := checkpointsOn(s, node)
	for err == nil && l.Merging && l.MergeBytes == 0 { // poll without delay, because the merge is short
		l, err = checkpointsOn(s, node)
	}
	s.Check(err)
	s.Tell("the merge of %s is in progress: %v", name, l.Merging)
	if daemonOnly {
		s.Signal(node, "clusterd", syscall.SIGKILL)
		s.StartDaemon(node, "clusterd")
	} else {
		s.Kill(node)
		s.MovedTo(other, before)
		s.Start(node)
	}
	s.Eventually("the merge is complete", func() error {
		if l, err := checkpointsOn(s, other); err != nil || l.Merging {
			return fmt.Errorf("%+v: %w", l, err)
		}
		return nil
	})
	s.Healthy()
	s.Counts()
}

func revertToCheckpoints(s *stage.Stage) {
	s.Create()
	s.Furnish()
	disks := makeCheckpoint(s, "before update")
	makeCheckpoint(s, "running", "--memory")
	s.Home("s2")
	hasItsRecords(s, disks)
	refusedWith(s, "checkpoint delete", "vm", "disk", "add", stage.Machine, "--size", "1GiB")

	// The guest repeats its numbers from here on, so the lines of its console are counted.
	writes := func(boots int) func() error {
		lines := len(s.Console().Ticks) + len(s.Console().Faults)
		return func() error {
			if c := s.Console(); len(c.Ticks)+len(c.Faults) < lines+5 || len(c.Boots) != boots {
				return fmt.Errorf("the VM has booted %d times, want %d, or is silent", len(c.Boots), boots)
			}
			return nil
		}
	}
	boots := len(s.Console().Boots)
	s.Tell("%s", s.Must("s1", "checkpoint", "revert", stage.Machine, "--yes"))
	s.Eventually("the VM resumes and writes", writes(boots))
	s.Tell("%s", s.Must("s1", "checkpoint", "revert", stage.Machine, "BEFORE UPDATE", "--yes"))
	s.AfterBoot("the VM boots and writes", writes(boots+1))

	// The directory of a VM that leaves the cluster keeps its checkpoints.
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s1", "vm", "remove", stage.Machine)
	s.Must("s1", "vm", "add", stage.Machine)
	if l, err := checkpointsOn(s, "s2"); err != nil || len(l.Checkpoints) != 2 {
		s.Fatalf("checkpoints after the VM was added again = %+v, %v, want 2", l, err)
	}
	hasItsRecords(s, disks)

	// The memory of a revert outlives its checkpoint, until it is discarded.
	s.Must("s1", "checkpoint", "revert", stage.Machine, "running", "--yes", "--stay-off")
	s.Tell("%s", s.Must("s2", "checkpoint", "delete", stage.Machine, "--all"))
	if l, err := checkpointsOn(s, "s1"); err != nil || len(l.Checkpoints) != 0 {
		s.Fatalf("checkpoints after delete --all = %+v, %v, want none", l, err)
	}
	list := "ls /ClusterStorage/" + volume + "/" + stage.Machine + "/checkpoints"
	if files := s.MustSh("s1", list); !strings.Contains(files, ".state") {
		s.Fatalf("the checkpoint files of the saved VM are %q, want its memory among them", files)
	}
	s.Must("s1", "vm", "discard-state", stage.Machine, "--yes")
	if files := s.MustSh("s1", list); strings.TrimSpace(files) != "index.json" {
		s.Fatalf("the checkpoint files after discard-state are %q, want only the index", files)
	}
}
