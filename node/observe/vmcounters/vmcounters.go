// Package vmcounters reads the counters of running VMs from QEMU and the kernel. The metrics, the API and the history all use it.
package vmcounters

import (
	"cmp"
	"context"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"quorate/host/qemu/qmp"
)

// Machine is implemented by QEMU VMs, but not necessarily by fakes.
type Machine interface {
	PID() int
	Monitor(ctx context.Context) (*qmp.Monitor, error)
	Parts() (disks, cards map[string]string)
	GuestMemory(ctx context.Context) (qmp.GuestMemory, error)
}

// Counters are those of one QEMU process, since its start. A number that could not be read is NaN.
type Counters struct {
	PID int
	// Responded is false if QEMU did not report its disks.
	Responded bool
	Disks     []Disk
	NICs      []NIC

	// Only All reads the rest.
	CPUSeconds, MajorFaults float64
	// CPUWaitSeconds is the sum over the vCPUs of the time for which they were ready to run but had no host CPU.
	CPUWaitSeconds float64
	// The sizes are in bytes.
	Resident, Swapped, GuestUsed, GuestSwappedIn float64
	// Throttle is the share of CPU time that a migration takes now. Emulated is 1 without KVM, and else 0.
	Throttle, Emulated float64
}

// Disk has the counters of a disk.
type Disk struct {
	Path                   string // as in the VM's settings
	Reads, Writes, Flushes Operations
}

// Operations counts one kind of request of a guest. Its time includes the wait for the disk's limits.
type Operations struct {
	Count, Bytes uint64
	Time         time.Duration
}

// NIC has the bytes that the VM has received and sent over a NIC.
type NIC struct {
	MAC            string
	Received, Sent uint64
}

// Detail selects counters.
type Detail bool

// The selections.
const (
	OnlyDevices Detail = false
	All         Detail = true
)

// maxReportAge is the age up to which a guest's report of its memory is valid. A guest that hangs or is paused makes no new one.
const maxReportAge = 2 * time.Minute

// Read reads the counters of VMs concurrently, so that a QEMU that hangs until the context ends loses only its own.
func Read(ctx context.Context, machines map[string]Machine, detail Detail) map[string]Counters {
	all := map[string]Counters{}
	if len(machines) == 0 {
		return all
	}
	var links procfs.NetDev
	if proc, err := procfs.NewDefaultFS(); err == nil {
		links, _ = proc.NetDev() // on error, the NICs are left out
	}
	var mu sync.Mutex
	var work sync.WaitGroup
	for name, mc := range machines {
		work.Go(func() {
			counters := readOne(ctx, mc, links, detail)
			mu.Lock()
			defer mu.Unlock()
			all[name] = counters
		})
	}
	work.Wait()
	return all
}

func readOne(ctx context.Context, mc Machine, links procfs.NetDev, detail Detail) Counters {
	unknown := math.NaN()
	c := Counters{
		PID: mc.PID(), CPUSeconds: unknown, MajorFaults: unknown, CPUWaitSeconds: unknown, Resident: unknown, Swapped: unknown,
		GuestUsed: unknown, GuestSwappedIn: unknown, Throttle: unknown, Emulated: unknown,
	}
	disks, cards := mc.Parts()
	for tap, mac := range cards {
		if link, there := links[tap]; there { // the node sends what the VM receives
			c.NICs = append(c.NICs, NIC{MAC: mac, Received: link.TxBytes, Sent: link.RxBytes})
		}
	}
	if detail == All {
		c.readProcess()
	}
	monitor, err := mc.Monitor(ctx)
	if err != nil {
		return c
	}
	c.readDisks(ctx, monitor, disks)
	if detail == All && c.Responded {
		c.readCPUs(ctx, monitor)
		c.readGuest(ctx, mc)
	}
	return c
}

func (c *Counters) readDisks(ctx context.Context, monitor *qmp.Monitor, paths map[string]string) {
	all, err := monitor.QueryBlockStats(ctx)
	c.Responded = err == nil
	for _, b := range all {
		// Storage moves and checkpoints add a suffix to the name. CD drives and the firmware's memory have no path.
		node, _, _ := strings.Cut(cmp.Or(b.Device, b.Node), "-")
		if paths[node] == "" {
			continue
		}
		c.Disks = append(c.Disks, Disk{
			Path:    paths[node],
			Reads:   Operations{b.Stats.Reads, b.Stats.ReadBytes, time.Duration(b.Stats.ReadNS)},
			Writes:  Operations{b.Stats.Writes, b.Stats.WrittenBytes, time.Duration(b.Stats.WriteNS)},
			Flushes: Operations{b.Stats.Flushes, 0, time.Duration(b.Stats.FlushNS)},
		})
	}
}

func (c *Counters) readProcess() {
	process, err := procfs.NewProc(c.PID)
	if err != nil {
		return // it has ended
	}
	if stat, err := process.Stat(); err == nil {
		c.CPUSeconds = stat.CPUTime()
		c.MajorFaults = float64(stat.MajFlt)
		c.Resident = float64(stat.ResidentMemory())
	}
	if status, err := process.NewStatus(); err == nil {
		c.Swapped = float64(status.VmSwap)
	}
}

func (c *Counters) readCPUs(ctx context.Context, monitor *qmp.Monitor) {
	if threads, err := monitor.QueryCPUThreads(ctx); err == nil {
		c.CPUWaitSeconds = waitOf(c.PID, threads)
	}
	if kvm, err := monitor.QueryKVM(ctx); err == nil {
		c.Emulated = 1
		if kvm.Enabled {
			c.Emulated = 0
		}
	}
	if migration, err := monitor.QueryMigrate(ctx); err == nil {
		c.Throttle = float64(migration.Throttle) / 100
	}
}

// waitOf returns the seconds that threads have waited on a run queue ("/proc/<pid>/schedstat" in the kernel's sched-stats.rst). It looks
// only among the threads of the process, whatever QEMU has said.
func waitOf(pid int, threads []int) (seconds float64) {
	tasks, err := procfs.NewFS(filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(pid), "task"))
	if err != nil {
		return math.NaN()
	}
	slices.Sort(threads)
	for _, id := range slices.Compact(threads) {
		thread, err := tasks.Proc(id)
		if err != nil {
			return math.NaN()
		}
		stat, err := thread.Schedstat()
		if err != nil {
			return math.NaN()
		}
		seconds += time.Duration(stat.WaitingNanoseconds).Seconds()
	}
	return seconds
}

func (c *Counters) readGuest(ctx context.Context, mc Machine) {
	report, err := mc.GuestMemory(ctx)
	if err != nil || time.Since(time.Unix(report.Updated, 0)).Abs() > maxReportAge {
		return
	}
	// Available memory includes the caches that the guest can drop. Old drivers report only what is free.
	unused := report.Stats.Available
	if !unused.Known() {
		unused = report.Stats.Free
	}
	if report.Stats.Total.Known() && unused.Known() {
		c.GuestUsed = max(0, float64(report.Stats.Total-unused))
	}
	if report.Stats.SwappedIn.Known() {
		c.GuestSwappedIn = float64(report.Stats.SwappedIn)
	}
}
