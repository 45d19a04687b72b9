package sampler

import (
	"math"
	"path/filepath"
	"slices"
	"time"

	"quorate/cluster/rules/series"
	"quorate/node/observe/vmcounters"
	"quorate/resources/vm"
)

// machine is a running VM that can be measured.
type machine interface {
	vmcounters.Machine
	Settings() vm.Settings
	Folder() string
	Gone() bool
}

type vmReading struct {
	at time.Time
	vmcounters.Counters
}

// vmWatch follows one process of a VM through a minute.
type vmWatch struct {
	machine     machine
	first, last vmReading
	// throttled is the CPU time that migrations have taken from each vCPU.
	throttled time.Duration
	work      workShares
	polls     int
}

func (w *vmWatch) add(r vmReading) {
	if w.first.at.IsZero() {
		w.first = r
	} else if r.Throttle > 0 {
		// A migration is polled each time, so it had not begun at the previous poll if that read no counters.
		w.throttled += time.Duration(r.Throttle * float64(min(r.at.Sub(w.last.at), pollEvery)))
	}
	w.last = r
}

func (w *vmWatch) beginMinute() { *w = vmWatch{machine: w.machine, first: w.last, last: w.last} }

// sample returns the sample for the time between the first and the last reading. volumeOf returns the volume of a file.
func (w *vmWatch) sample(volumeOf func(path string) series.Key) (s series.Sample, measured bool) {
	from, to, settings := w.first, w.last, w.machine.Settings()
	between := span(to.at.Sub(from.at))
	if between < span(time.Second) {
		return s, false
	}
	s = series.Sample{Key: series.OfVM(settings.UUID), Seconds: between.seconds(), Values: series.Unknown()}
	v := &s.Values
	v[series.CPU] = between.rate(from.CPUSeconds, to.CPUSeconds)
	v[series.CPUs] = float64(settings.CPUs)
	v[series.CPUWait] = min(1, between.rate(from.CPUWaitSeconds, to.CPUWaitSeconds)/float64(max(1, settings.CPUs)))
	v[series.Throttle] = float64(w.throttled) / float64(between)
	v[series.Emulated] = to.Emulated
	v[series.MemorySize] = float64(settings.MemoryMiB << 20)
	v[series.Memory] = min(to.GuestUsed, v[series.MemorySize])
	v[series.HostMemory] = to.Resident
	v[series.Swapped] = to.Swapped
	v[series.HostSwapIn] = between.rate(from.MajorFaults, to.MajorFaults)
	v[series.GuestSwapIn] = between.rate(from.GuestSwappedIn, to.GuestSwappedIn)
	w.work.put(v, w.polls)
	putNetwork(v, from.NICs, to.NICs, between)

	file := vm.SettingsPath(w.machine.Folder())
	if from.Responded && to.Responded {
		if slowest := putDisks(v, settings.Disks, from.Disks, to.Disks, between); filepath.IsAbs(slowest) {
			file = slowest
		}
	}
	s.Volume = volumeOf(file)
	return s, true
}

// putNetwork sums the NICs that the VM had all the time.
func putNetwork(v *series.Values, from, to []vmcounters.NIC, between span) {
	v[series.Received], v[series.Sent] = 0, 0
	for _, now := range to {
		if i := slices.IndexFunc(from, func(n vmcounters.NIC) bool { return n.MAC == now.MAC }); i >= 0 {
			v[series.Received] += between.rate(float64(from[i].Received), float64(now.Received))
			v[series.Sent] += between.rate(float64(from[i].Sent), float64(now.Sent))
		}
	}
}

// putDisks sums the disks that the VM had all the time, and returns the path of the one for which it waited longest.
func putDisks(v *series.Values, disks []vm.Disk, from, to []vmcounters.Disk, between span) (slowest string) {
	v.AddTraffic(&series.Values{})
	v[series.LimitUse] = 0
	longest := 0.0
	for _, now := range to {
		i := slices.IndexFunc(from, func(d vmcounters.Disk) bool { return d.Path == now.Path })
		if i < 0 {
			continue
		}
		traffic := trafficBetween(from[i], now, between)
		v.AddTraffic(&traffic)
		if traffic[series.DiskTime] > longest {
			longest, slowest = traffic[series.DiskTime], now.Path
		}
		if at := slices.IndexFunc(disks, func(d vm.Disk) bool { return d.Path == now.Path }); at >= 0 {
			v[series.LimitUse] = max(v[series.LimitUse], shareOf(traffic.Operations(), disks[at].MaxIOPS),
				shareOf(traffic.Throughput(), disks[at].MaxThroughput))
		}
	}
	return slowest
}

// trafficBetween returns the rates of a disk or a volume. The time of flushes is added to that of the writes that they complete.
func trafficBetween(from, to vmcounters.Disk, between span) series.Values {
	timeOf := func(d vmcounters.Disk) float64 { return (d.Reads.Time + d.Writes.Time + d.Flushes.Time).Seconds() }
	v := series.Unknown()
	v[series.Reads] = between.rate(float64(from.Reads.Count), float64(to.Reads.Count))
	v[series.Writes] = between.rate(float64(from.Writes.Count), float64(to.Writes.Count))
	v[series.ReadBytes] = between.rate(float64(from.Reads.Bytes), float64(to.Reads.Bytes))
	v[series.WrittenBytes] = between.rate(float64(from.Writes.Bytes), float64(to.Writes.Bytes))
	v[series.DiskTime] = between.rate(timeOf(from), timeOf(to))
	return v
}

// shareOf returns 0 if there is no limit, or the rate is unknown.
func shareOf(rate float64, limit int64) float64 {
	if limit == 0 || math.IsNaN(rate) {
		return 0
	}
	return rate / float64(limit)
}
