// Package meter reads a server's CPUs and memory from proc(5), and measures how much of them the server and
// its VMs use.
package meter

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/system/procfs"
	"quorate/resources"
)

// ticksPerSecond is the unit in which the kernel reports CPU time (proc(5)).
const ticksPerSecond = 100

// Meter measures and averages the resource usage of a node and its VMs. It uses the kernel's numbers; in a
// container it sees the values that lxcfs presents.
type Meter struct {
	proc string // where proc(5) is mounted

	mu       sync.Mutex
	at       time.Time
	busy     cpuTicks
	used     usage
	machines map[string]usage
	stalled  [3]int64 // CPU, memory and I/O pressure, in thousandths of the time
}

// cpuTicks holds the total and the busy ticks of all CPUs since boot, and the number of CPUs.
type cpuTicks struct{ all, busy, cpus float64 }

// usage is a moving average, with the last sample needed to update it.
type usage struct {
	cpu, memory float64 // thousandths of a CPU, MiB
	ticks       float64 // CPU time of a process since its start
	pid         int
	known       bool
}

// New returns a meter that reads the proc(5) file system at this path.
func New(proc string) *Meter { return &Meter{proc: proc, machines: map[string]usage{}} }

// Measure takes a sample. pids holds the process of each VM.
func (t *Meter) Measure(now time.Time, pids map[string]int) error {
	ticks, err := t.readCPUTicks()
	memory, err2 := t.usedMemory()
	t.mu.Lock()
	defer t.mu.Unlock()
	passed := now.Sub(t.at)
	first := t.at.IsZero()
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if all := ticks.all - t.busy.all; !first && all > 0 {
		t.used = t.used.average(max(ticks.busy-t.busy.busy, 0)/all*ticks.cpus*1000, memory, passed)
	}
	t.at, t.busy = now, ticks
	seen := map[string]usage{}
	for name, pid := range pids {
		was := t.machines[name]
		is, rss, err := t.processUsage(pid)
		if err != nil {
			continue // the process has exited
		}
		next := usage{}
		if was.pid == pid {
			next = was.average((is-was.ticks)/ticksPerSecond*1000/passed.Seconds(), rss, passed)
		}
		next.ticks, next.pid = is, pid
		seen[name] = next
	}
	t.machines = seen
	for i, what := range []string{"cpu", "memory", "io"} {
		t.stalled[i] = t.pressure(what)
	}
	return nil
}

// average returns u updated with a new sample.
func (u usage) average(cpu, memory float64, passed time.Duration) usage {
	if !u.known {
		passed = 0
	}
	u.cpu, u.memory = resources.Smooth(u.cpu, cpu, passed, cluster.LoadWindow), resources.Smooth(u.memory, memory, passed, cluster.LoadWindow)
	u.known = true
	return u
}

func (u usage) load() resources.Load {
	return resources.Load{CPUMilli: int64(u.cpu), MemoryMiB: int64(u.memory)}
}

// Load returns the measured load. It returns false until there are enough samples.
func (t *Meter) Load() (cluster.NodeLoad, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := cluster.NodeLoad{
		Used: t.used.load(), CPUStalled: t.stalled[0], MemoryStalled: t.stalled[1], IOStalled: t.stalled[2],
		Machines: map[string]resources.Load{},
	}
	for name, u := range t.machines {
		if u.known {
			out.Machines[name] = u.load()
		}
	}
	return out, t.used.known
}

// readCPUTicks reads the CPU lines of /proc/stat: the total, and one line per CPU.
func (t *Meter) readCPUTicks() (out cpuTicks, err error) {
	err = procfs.Fields(filepath.Join(t.proc, "stat"), " ", func(key, value string) bool {
		if !strings.HasPrefix(key, "cpu") {
			return false
		}
		if key != "cpu" {
			out.cpus++
			return true
		}
		for i, f := range strings.Fields(value)[:8] { // the later fields are included in these
			n, _ := strconv.ParseFloat(f, 64)
			out.all += n
			if i != 3 && i != 4 { // idle and iowait
				out.busy += n
			}
		}
		return true
	})
	if err == nil && out.cpus == 0 {
		err = fmt.Errorf("%s/stat lists no CPU", t.proc)
	}
	return out, err
}

// usedMemory returns the memory that is not available without swapping, in MiB.
func (t *Meter) usedMemory() (float64, error) {
	var total, available float64
	err := procfs.Fields(filepath.Join(t.proc, "meminfo"), ":", func(key, value string) bool {
		kib, _ := strconv.ParseFloat(strings.TrimSuffix(value, " kB"), 64)
		switch key {
		case "MemTotal":
			total = kib / 1024
		case "MemAvailable":
			available = kib / 1024
		}
		return available == 0
	})
	return total - available, err
}

// processUsage returns a process's CPU time in ticks and its resident memory in MiB.
func (t *Meter) processUsage(pid int) (ticks, memory float64, err error) {
	text, err := os.ReadFile(filepath.Join(t.proc, strconv.Itoa(pid), "stat"))
	if err != nil {
		return 0, 0, err
	}
	// The process name comes first, in parentheses, and may contain any character.
	f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(f) < 22 {
		return 0, 0, fmt.Errorf("/proc has too few fields for process %d", pid)
	}
	user, _ := strconv.ParseFloat(f[11], 64)
	system, _ := strconv.ParseFloat(f[12], 64)
	pages, _ := strconv.ParseFloat(f[21], 64)
	return user + system, pages * float64(os.Getpagesize()) / (1 << 20), nil
}

// pressure returns the share of the last minute in which some task was stalled, in thousandths (PSI). It
// returns 0 on a kernel without PSI.
func (t *Meter) pressure(what string) (out int64) {
	_ = procfs.Fields(filepath.Join(t.proc, "pressure", what), " ", func(key, value string) bool {
		for _, f := range strings.Fields(value) {
			if avg, is := strings.CutPrefix(f, "avg60="); is && key == "some" {
				percent, _ := strconv.ParseFloat(avg, 64)
				out = int64(percent * 10)
			}
		}
		return key != "some"
	})
	return out
}

// Capacity fills in the CPUs and the memory of this server.
func Capacity(f *pb.NodeFacts) {
	cpuFacts(f)
	f.MemoryMib = memoryMiB()
}

func cpuFacts(f *pb.NodeFacts) {
	file, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return
	}
	defer file.Close()
	for sc := bufio.NewScanner(file); sc.Scan(); {
		key, value, _ := strings.Cut(sc.Text(), ":")
		value = strings.TrimSpace(value)
		switch strings.TrimSpace(key) {
		case "processor":
			f.Cpus++
		case "vendor_id":
			f.CpuVendor = value
		case "cpu family":
			f.CpuFamily = value
		case "model name":
			f.CpuModel = value
		}
	}
}

func memoryMiB() uint64 {
	file, err := os.Open("/proc/meminfo")
	if err != nil {
		return 0
	}
	defer file.Close()
	for sc := bufio.NewScanner(file); sc.Scan(); {
		if f := strings.Fields(sc.Text()); len(f) >= 2 && f[0] == "MemTotal:" {
			kib, _ := strconv.ParseUint(f[1], 10, 64)
			return kib / 1024
		}
	}
	return 0
}
