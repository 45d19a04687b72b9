package metrics

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"quorate/cluster/agent"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/internal/qmp"
)

var (
	vmCPU     = desc("vm_cpu_seconds_total", "CPU time that a VM has used on this node.", "vm")
	vmMemory  = desc("vm_memory_bytes", "Resident memory of a VM on this node.", "vm")
	vmBytes   = desc("vm_disk_bytes_total", "Bytes that a VM has read from and written to a disk.", "vm", "disk", "operation")
	vmOps     = desc("vm_disk_operations_total", "Reads, writes and flushes of a VM's disk.", "vm", "disk", "operation")
	vmTime    = desc("vm_disk_seconds_total", "Total time spent in reads, writes and flushes of a VM's disk.", "vm", "disk", "operation")
	vmNetwork = desc("vm_network_bytes_total", "Bytes that a VM has received and sent over a NIC.", "vm", "mac", "direction")
)

// measured is implemented by QEMU VMs, but not necessarily by fakes.
type measured interface {
	Monitor(ctx context.Context) (*qmp.Monitor, error)
	Parts() (disks, cards map[string]string)
}

// machines collects the metrics of this node's running VMs concurrently, so that a hung QEMU loses only its
// own disk metrics.
func (s *sample) machines(m *member.Member) {
	var running []agent.Machine
	var names []string
	m.DB.View(func(db *pb.State) {
		for name, g := range db.Groups {
			if g.Owner == m.ID.NodeID {
				names = append(names, name)
			}
		}
	})
	for _, name := range names {
		if mc := m.Machine(name); mc != nil {
			running = append(running, mc)
		}
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil || len(running) == 0 {
		return
	}
	links, _ := proc.NetDev() // on error, NIC metrics are omitted
	ctx, cancel := context.WithTimeout(m.Ctx, scrapeTimeout)
	defer cancel()
	found := make([]sample, len(running))
	var work sync.WaitGroup
	for i, mc := range running {
		work.Go(func() {
			found[i].process(proc, mc)
			if q, ok := mc.(measured); ok {
				found[i].devices(ctx, mc.Name(), q, links)
			}
		})
	}
	work.Wait()
	for _, one := range found {
		s.metrics = append(s.metrics, one.metrics...)
	}
}

func (s *sample) process(proc procfs.FS, mc agent.Machine) {
	p, err := proc.Proc(mc.PID())
	if err != nil {
		return // it has ended
	}
	if st, err := p.Stat(); err == nil {
		s.counter(vmCPU, st.CPUTime(), mc.Name())
		s.gauge(vmMemory, float64(st.ResidentMemory()), mc.Name())
	}
}

func (s *sample) devices(ctx context.Context, name string, mc measured, links procfs.NetDev) {
	disks, cards := mc.Parts()
	for tap, mac := range cards {
		if link, there := links[tap]; there { // the node receives what the VM sends
			s.counter(vmNetwork, float64(link.TxBytes), name, mac, "received")
			s.counter(vmNetwork, float64(link.RxBytes), name, mac, "sent")
		}
	}
	monitor, err := mc.Monitor(ctx)
	if err != nil {
		return
	}
	all, err := monitor.QueryBlockStats(ctx)
	if err != nil {
		return
	}
	for _, b := range all {
		node, _, _ := strings.Cut(cmp.Or(b.Device, b.Node), "-") // storage moves and checkpoints add a suffix
		disk := disks[node]
		if disk == "" {
			continue // a CD drive, or the memory of the firmware
		}
		for _, o := range []struct {
			name               string
			bytes, count, time uint64
		}{
			{"read", b.Stats.ReadBytes, b.Stats.Reads, b.Stats.ReadNS},
			{"write", b.Stats.WrittenBytes, b.Stats.Writes, b.Stats.WriteNS},
			{"flush", 0, b.Stats.Flushes, b.Stats.FlushNS},
		} {
			if o.name != "flush" {
				s.counter(vmBytes, float64(o.bytes), name, disk, o.name)
			}
			s.counter(vmOps, float64(o.count), name, disk, o.name)
			s.counter(vmTime, time.Duration(o.time).Seconds(), name, disk, o.name)
		}
	}
}
