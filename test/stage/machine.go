package stage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

// watch follows the VM's console on a node while the node has power.
func (s *Stage) watch(node string) {
	ctx, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	if stop := s.watching[node]; stop != nil {
		stop()
	}
	s.watching[node] = cancel
	machine := cmp.Or(s.followed, Machine)
	name := filepath.Join(s.dir, fmt.Sprintf("console-%s-%d", node, len(s.consoles)))
	s.consoles = append(s.consoles, name)
	s.mu.Unlock()
	out, err := os.Create(name)
	s.Check(err)
	s.wg.Go(func() {
		defer out.Close()
		_, _ = s.Lab.Exec(ctx, node, []string{"tail", "-q", "-s", "0.05", "-c", "+1", "-F", "/run/quorate/machines/" + machine + "/console.log"},
			box.Stdio{Out: out})
	})
}

// Console returns the VM's console output so far.
func (s *Stage) Console() guest.Console {
	s.t.Helper()
	s.mu.Lock()
	files := slices.Clone(s.consoles)
	s.mu.Unlock()
	var parts []guest.Console
	for _, name := range files {
		f, err := os.Open(name)
		s.Check(err)
		c, err := guest.ParseConsole(f)
		f.Close()
		s.Check(err)
		parts = append(parts, c)
	}
	return guest.Merge(parts...)
}

// Counts waits until the VM has acknowledged more writes. A running guest has Settle for that, and one that boots has the
// time of AfterBoot.
func (s *Stage) Counts() {
	s.t.Helper()
	before := s.Console()
	began := time.Now()
	var now guest.Console
	s.AfterBoot("the VM writes", func() error {
		if now = s.Console(); now.Last() < before.Last()+5 {
			return fmt.Errorf("its last number is %d, was %d", now.Last(), before.Last())
		}
		return nil
	})
	// A boot shows on the console only at its end, so the shorter limit is applied afterwards.
	if took := time.Since(began); took > Settle && len(now.Boots) == len(before.Boots) {
		s.t.Fatalf("the running VM wrote only after %v, want at most %v", took.Round(time.Second), Settle)
	}
}

// The counter's region on the VM's disk, in MiB (see package guest).
const regionAt, regionLen = 64, 16

// Acknowledged reads the running VM's disk on every node, bypassing caches, and checks that it has all writes
// acknowledged so far. It waits for a node that has just returned to mount the volume.
func (s *Stage) Acknowledged() {
	s.t.Helper()
	s.AcknowledgedBy(Machine, s.Console)
}

// AcknowledgedBy is Acknowledged for any VM with the lab's guest. console returns that VM's output so far.
func (s *Stage) AcknowledgedBy(machine string, console func() guest.Console) {
	s.t.Helper()
	for _, n := range s.Lab.Nodes() {
		var said guest.Console
		var region []byte
		s.Eventually(n+" reads the machine's disk", func() error {
			said = console()
			var out, errs bytes.Buffer
			code, err := s.Lab.Exec(context.Background(), n, []string{
				"dd", "if=" + s.DiskOf(machine), "iflag=direct", "bs=1M",
				fmt.Sprintf("skip=%d", regionAt), fmt.Sprintf("count=%d", regionLen), "status=none",
			}, box.Stdio{Out: &out, Err: &errs})
			if err != nil {
				return err
			}
			if code != 0 {
				return fmt.Errorf("exit status %d: %s", code, errs.String())
			}
			region = out.Bytes()
			return nil
		})
		lost, err := guest.Behind(said, region)
		s.Check(err)
		if len(lost) > 0 {
			s.t.Fatalf("the disk as read on %s lacks acknowledged writes: %v", n, lost)
		}
	}
}

// DiskOf returns the path of the first disk of a VM on Volume.
func (s *Stage) DiskOf(machine string) string {
	return "/ClusterStorage/" + s.Volume() + "/" + machine + "/disk0.raw"
}

// Volume returns the name of the volume that has the VM.
func (s *Stage) Volume() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.volume, "Volume1")
}

// FollowToVolume makes Acknowledged and Verify read the VM's disk on another volume.
func (s *Stage) FollowToVolume(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.volume = name
}

// RecordsOf reads the disk of a stopped VM with the lab's guest, which must be consistent.
func (s *Stage) RecordsOf(machine string) guest.Report {
	s.t.Helper()
	copied := filepath.Join(s.dir, "disk0.raw")
	f, err := os.Create(copied)
	s.Check(err)
	code, err := s.Lab.Exec(context.Background(), "s1", []string{"cat", s.DiskOf(machine)}, box.Stdio{Out: f, Err: os.Stderr})
	if err := errors.Join(err, f.Close()); err != nil || code != 0 {
		s.t.Fatalf("reading the VM's disk = %v with exit status %d, want success", err, code)
	}
	report, err := guest.Verify(copied)
	s.Check(err)
	if len(report.Faults) > 0 {
		s.t.Fatalf("faults on the disk of %s = %v, want none", machine, report.Faults)
	}
	return report
}

// Verify stops the VM and checks that its disk has all acknowledged writes.
func (s *Stage) Verify() {
	s.t.Helper()
	s.Must("s1", "vm", "stop", Machine)
	report := s.RecordsOf(Machine)
	c := s.Console()
	if lost := guest.Lost(c, report); len(lost) > 0 {
		s.t.Fatalf("the disk lacks acknowledged writes: %v", lost)
	}
	s.Tell("%d acknowledged writes over %d starts of the guest, none lost", len(c.Ticks), len(c.Boots))
}

// Follow makes Console and Counts use another VM with the lab's guest.
func (s *Stage) Follow(machine string) {
	s.mu.Lock()
	s.followed = machine
	s.mu.Unlock()
	for _, node := range s.Lab.Nodes() {
		s.watch(node)
	}
}

// GuestImage returns the disk image of the lab's guest.
func GuestImage() string { return image }
