package meter

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/resources"
)

// writeProc writes a fake /proc for a node with two CPUs: busy and idle ticks since boot, and the ticks of a
// VM's process.
func writeProc(t *testing.T, dir string, busy, idle, machine int) {
	t.Helper()
	for name, text := range map[string]string{
		"stat": fmt.Sprintf("cpu  %d 0 0 %d 40 0 0 0 77 0\ncpu0 1 0 0 1 0 0 0 0 0 0\ncpu1 1 0 0 1 0 0 0 0 0 0\nintr 99 1 2\n",
			busy, idle),
		"meminfo":         "MemTotal:        4194304 kB\nMemFree:          100000 kB\nMemAvailable:    3145728 kB\n",
		"pressure/cpu":    "some avg10=50.00 avg60=12.50 avg300=0.00 total=5\nfull avg10=0.00 avg60=99.00 avg300=0.00 total=0\n",
		"pressure/memory": "some avg10=0.00 avg60=0.30 avg300=0.00 total=5\n",
		"17/stat": fmt.Sprintf("17 (qemu (a) b) S 1 17 17 0 -1 4194560 1 0 0 0 %d %d 0 0 20 0 3 0 5 1000000 %d 18446744073709551615%s\n",
			machine, machine/3, 512<<20/os.Getpagesize(), strings.Repeat(" 0", 27)),
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNodeMeasuresItsLoad checks two samples ten seconds apart, in which the two CPUs were busy for 15 s in
// total and the VM for 8 s.
func TestNodeMeasuresItsLoad(t *testing.T) {
	dir, now := t.TempDir(), time.UnixMilli(1_800_000_000_000)
	m := New(dir)
	pids := map[string]int{"web": 17, "ended": 18}
	writeProc(t, dir, 1000, 5000, 300)
	if err := m.Measure(now, pids); err != nil {
		t.Fatal(err)
	}
	if _, known := m.Load(); known {
		t.Error("Load is known after one sample, want unknown until the second")
	}
	writeProc(t, dir, 2500, 5500, 900)
	if err := m.Measure(now.Add(10*time.Second), pids); err != nil {
		t.Fatal(err)
	}
	l, known := m.Load()
	if want := (resources.Load{CPUMilli: 1500, MemoryMiB: 1024}); !known || l.Used != want || l.CPUStalled != 125 || l.MemoryStalled != 3 ||
		l.IOStalled != 0 {
		t.Errorf("the node's load is %+v, want %+v, waiting for 125, 3 and 0", l, want)
	}
	if want := (resources.Load{CPUMilli: 800, MemoryMiB: 512}); len(l.Machines) != 1 || l.Machines["web"] != want {
		t.Errorf("VM load = %+v, want %+v for web only", l.Machines, want)
	}
	// A peak of ten seconds has little weight.
	writeProc(t, dir, 4500, 5500, 900)
	if err := m.Measure(now.Add(20*time.Second), pids); err != nil {
		t.Fatal(err)
	}
	if l, _ := m.Load(); l.Used.CPUMilli < 1550 || l.Used.CPUMilli > 1600 {
		t.Errorf("after a peak the average is %d, want it near 1577", l.Used.CPUMilli)
	}
	if err := os.Remove(filepath.Join(dir, "stat")); err != nil {
		t.Fatal(err)
	}
	if err := m.Measure(now.Add(30*time.Second), pids); err == nil {
		t.Error("Measure succeeded on a node that cannot measure, want an error")
	}
}
