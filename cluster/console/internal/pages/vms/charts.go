package vms

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

// The metrics of a usageSample. Throughput is in KiB per second.
const (
	metricCPU    = iota // thousandths of a CPU
	metricMemory        // MiB
	metricRead
	metricWritten
	metricReceived
	metricSent
	metricCount
)

// usageSample is what a VM used at one time.
type usageSample struct {
	minute  uint32 // since 1970
	metrics [metricCount]uint32
}

func usageSampleOf(now time.Time, u *apipb.VmUsageInfo) usageSample {
	t := u.Traffic
	return usageSample{uint32(now.Unix() / 60), [metricCount]uint32{
		uint32(u.Use.GetCpuMilli()), uint32(u.Use.GetMemoryMib()),
		uint32(t.GetDiskRead() >> 10), uint32(t.GetDiskWritten() >> 10), uint32(t.GetReceived() >> 10), uint32(t.GetSent() >> 10),
	}}
}

// usageSeries holds the samples of one VM, oldest first.
type usageSeries struct{ hour, day []usageSample }

// usageHistory holds a day of samples for each VM, by name. For 4,000 VMs that is about 30 MB.
type usageHistory struct {
	mu  sync.Mutex
	all map[string]usageSeries
}

// add records the usage of the running VMs. It forgets VMs that are not among groups, because another VM may get the name.
func (h *usageHistory) add(now time.Time, usage map[string]*apipb.VmUsageInfo, groups []*apipb.GroupInfo) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := maps.Clone(h.all)
	h.all = map[string]usageSeries{}
	for _, g := range groups {
		s := before[g.Name]
		if u := usage[g.Name]; u != nil {
			x := usageSampleOf(now, u)
			s.hour = append(samplesSince(s.hour, x.minute-ui.HourSamples), x)
			if x.minute%ui.DayStep == 0 {
				s.day = append(samplesSince(s.day, x.minute-ui.DaySamples*ui.DayStep), meanOf(samplesSince(s.hour, x.minute-ui.DayStep)))
			}
		}
		h.all[g.Name] = s
	}
}

// samplesSince returns the samples after a minute.
func samplesSince(all []usageSample, minute uint32) []usageSample {
	for len(all) > 0 && all[0].minute <= minute {
		all = all[1:]
	}
	return all
}

// meanOf averages samples, and gives the result the time of the last one.
func meanOf(all []usageSample) usageSample {
	mean := all[len(all)-1]
	for i := range mean.metrics {
		sum := 0
		for _, x := range all {
			sum += int(x.metrics[i])
		}
		mean.metrics[i] = uint32(sum / len(all))
	}
	return mean
}

// sampleVMs records the usage of the VMs.
func sampleVMs(ctx context.Context, c *ui.Server, now time.Time) {
	if s, err := ui.Message(c.Client(ui.User{Role: access.Reader}).Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))); err == nil {
		ui.StateOf[usageHistory](c).add(now, fetchVMUsage(c, ctx), s.Groups)
	}
}

// vmChart plots one or two metrics of a VM in a 100 by 100 square that is stretched to fit.
type vmChart struct {
	Title, Top string // Top is the value at the upper edge
	Curves     []vmCurve
}

// vmCurve is one metric.
type vmCurve struct{ Class, Path, Now string }

// minThroughputScale is the lowest upper edge of a throughput chart, in KiB per second, so that an idle VM looks idle.
const minThroughputScale = 1024

// vmCharts returns the charts of the last hour or day, or nil if nothing is known. now is nil unless the VM runs.
func vmCharts(a ui.Request, g *apipb.GroupInfo, now *apipb.VmUsageInfo, day bool) []vmChart {
	history, end := ui.StateOf[usageHistory](a.Server), uint32(time.Now().Unix()/60)
	history.mu.Lock()
	samples := history.all[g.Name].hour
	span := uint32(ui.HourSamples)
	step := uint32(1)
	if day {
		samples = history.all[g.Name].day
		span = ui.DaySamples * ui.DayStep
		step = ui.DayStep
	}
	samples = slices.Clone(samplesSince(samples, end-span))
	history.mu.Unlock()
	cpu := "–"
	memory := "–"
	rates := [metricCount]string{"", "", "–", "–", "–", "–"}
	if now != nil {
		samples = append(samples, usageSampleOf(time.Now(), now))
		cpu = ui.Percent(float64(vmCPUPercent(g, now)))
		// QEMU's own memory is included, so the process can be larger than the VM.
		memory = ui.Unbroken(quantity.Text(min(now.Use.GetMemoryMib(), int64(g.MemoryMib)) << 20))
	}
	if t := now.GetTraffic(); t != nil {
		for i, rate := range []int64{t.DiskRead, t.DiskWritten, t.Received, t.Sent} {
			rates[metricRead+i] = a.T("%s/s", ui.Unbroken(quantity.Text(rate)))
		}
	}
	if len(samples) == 0 {
		return nil
	}
	path := func(metric int, top uint64) string { return curvePath(samples, metric, top, end, span, step) }
	throughput := func(title string, first int, firstNow, secondNow string) vmChart {
		top := uint64(minThroughputScale)
		for _, x := range samples {
			for top < uint64(max(x.metrics[first], x.metrics[first+1])) {
				top *= 2
			}
		}
		return vmChart{title, a.T("%s/s", ui.Unbroken(quantity.Text(int64(top<<10)))), []vmCurve{
			{"line", path(first, top), firstNow}, {"line-2", path(first+1, top), secondNow},
		}}
	}
	return []vmChart{
		{a.T("CPU"), ui.Percent(100), []vmCurve{{"line", path(metricCPU, 1000*uint64(g.Cpus)), cpu}}},
		{a.T("Memory"), ui.Unbroken(quantity.Text(int64(g.MemoryMib) << 20)), []vmCurve{{"line", path(metricMemory, g.MemoryMib), memory}}},
		throughput(a.T("Disks"), metricRead, a.T("read %s", rates[metricRead]), a.T("written %s", rates[metricWritten])),
		throughput(a.T("Network"), metricReceived, a.T("received %s", rates[metricReceived]), a.T("sent %s", rates[metricSent])),
	}
}

// curvePath returns the SVG path of a metric. It has gaps where samples are missing, such as while the VM was off.
func curvePath(samples []usageSample, metric int, top uint64, end, span, step uint32) string {
	var b strings.Builder
	for i, s := range samples {
		x := 100 - 100*float64(end-min(end, s.minute))/float64(span)
		y := 100 - min(100, 100*float64(s.metrics[metric])/float64(max(1, top)))
		if i == 0 || s.minute-samples[i-1].minute > 2*step {
			fmt.Fprintf(&b, "M%.1f %.1f", max(0, x-.5), y) // so that a single sample is visible
		}
		fmt.Fprintf(&b, "L%.1f %.1f", x, y)
	}
	return b.String()
}

// vmCPUPercent returns the share of its vCPUs that a VM uses. QEMU's own threads are included, so it is capped.
func vmCPUPercent(g *apipb.GroupInfo, u *apipb.VmUsageInfo) int64 {
	return min(100, (u.GetUse().GetCpuMilli()/int64(max(1, g.Cpus))+5)/10)
}
