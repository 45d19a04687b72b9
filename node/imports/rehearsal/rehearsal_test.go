package rehearsal

import (
	"bytes"
	"errors"
	"image"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

func TestOptionsOutOfRangeAreRefused(t *testing.T) {
	one := []*apipb.VmImportRequest{{}}
	for i, r := range []*apipb.RehearsalStartRequest{
		{},
		{Vms: slices.Repeat(one, maxVMs+1)},
		{Vms: one, AtOnce: -1},
		{Vms: one, AtOnce: maxRunning + 1},
		{Vms: one, WatchMs: 999},
		{Vms: one, WatchMs: math.MinInt64},
		{Vms: one, KeepMs: 1 << 58}, // 0 after an overflow
		{Vms: one, OverlayBytes: 1},
	} {
		if _, err := optionsOf(r); err == nil {
			t.Errorf("request %d was accepted", i)
		}
	}
	if _, err := optionsOf(&apipb.RehearsalStartRequest{Vms: slices.Repeat(one, maxVMs), WatchMs: 1000}); err != nil {
		t.Error(err)
	}
}

func TestVMsWaitForMemoryAndYieldIt(t *testing.T) {
	for _, node := range []nodeMemory{{available: 5 << 30, uncommitted: 64 << 30}, {available: 64 << 30, uncommitted: 5 << 30}} {
		var pool memoryPool
		reserve := func() *reservation {
			r, err := pool.reserve("s1", node, vm.Settings{MemoryMiB: 1024}, 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		first, second := reserve(), reserve()
		if first == nil || second == nil || reserve() != nil {
			t.Fatalf("%+v: want exactly two VMs to fit", node)
		}
		if _, err := pool.reserve("s1", node, vm.Settings{MemoryMiB: 5 << 10}, 0); err == nil {
			t.Errorf("%+v: a VM that can never fit is not refused", node)
		}
		if !first.yield(3<<30) || second.yield(3<<30) {
			t.Errorf("%+v: want exactly one VM to yield", node)
		}
		first.release()
		if reserve() == nil || reserve() != nil {
			t.Errorf("%+v: want exactly one VM to take its place", node)
		}
	}
}

func TestAbandonedReportKeepsItsResults(t *testing.T) {
	report := &apipb.Rehearsal{State: "running", Node: "s1", Vms: []*apipb.RehearsedVm{
		{State: "ran", Running: true}, {State: "watching", Running: true}, {State: "waiting"},
	}}
	closeAbandoned(report)
	for i, want := range []string{"ran", "interrupted", "skipped"} {
		if v := report.Vms[i]; v.State != want || v.Running || report.State != "failed" {
			t.Errorf("want a failed report whose VM %d is off and %s; got %v", i+1, want, report)
		}
	}
}

func TestReportsAreBounded(t *testing.T) {
	s := store(t.TempDir())
	write := func(id uint64, size int64) {
		file := s.reportFile(id)
		if err := errors.Join(os.MkdirAll(s.dir(id), 0o700), os.WriteFile(file, nil, 0o600), os.Truncate(file, size)); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(after time.Duration, want int) {
		t.Helper()
		err := s.prune(after, func(id uint64) bool { return id == 1 })
		if ids := s.ids(); err != nil || len(ids) != want || ids[0] != 1 {
			t.Errorf("the reports are %v (%v), want %d with the active one", ids, err, want)
		}
	}
	for id := range uint64(keptReports + 5) {
		write(id+1, 1)
	}
	expect(0, keptReports+1)
	write(1000, keptBytes-2)
	expect(0, 4)
	expect(keptFor+time.Hour, 1)
}

func TestReportsAgeWithoutDates(t *testing.T) {
	s := store(t.TempDir())
	wrongDate := time.Now().AddDate(-20, 0, 0)
	if err := errors.Join(s.create(&apipb.Rehearsal{Id: 1}), os.Chtimes(s.reportFile(1), wrongDate, wrongDate)); err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, true, false} {
		if err := s.prune(keptFor/2, func(uint64) bool { return false }); err != nil || s.has(1) != want {
			t.Errorf("after %d halves of its time the report is kept: %v (%v), want %v", i+1, s.has(1), err, want)
		}
	}
}

func TestNoisyScreenIsShrunk(t *testing.T) {
	noise := image.NewGray(image.Rect(0, 0, 641, 481))
	rand.NewChaCha8([32]byte{}).Read(noise.Pix)
	var large bytes.Buffer
	if err := png.Encode(&large, noise); err != nil {
		t.Fatal(err)
	}
	const limit = maxScreenshots / maxVMs
	small, err := shrinkPNG(large.Bytes(), limit)
	if size, _ := png.DecodeConfig(bytes.NewReader(small)); err != nil || len(small) > limit || size.Width != 160 {
		t.Errorf("got %d bytes, %d pixels wide (%v); want at most %d, 160 wide", len(small), size.Width, err, limit)
	}
}
