package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A node whose system disk is full or read-only keeps its lease, and its VMs keep running. Its clusterd may be unable to take
// part in the cluster, so noded reports the fault with each request for the lease, and the leader commits it.

// nodeDisk records that the system disk of a node has a fault, or no longer has one.
func (d *Database) nodeDisk(c *pb.Command, k *pb.NodeDisk) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case k.Fault == n.DiskFault:
	case k.Fault == "":
		d.event(c, n.Name, catalog.NodeDiskRestored.With(n.Name))
	default:
		d.event(c, n.Name, catalog.NodeDiskFailed.With(n.Name, k.Fault))
	}
	n.DiskFault = k.Fault
	return ok()
}

// NoteDiskFault records the system disk fault that a node reported in a lease request. Call it after Renew.
func (l *Leases) NoteDiskFault(node uint64, fault string) { l.diskFaults[node] = fault }

// diskFaults returns the commands that record changes in the system disk faults that nodes have reported.
func diskFaults(in Input) []*pb.Command {
	var out []*pb.Command
	for _, n := range SortedNodes(in.State) {
		if h := in.Heard[n.Id]; !h.Renewed.IsZero() && h.DiskFault != n.DiskFault {
			out = append(out, &pb.Command{Kind: &pb.Command_NodeDisk{NodeDisk: &pb.NodeDisk{Node: n.Id, Fault: h.DiskFault}}})
		}
	}
	return out
}

// diskUnfit returns why a node cannot start groups, if a fault of its system disk has stopped its clusterd.
func diskUnfit(n *pb.Node) message.Text {
	if n.Unmonitored && n.DiskFault != "" {
		return catalog.ClusterdSilentAndDiskFault.With(n.DiskFault)
	}
	return message.Text{}
}
