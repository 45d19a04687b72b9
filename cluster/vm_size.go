package cluster

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

// SizeFormat is the first database format in which placement counts the memory and CPUs that a VM was started
// with, and a stop command can override the VM's shutdown timeout with a longer one.
const SizeFormat = 11

// resize sets the memory and vCPUs that a group's VM needs.
func resize(g *pb.Group, size *pb.MachineSize) {
	if size == nil {
		return
	}
	g.MemoryMib, g.Cpus = size.MemoryMib, size.Cpus
	if size.Cards != nil && (g.Cards != nil || len(size.Cards.Networks) > 0) {
		g.Cards = size.Cards
	}
}

// updateSize adopts the size that a group's owner has reported. If the VM's settings were edited, a running
// VM keeps the size that it was started with and gets the new one at its next start. A saved VM also keeps
// its size.
func (d *Database) updateSize(g *pb.Group) {
	switch st := g.Status; {
	case FormatOf(d.s) < SizeFormat || g.Saved != nil:
	case st.GetSize() != nil:
		resize(g, st.Size)
		g.Next = st.Next
	case st.GetState() == pb.GroupState_GROUP_STATE_STARTING:
		d.applyNextSize(g)
	}
}

// applyNextSize gives a VM that starts again the size of its settings, unless it is saved.
func (d *Database) applyNextSize(g *pb.Group) {
	if g.Saved != nil {
		return
	}
	resize(g, g.Next)
	g.Next = nil
}

// updateAllSizes is updateSize for all groups, when the database gets the format for it.
func (d *Database) updateAllSizes() {
	for _, g := range d.s.Groups {
		d.updateSize(g)
	}
}

// setStartSize sets the size of a VM that is off from the command that starts it.
func (d *Database) setStartSize(g *pb.Group, k *pb.GroupDesire) {
	if k.Desire == pb.Desire_DESIRE_STARTED && g.Desire != pb.Desire_DESIRE_STARTED &&
		g.Status.GetState() == pb.GroupState_GROUP_STATE_OFFLINE && g.Saved == nil && k.Size != nil {
		resize(g, k.Size)
		g.Next = nil
	}
}

// localSize returns the sizes that a node reports for a VM: the size of its process, and the size for its
// next start if that differs. A VM that is off has the size in its settings. If the node has not read the
// settings yet, the last report stays valid.
func localSize(l Local, g *pb.Group) (size, next *pb.MachineSize) {
	m, here := l.Machines[g.Name]
	size = l.Settings[g.Name]
	if here && m.Size != nil {
		running := withStopTimeout(m.Size, cmp.Or(size, g.Status.GetSize(), m.Size))
		if size == nil && proto.Equal(g.Status.GetSize(), running) {
			next = g.Status.GetNext()
		} else if size != nil && !proto.Equal(size, running) {
			next = size
		}
		return running, next
	}
	if size == nil || here {
		return g.Status.GetSize(), g.Status.GetNext()
	}
	return size, nil
}

// withStopTimeout returns a running VM's size with the shutdown timeout of its settings, which does not wait for the next start.
func withStopTimeout(running, settings *pb.MachineSize) *pb.MachineSize {
	if running.StopTimeoutMs != settings.StopTimeoutMs {
		running = proto.CloneOf(running)
		running.StopTimeoutMs = settings.StopTimeoutMs
	}
	return running
}
