// Package slowness finds in the samples of one period what slowed a VM down. It is pure.
//
// It names a cause only if the VM itself shows the symptom, so nothing is named for an idle VM on a busy cluster.
package slowness

import (
	"math"

	"quorate/cluster/rules/series"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// The thresholds of the symptoms. docs/howto/observe.md has them too.
const (
	// SlowLatency is the mean duration of a read or write from which disks are slow, in seconds.
	SlowLatency = 0.020
	// longWait is the share of time from which the wait of vCPUs for a host CPU is a cause.
	longWait = 0.10

	saturated       = 0.90      // the share of a limit, or of the vCPUs
	minOperations   = 0.5       // per second; the latency of fewer says little
	minThrottle     = 0.05      // a migration holds its throttle at 1 % until it needs more
	minEmulatedCPU  = 0.5       // CPUs
	minGuestSwapIn  = 256 << 10 // bytes per second
	minHostSwapIn   = 10        // pages per second
	minSwappedShare = 0.01      // of the VM's memory
)

// Input is what the cluster has measured.
type Input struct {
	VM series.Key
	// Samples has one sample for each object and node.
	Samples []series.Sample
	// Earlier has samples of the VM's volume from before the period, each of all nodes together.
	Earlier []series.Sample
	// Names lacks the objects that have been removed.
	Names map[series.Key]string
}

// State is the result of a check.
type State string

// The results of a check.
const (
	Fine    State = "fine"
	Slow    State = "slow"
	Unknown State = "unknown"
)

// Check is the finding for one resource of the VM: disks, cpu or memory.
type Check struct {
	Resource string
	State    State
	Text     message.Text
}

// Cause is something that slowed the VM down.
type Cause struct {
	Kind         string
	Text, Remedy message.Text
}

// Diagnosis is the answer. It has no checks if the VM was not measured.
type Diagnosis struct {
	Summary message.Text
	Causes  []Cause
	Checks  []Check
	// Volume and Users, the heaviest first, are set if the disks were slow.
	Volume string
	Users  []User
}

// diagnosis is a Diagnosis that is being made.
type diagnosis struct {
	Diagnosis
	in       Input
	own      series.Sample
	vm, node string
}

// SampleOf returns the sample of an object on all nodes, and whether there is one.
func SampleOf(key series.Key, samples []series.Sample) (_ series.Sample, found bool) {
	var own []series.Sample
	for _, s := range samples {
		if s.Key == key {
			own = append(own, s)
		}
	}
	if len(own) == 0 {
		return series.Sample{Key: key, Values: series.Unknown()}, false
	}
	return series.OfAllNodes(own), true
}

// Diagnose checks the VM's disks, CPUs and memory.
func Diagnose(in Input) Diagnosis {
	own, measured := SampleOf(in.VM, in.Samples)
	d := &diagnosis{in: in, own: own, vm: in.Names[in.VM]}
	if !measured {
		return Diagnosis{Summary: catalog.SlowNotMeasured.With(d.vm)}
	}
	d.node = d.nameOf(series.OfNode(own.Node))
	d.Checks = []Check{d.checkDisks(), d.checkCPUs(), d.checkMemory()}
	switch {
	case len(d.Causes) > 0:
		d.Summary = d.Causes[0].Text
	case d.Checks[0].State == Slow:
		d.Summary = catalog.SlowDisksUnexplained.With(d.vm)
	default:
		d.Summary = catalog.SlowNoCause.With(d.vm)
	}
	return d.Diagnosis
}

// nameOf returns the name of a node or a volume, or a question mark if it has been removed.
func (d *diagnosis) nameOf(key series.Key) string {
	if name := d.in.Names[key]; name != "" {
		return name
	}
	return "?"
}

func (d *diagnosis) name(kind string, text, remedy message.Text) {
	d.Causes = append(d.Causes, Cause{kind, text, remedy})
}

// stateSince returns Slow if more causes than that have been named by now.
func (d *diagnosis) stateSince(causes int) State {
	if len(d.Causes) > causes {
		return Slow
	}
	return Fine
}

func percent(share float64) int { return int(math.Round(100 * min(1, share))) }

func (d *diagnosis) checkCPUs() Check {
	v, before := &d.own.Values, len(d.Causes)
	used := v[series.CPU] / v[series.CPUs]
	if v[series.Throttle] >= minThrottle {
		d.name("migration", catalog.SlowMigration.With(percent(v[series.Throttle]), d.vm), catalog.SlowMigrationRemedy.With())
	}
	if v[series.CPUWait] >= longWait {
		d.name("host-cpus", catalog.SlowHostCPUs.With(d.node, d.vm, percent(v[series.CPUWait])), catalog.SlowHostRemedy.With(d.vm))
	}
	switch {
	case v[series.Emulated] >= 0.5 && v[series.CPU] >= minEmulatedCPU:
		d.name("no-kvm", catalog.SlowEmulated.With(d.vm, d.node), catalog.SlowEmulatedRemedy.With())
	case used >= saturated:
		d.name("own-cpus", catalog.SlowOwnCPUs.With(d.vm, percent(used)), catalog.SlowOwnCPUsRemedy.With(d.vm))
	}
	if math.IsNaN(used) || !v.Has(series.CPUWait) {
		return Check{"cpu", Unknown, catalog.CheckNotMeasured.With()}
	}
	return Check{"cpu", d.stateSince(before), catalog.CheckCPUs.With(percent(used), percent(v[series.CPUWait]))}
}

func (d *diagnosis) checkMemory() Check {
	v := &d.own.Values
	// With KVM, a worker of the kernel may take a guest's page faults, so the node's own rate is considered too.
	node, _ := SampleOf(series.OfNode(d.own.Node), d.in.Samples)
	swapsIn := v[series.HostSwapIn] >= minHostSwapIn || node.Values[series.HostSwapIn] >= minHostSwapIn
	check := Check{"memory", Fine, catalog.CheckNothingSwapped.With()}
	if !v.Has(series.GuestSwapIn) {
		check = Check{"memory", Unknown, catalog.CheckGuestMemoryUnknown.With()}
	}
	if swapsIn && v[series.Swapped] >= minSwappedShare*v[series.MemorySize] {
		swapped := int64(v[series.Swapped])
		d.name("host-swap", catalog.SlowHostSwap.With(d.node, swapped, d.vm), catalog.SlowHostRemedy.With(d.vm))
		check = Check{"memory", Slow, catalog.CheckSwapped.With(swapped)}
	}
	if v[series.GuestSwapIn] >= minGuestSwapIn {
		rate := int64(v[series.GuestSwapIn])
		d.name("guest-swap", catalog.SlowGuestSwap.With(d.vm, rate), catalog.SlowGuestSwapRemedy.With(d.vm))
		check = Check{"memory", Slow, catalog.CheckGuestSwaps.With(rate)}
	}
	return check
}
