package cluster

import "slices"

import pb "quorate/cluster/clusterpb"

// The record of a failover is derived from its commands. It has the duration of each part, from the
// last sign of life of a node until its VMs run on others. The times are from the nodes that
// proposed the commands, each with the node whose clock it is.

const (
	// maxRecords is the number of records that are kept, maxRecorded the number of groups in each.
	maxRecords  = 32
	maxRecorded = 32
)

// recordLoss begins the record of a node that was declared dead. A node on which quorum is forced
// fences itself, and gets no record.
func (d *Database) recordLoss(c *pb.Command, n *pb.Node, k *pb.NodeDown) {
	if k.SaidStopped || k.Fencer == n.Id {
		return
	}
	d.s.NextFailover++
	d.s.Failovers = append(d.s.Failovers, &pb.FailoverRecord{
		Id: d.s.NextFailover, Node: n.Id, Name: n.Name, Epoch: n.Epoch, Reason: k.Reason, CodedReason: k.CodedReason, SilentMs: k.SilentMs,
		LedMs: k.LedMs, Found: stamp(c),
		Profile: d.s.Cluster.GetSensitivity(),
	})
	d.s.Failovers = d.s.Failovers[max(len(d.s.Failovers)-maxRecords, 0):]
}

func stamp(c *pb.Command) *pb.Stamp { return &pb.Stamp{AtMs: c.AtMs, By: c.By} }

// recordOf returns the record of the current loss of a node, or nil.
func (d *Database) recordOf(n *pb.Node) *pb.FailoverRecord {
	for _, r := range slices.Backward(d.s.Failovers) {
		if r.Node == n.GetId() && r.Epoch == n.GetFence().GetEpoch() {
			return r
		}
	}
	return nil
}

func (d *Database) recordProof(c *pb.Command, n *pb.Node, p *pb.Proof) {
	if r := d.recordOf(n); r != nil && r.Fenced == nil {
		r.Proofs = append(r.Proofs, &pb.ProofStamp{Kind: p.Kind, Disk: p.Disk, At: stamp(c)})
		if n.Fence.DoneMs != 0 {
			r.Fenced = stamp(c)
		}
	}
}

func (d *Database) recordOwner(c *pb.Command, g *pb.Group, from uint64) {
	if r := d.recordOf(d.s.Nodes[from]); r != nil && g.Desire == pb.Desire_DESIRE_STARTED {
		r.Count++
		if len(r.Groups) < maxRecorded {
			r.Groups = append(r.Groups, &pb.FailoverGroup{Name: g.Name, To: g.Owner, Epoch: g.Epoch, Placed: stamp(c)})
		}
	}
}

// recordState notes when a group that has failed over starts, and runs.
func (d *Database) recordState(c *pb.Command, g *pb.Group) {
	state := g.Status.State
	if state != pb.GroupState_GROUP_STATE_STARTING && state != pb.GroupState_GROUP_STATE_ONLINE {
		d.recordStop(g)
		return
	}
	for _, f := range d.pendingFailovers(g) {
		if state == pb.GroupState_GROUP_STATE_ONLINE {
			f.Online = stamp(c)
		} else if f.Starting == nil {
			f.Starting = stamp(c)
		}
	}
}

// recordStop ends the record of a group that is stopped before it ran: a later start is not part of
// the failover.
func (d *Database) recordStop(g *pb.Group) {
	if g.Desire == pb.Desire_DESIRE_STOPPED {
		for _, f := range d.pendingFailovers(g) {
			f.Epoch = 0
		}
	}
}

// pendingFailovers returns the entries of a group that has not run since its failover.
func (d *Database) pendingFailovers(g *pb.Group) (out []*pb.FailoverGroup) {
	for _, r := range d.s.Failovers {
		for _, f := range r.Groups {
			if f.Name == g.Name && f.Epoch == g.Epoch && f.Online == nil {
				out = append(out, f)
			}
		}
	}
	return out
}
