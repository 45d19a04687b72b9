// Package meter reads a server's CPUs and memory from proc(5), and measures how much of them the server and
// its VMs use.
package meter

import (
	"errors"
	"math"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// Meter measures and averages the resource usage of a node and its VMs. It uses the kernel's numbers; in a
// container it sees the values that lxcfs presents.
type Meter struct {
	proc string // where proc(5) is mounted

	mu       sync.Mutex
	at       time.Time
	busy     cpuTimes
	used     usage
	machines map[string]usage
	stalled  [3]int64 // CPU, memory and I/O pressure, in thousandths of the time
}

// cpuTimes holds the total and the busy seconds of all CPUs since boot, and the number of CPUs.
type cpuTimes struct{ all, busy, cpus float64 }

// usage is a moving average, with the last sample needed to update it.
type usage struct {
	cpu, memory float64 // thousandths of a CPU, MiB
	seconds     float64 // CPU time of a process since its start
	pid         int
	known       bool
}

// New returns a meter that reads the proc(5) file system at this path.
func New(proc string) *Meter { return &Meter{proc: proc, machines: map[string]usage{}} }

// Measure takes a sample. pids holds the process of each VM.
func (t *Meter) Measure(now time.Time, pids map[string]int) error {
	proc, err := procfs.NewFS(t.proc)
	if err != nil {
		return err
	}
	times, err := readCPUTimes(proc)
	memory, err2 := usedMemory(proc)
	t.mu.Lock()
	defer t.mu.Unlock()
	passed := now.Sub(t.at)
	first := t.at.IsZero()
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if all := times.all - t.busy.all; !first && all > 0 {
		t.used = t.used.average(max(times.busy-t.busy.busy, 0)/all*times.cpus*1000, memory, passed)
	}
	t.at, t.busy = now, times
	seen := map[string]usage{}
	for name, pid := range pids {
		was := t.machines[name]
		is, rss, err := processUsage(proc, pid)
		if err != nil {
			continue // the process has exited
		}
		next := usage{}
		if was.pid == pid {
			next = was.average((is-was.seconds)*1000/passed.Seconds(), rss, passed)
		}
		next.seconds, next.pid = is, pid
		seen[name] = next
	}
	t.machines = seen
	for i, what := range []string{"cpu", "memory", "io"} {
		t.stalled[i] = pressure(proc, what)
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
	return resources.Load{CPUMilli: int64(math.Round(u.cpu)), MemoryMiB: int64(u.memory)}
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

func readCPUTimes(proc procfs.FS) (cpuTimes, error) {
	stat, err := proc.Stat()
	t := stat.CPUTotal // the time of guests is part of User and Nice (proc_stat(5))
	busy := t.User + t.Nice + t.System + t.IRQ + t.SoftIRQ + t.Steal
	return cpuTimes{all: busy + t.Idle + t.Iowait, busy: busy, cpus: float64(len(stat.CPU))}, err
}

// usedMemory returns the memory that is not available without swapping, in MiB.
func usedMemory(proc procfs.FS) (float64, error) {
	info, err := proc.Meminfo()
	if err != nil {
		return 0, err
	}
	if info.MemTotalBytes == nil || info.MemAvailableBytes == nil {
		return 0, errors.New("/proc/meminfo lacks MemTotal or MemAvailable")
	}
	return (float64(*info.MemTotalBytes) - float64(*info.MemAvailableBytes)) / (1 << 20), nil
}

// processUsage returns a process's CPU time in seconds and its resident memory in MiB.
func processUsage(proc procfs.FS, pid int) (seconds, memory float64, err error) {
	process, err := proc.Proc(pid)
	if err != nil {
		return 0, 0, err
	}
	stat, err := process.Stat()
	return stat.CPUTime(), float64(stat.ResidentMemory()) / (1 << 20), err
}

// pressure returns the share of the last minute in which some task was stalled, in thousandths (PSI). It
// returns 0 on a kernel without PSI.
func pressure(proc procfs.FS, resource string) int64 {
	stats, err := proc.PSIStatsForResource(resource)
	if err != nil || stats.Some == nil {
		return 0
	}
	return int64(stats.Some.Avg60 * 10)
}

// Capacity fills in the CPUs and the memory of this server.
func Capacity(f *pb.NodeFacts) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return
	}
	cpus, _ := proc.CPUInfo() // the facts stay unknown
	for _, cpu := range cpus {
		f.Cpus++
		f.CpuVendor, f.CpuFamily, f.CpuModel = cpu.VendorID, cpu.CPUFamily, cpu.ModelName
	}
	if info, err := proc.Meminfo(); err == nil && info.MemTotalBytes != nil {
		f.MemoryMib = *info.MemTotalBytes >> 20
	}
}
