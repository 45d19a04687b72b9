package sampler

import (
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/cluster/rules/series"
)

// nodeCounters are the kernel's counters and gauges for the whole server. What could not be read is NaN.
type nodeCounters struct {
	at time.Time
	// values has the counters since the boot in the places of their rates.
	values series.Values
}

// counted lists the metrics of a node that are rates of counters.
var counted = []series.Metric{series.CPU, series.CPUWait, series.HostSwapIn, series.Received, series.Sent}

func readNode(stateDir string) nodeCounters {
	c := nodeCounters{time.Now(), series.Unknown()}
	v := &c.values
	if proc, err := procfs.NewDefaultFS(); err == nil {
		readCPUs(v, proc)
		readMemory(v, proc)
	}
	readLinks(v)
	var fs unix.Statfs_t
	if unix.Statfs(stateDir, &fs) == nil {
		v[series.Space] = float64(fs.Blocks-fs.Bfree) * float64(fs.Bsize)
		v[series.SpaceSize] = v[series.Space] + float64(fs.Bavail)*float64(fs.Bsize)
	}
	return c
}

func readCPUs(v *series.Values, proc procfs.FS) {
	if stat, err := proc.Stat(); err == nil {
		t := stat.CPUTotal // the time of guests is part of User and Nice (proc_stat(5))
		v[series.CPU] = t.User + t.Nice + t.System + t.IRQ + t.SoftIRQ + t.Steal
		v[series.CPUs] = float64(len(stat.CPU))
	}
	if pressure, err := proc.PSIStatsForResource("cpu"); err == nil && pressure.Some != nil {
		v[series.CPUWait] = float64(pressure.Some.Total) / 1e6 // from microseconds
	}
}

func readMemory(v *series.Values, proc procfs.FS) {
	if memory, err := proc.Meminfo(); err == nil && memory.MemTotalBytes != nil && memory.MemAvailableBytes != nil {
		v[series.MemorySize] = float64(*memory.MemTotalBytes)
		v[series.Memory] = v[series.MemorySize] - float64(*memory.MemAvailableBytes)
	}
	vmstat, _ := os.ReadFile("/proc/vmstat") // procfs has no parser for it
	if _, rest, found := strings.Cut(string(vmstat), "\npswpin "); found {
		_, _ = fmt.Sscan(rest, &v[series.HostSwapIn]) // it stays unknown after an error
	}
}

// readLinks sums the NICs of the server, or the veth devices of a container. Bonds, bridges and VLANs would count their bytes again.
func readLinks(v *series.Values) {
	links, err := netlink.LinkList()
	if err != nil {
		return
	}
	v[series.Received], v[series.Sent] = 0, 0
	for _, link := range links {
		a := link.Attrs()
		if isNIC := link.Type() == "device" || link.Type() == "veth"; isNIC && a.Flags&net.FlagLoopback == 0 && a.Statistics != nil {
			v[series.Received] += float64(a.Statistics.RxBytes)
			v[series.Sent] += float64(a.Statistics.TxBytes)
		}
	}
}

func nodeSample(id uint64, from, to nodeCounters) series.Sample {
	between := span(to.at.Sub(from.at))
	s := series.Sample{Key: series.OfNode(id), Seconds: between.seconds(), Values: to.values}
	for _, m := range counted {
		s.Values[m] = between.rate(from.values[m], to.values[m])
	}
	return s
}
