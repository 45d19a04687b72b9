package sampler

import (
	"math"
	"testing"
	"time"

	"quorate/cluster/rules/series"
	"quorate/node/observe/vmcounters"
	"quorate/resources/vm"
)

type fakeMachine struct{ machine }

func (fakeMachine) Folder() string { return "/ClusterStorage/Volume1/sql" }

func (fakeMachine) Settings() vm.Settings {
	return vm.Settings{UUID: "A", CPUs: 2, MemoryMiB: 1024, Disks: []vm.Disk{{Path: "disk0.raw", MaxIOPS: 10}, {Path: secondDisk}}}
}

const secondDisk = "/ClusterStorage/Volume2/sql/logs.raw"

// readingAt returns the counters of a VM with a constant load after some seconds.
func readingAt(seconds uint64) vmReading {
	reads := func(perSecond uint64, each time.Duration) vmcounters.Operations {
		return vmcounters.Operations{Count: perSecond * seconds, Bytes: 4096 * perSecond * seconds, Time: each * time.Duration(perSecond*seconds)}
	}
	return vmReading{time.Unix(int64(seconds), 0), vmcounters.Counters{
		Responded: true, CPUSeconds: 1.5 * float64(seconds), CPUWaitSeconds: 0.5 * float64(seconds), GuestUsed: 1 << 40,
		Disks: []vmcounters.Disk{
			{Path: "disk0.raw", Reads: reads(9, time.Millisecond)}, {Path: secondDisk, Reads: reads(1, 91*time.Millisecond)},
		},
		NICs: []vmcounters.NIC{{MAC: "a", Received: 100 * seconds}},
	}}
}

func sampleOf(t *testing.T, readings ...vmReading) series.Sample {
	t.Helper()
	w := &vmWatch{machine: fakeMachine{}}
	for _, r := range readings {
		w.add(r)
	}
	s, measured := w.sample(func(path string) series.Key { return series.OfVM(path) })
	if !measured {
		t.Fatal("the VM was not measured")
	}
	return s
}

func TestCountersBecomeRates(t *testing.T) {
	throttled := readingAt(150)
	throttled.Throttle = 0.6
	s := sampleOf(t, readingAt(100), throttled, readingAt(160))
	for m, want := range map[series.Metric]float64{
		series.CPU: 1.5, series.CPUWait: 0.25, series.Reads: 10, series.ReadBytes: 40960, series.DiskTime: 0.1, series.LimitUse: 0.9,
		series.Received: 100, series.Memory: 1 << 30, series.Throttle: 0.05,
	} {
		if got := s.Values[m]; !s.Values.Has(m) || math.Abs(got-want) > 1e-9 {
			t.Errorf("metric %d = %g, want %g", m, got, want)
		}
	}
	if s.Key != series.OfVM("a") || s.Seconds != 60 || s.Volume != series.OfVM(secondDisk) {
		t.Errorf("sample = %+v, want a minute of the VM, on the volume of its slower disk", s)
	}
}

func TestChangedDevicesMakeNoSpike(t *testing.T) {
	before, after := readingAt(100), readingAt(160)
	before.Disks, before.NICs = before.Disks[:1], nil
	if s := sampleOf(t, before, after); s.Values[series.Reads] != 9 || s.Values[series.Received] != 0 {
		t.Errorf("with a new disk and NIC, reads = %g and received = %g; want only those of the first disk",
			s.Values[series.Reads], s.Values[series.Received])
	}
}

func TestSilentQEMUHasUnknownDisks(t *testing.T) {
	after := readingAt(160)
	after.Responded, after.Disks = false, nil
	if s := sampleOf(t, readingAt(100), after); s.Values.Has(series.Reads) || s.Values[series.CPU] != 1.5 {
		t.Errorf("reads = %g and CPU = %g, want only the CPU to be known", s.Values[series.Reads], s.Values[series.CPU])
	}
}

func TestNodeIsMeasured(t *testing.T) {
	before := readNode(t.TempDir())
	s := nodeSample(1, before, readNode(t.TempDir()))
	v := &s.Values
	if plausible := v[series.CPUs] >= 1 && v[series.CPU] >= 0 && v[series.Memory] > 0 && v[series.Memory] < v[series.MemorySize] &&
		v[series.Space] <= v[series.SpaceSize]; !plausible {
		t.Errorf("values of this server = %v", *v)
	}
}
