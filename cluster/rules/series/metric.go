// Package series defines what the history of load consists of: metrics, samples, periods, and the encoding of frames. It is pure.
//
// A frame has the samples that one node took in one period. Package history stores frames, and package slowness interprets them.
package series

import "math"

// Metric is a measured quantity. Its number is its position in a stored sample, so new metrics are added at the end.
type Metric int

// The metrics. Each is a mean over the time of its sample. Rates are per second, and shares are between 0 and 1.
const (
	CPU          Metric = iota // CPUs in use; those of a VM include QEMU's own threads
	CPUs                       // CPUs or vCPUs
	CPUWait                    // the share of time for which a vCPU, or some task of a node, was ready but had no CPU
	Memory                     // bytes in use; those of a VM are reported by its guest
	MemorySize                 // bytes
	HostMemory                 // the resident bytes of a VM's process
	Swapped                    // the bytes of a VM's process that are in its node's swap space
	HostSwapIn                 // the rate of pages that a node read from its swap space; of a VM: its major page faults
	GuestSwapIn                // the rate of bytes that a guest read from its own swap space
	Reads                      // the rate of operations
	Writes                     // the rate of operations
	DiskTime                   // the seconds that operations took per second, which is the mean number in flight (Little's law)
	ReadBytes                  // a rate
	WrittenBytes               // a rate
	Received                   // the rate of bytes from the network
	Sent                       // the rate of bytes to the network
	LimitUse                   // the highest share of its limit that a disk of a VM used
	Throttle                   // the share of CPU time that a migration took from a VM
	Emulated                   // the share of time for which a VM ran without KVM
	Backup                     // the share of time for which a VM was being backed up
	Moving                     // the share of time for which a VM's storage was being moved
	Redirected                 // the share of time for which a node's I/O to a volume went through another node
	Space                      // bytes in use on a volume, or on a node's system disk
	SpaceSize                  // bytes
	metricCount
)

// resolutions has the step in which each metric is stored.
var resolutions = [metricCount]float64{
	CPU: 1e-3, CPUs: 0.1, CPUWait: 1e-3, Memory: 1 << 20, MemorySize: 1 << 20, HostMemory: 1 << 20,
	Swapped: 1 << 20, HostSwapIn: 0.1, GuestSwapIn: 1 << 10,
	Reads: 0.01, Writes: 0.01, DiskTime: 1e-6, ReadBytes: 64, WrittenBytes: 64, Received: 16, Sent: 16,
	LimitUse: 0.01, Throttle: 1e-3, Emulated: 0.01, Backup: 0.01, Moving: 0.01, Redirected: 0.01, Space: 1 << 20, SpaceSize: 1 << 20,
}

// traffic lists the metrics of a volume to which each node contributes its own part.
var traffic = []Metric{Reads, Writes, DiskTime, ReadBytes, WrittenBytes}

// Values has a value for each metric. NaN is a value that was not measured, so every comparison with it is false.
type Values [metricCount]float64

// Unknown returns values of which none was measured.
func Unknown() (v Values) {
	for m := range v {
		v[m] = math.NaN()
	}
	return v
}

// Has reports whether a metric was measured.
func (v *Values) Has(m Metric) bool { return !math.IsNaN(v[m]) }

// Operations returns the rate of reads and writes.
func (v *Values) Operations() float64 { return v[Reads] + v[Writes] }

// Throughput returns the rate of bytes that were read and written.
func (v *Values) Throughput() float64 { return v[ReadBytes] + v[WrittenBytes] }

// Latency returns the mean duration of a read or write in seconds, or NaN if there was none.
func (v *Values) Latency() float64 {
	if v.Operations() == 0 {
		return math.NaN()
	}
	return v[DiskTime] / v.Operations()
}

// AddTraffic adds the operations and the throughput of other values, if they are known.
func (v *Values) AddTraffic(other *Values) {
	for _, m := range traffic {
		switch {
		case !other.Has(m):
		case v.Has(m):
			v[m] += other[m]
		default:
			v[m] = other[m]
		}
	}
}
