package metrics

import (
	"context"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
	"quorate/node/observe/vmcounters"
)

var (
	vmCPU     = desc("vm_cpu_seconds_total", "CPU time that a VM has used on this node.", "vm")
	vmMemory  = desc("vm_memory_bytes", "Resident memory of a VM on this node.", "vm")
	vmBytes   = desc("vm_disk_bytes_total", "Bytes that a VM has read from and written to a disk.", "vm", "disk", "operation")
	vmOps     = desc("vm_disk_operations_total", "Reads, writes and flushes of a VM's disk.", "vm", "disk", "operation")
	vmTime    = desc("vm_disk_seconds_total", "Total time spent in reads, writes and flushes of a VM's disk.", "vm", "disk", "operation")
	vmNetwork = desc("vm_network_bytes_total", "Bytes that a VM has received and sent over a NIC.", "vm", "mac", "direction")

	vmCPUWait     = desc("vm_cpu_wait_seconds_total", "Time for which a VM's vCPUs were ready to run but had no host CPU.", "vm")
	vmThrottle    = desc("vm_migration_throttle_ratio", "Share of CPU time that a live migration takes from a VM.", "vm")
	vmEmulated    = desc("vm_emulated", "1 if a VM runs without KVM.", "vm")
	vmGuestMemory = desc("vm_guest_memory_used_bytes", "Memory that a guest uses; missing without its balloon driver.", "vm")
	vmGuestSwapIn = desc("vm_guest_swap_in_bytes_total", "Bytes that a guest has read from its own swap space.", "vm")
	vmSwapped     = desc("vm_swapped_bytes", "Memory of a VM that is in this node's swap space.", "vm")
)

// machines collects the metrics of this node's running VMs.
func (s *sample) machines(m *member.Member) {
	var names []string
	m.DB.View(func(db *pb.State) {
		for name, g := range db.Groups {
			if g.Owner == m.ID.NodeID {
				names = append(names, name)
			}
		}
	})
	running := map[string]vmcounters.Machine{}
	for _, name := range names {
		if mc, counted := m.Agent.Machine(name).(vmcounters.Machine); counted {
			running[name] = mc
		}
	}
	ctx, cancel := context.WithTimeout(m.Ctx, scrapeTimeout)
	defer cancel()
	for name, counters := range vmcounters.Read(ctx, running, vmcounters.All) {
		s.process(name, counters)
		s.devices(name, counters)
	}
}

func (s *sample) process(name string, c vmcounters.Counters) {
	for _, metric := range []struct {
		desc  *prometheus.Desc
		add   func(*prometheus.Desc, float64, ...string)
		value float64
	}{
		{vmCPU, s.counter, c.CPUSeconds},
		{vmCPUWait, s.counter, c.CPUWaitSeconds},
		{vmThrottle, s.gauge, c.Throttle},
		{vmEmulated, s.gauge, c.Emulated},
		{vmMemory, s.gauge, c.Resident},
		{vmSwapped, s.gauge, c.Swapped},
		{vmGuestMemory, s.gauge, c.GuestUsed},
		{vmGuestSwapIn, s.counter, c.GuestSwappedIn},
	} {
		if !math.IsNaN(metric.value) {
			metric.add(metric.desc, metric.value, name)
		}
	}
}

func (s *sample) devices(name string, c vmcounters.Counters) {
	for _, n := range c.NICs {
		s.counter(vmNetwork, float64(n.Received), name, n.MAC, "received")
		s.counter(vmNetwork, float64(n.Sent), name, n.MAC, "sent")
	}
	for _, d := range c.Disks {
		for operation, o := range map[string]vmcounters.Operations{"read": d.Reads, "write": d.Writes, "flush": d.Flushes} {
			if operation != "flush" {
				s.counter(vmBytes, float64(o.Bytes), name, d.Path, operation)
			}
			s.counter(vmOps, float64(o.Count), name, d.Path, operation)
			s.counter(vmTime, o.Time.Seconds(), name, d.Path, operation)
		}
	}
}
