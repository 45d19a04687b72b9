package load

import (
	"math"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/cluster/rules/slowness"
	"quorate/ui/console/i18n"
)

type sample = *apipb.HistorySample

// unit is a multiple of a chart's values.
type unit struct {
	name   i18n.Phrase
	factor float64
}

var (
	percent      = []unit{{i18n.Say("%"), 1}}
	milliseconds = []unit{{i18n.Say("ms"), 1}}
	perSecond    = []unit{{i18n.Say("IOPS"), 1}, {i18n.Say("kIOPS"), 1000}}
	sizes        = []unit{{i18n.Say("MiB"), 1 << 20}, {i18n.Say("GiB"), 1 << 30}, {i18n.Say("TiB"), 1 << 40}}
	rates        = []unit{{i18n.Say("KiB/s"), 1 << 10}, {i18n.Say("MiB/s"), 1 << 20}, {i18n.Say("GiB/s"), 1 << 30}}
)

// chartKind describes a chart with one or two curves.
type chartKind struct {
	of     []string // the kinds of objects that have it
	title  i18n.Phrase
	units  []unit // the smallest first
	curves []curveKind
	// least is the lowest upper edge, so that an idle object looks idle. capacity gives the upper edge instead, if it is set.
	least    float64
	capacity func(sample) *float64
	// threshold is the value from which a VM is slow, or 0.
	threshold float64
}

type curveKind struct {
	name  i18n.Phrase // empty if the chart has no other
	value func(sample) *float64
}

var (
	ofComputers = []string{"vm", "node"}
	ofAll       = []string{"vm", "node", "volume"}
)

var chartKinds = []chartKind{
	{of: []string{"volume"}, title: i18n.Say("Space"), units: sizes, capacity: spaceSize, curves: []curveKind{{value: spaceUsed}}},
	{
		of: ofAll, title: i18n.Say("Disk latency"), units: milliseconds,
		least: 1500 * slowness.SlowLatency, threshold: 1000 * slowness.SlowLatency,
		curves: []curveKind{{value: func(s sample) *float64 { return s.DiskLatencyMs }}},
	},
	{of: ofAll, title: i18n.Say("Disk operations"), units: perSecond, least: 100, curves: []curveKind{
		{i18n.Say("reading"), func(s sample) *float64 { return s.ReadsPerSecond }},
		{i18n.Say("writing"), func(s sample) *float64 { return s.WritesPerSecond }},
	}},
	{of: ofComputers, title: i18n.Say("CPU"), units: percent, least: 100, curves: []curveKind{
		{i18n.Say("in use"), func(s sample) *float64 { return s.CpuPercent }},
		{i18n.Say("waiting"), func(s sample) *float64 { return s.CpuWaitPercent }},
	}},
	{of: []string{"vm"}, title: i18n.Say("Memory"), units: sizes, capacity: memorySize, curves: []curveKind{
		{i18n.Say("in the guest"), memoryUsed}, {i18n.Say("on the node"), hostMemory},
	}},
	{of: []string{"node"}, title: i18n.Say("Memory"), units: sizes, capacity: memorySize, curves: []curveKind{{value: memoryUsed}}},
	{of: ofAll, title: i18n.Say("Disk throughput"), units: rates, least: 1 << 20, curves: []curveKind{
		{i18n.Say("reading"), func(s sample) *float64 { return s.ReadBytesPerSecond }},
		{i18n.Say("writing"), func(s sample) *float64 { return s.WrittenBytesPerSecond }},
	}},
	{of: ofComputers, title: i18n.Say("Network"), units: rates, least: 1 << 20, curves: []curveKind{
		{i18n.Say("receiving"), func(s sample) *float64 { return s.ReceivedBytesPerSecond }},
		{i18n.Say("sending"), func(s sample) *float64 { return s.SentBytesPerSecond }},
	}},
	{of: []string{"node"}, title: i18n.Say("System disk"), units: sizes, capacity: spaceSize, curves: []curveKind{{value: spaceUsed}}},
}

func memoryUsed(s sample) *float64 { return s.MemoryUsedBytes }
func memorySize(s sample) *float64 { return s.MemoryBytes }
func hostMemory(s sample) *float64 { return s.HostMemoryBytes }
func spaceUsed(s sample) *float64  { return s.SpaceUsedBytes }
func spaceSize(s sample) *float64  { return s.SpaceBytes }

func highest(samples []sample, value func(sample) *float64) (most float64) {
	for _, s := range samples {
		if v := value(s); v != nil {
			most = max(most, *v)
		}
	}
	return most
}

// scale returns the unit of a chart, and its upper edge in that unit.
func (k chartKind) scale(samples []sample) (in unit, top float64) {
	most := k.least
	if k.capacity != nil {
		most = highest(samples, k.capacity)
	} else {
		for _, c := range k.curves {
			most = max(most, highest(samples, c.value))
		}
	}
	in = k.units[0]
	for _, larger := range k.units {
		if most >= larger.factor {
			in = larger
		}
	}
	if k.capacity != nil && most > 0 {
		return in, most / in.factor
	}
	return in, roundUp(max(1, most/in.factor))
}

// roundUp returns the next number whose half is round too.
func roundUp(value float64) float64 {
	power := math.Pow10(int(math.Floor(math.Log10(value))))
	steps := []float64{1, 2, 3, 4, 6, 8, 10}
	return power * steps[max(0, slices.IndexFunc(steps, func(step float64) bool { return step*power >= value }))]
}
