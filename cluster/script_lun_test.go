package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// playedLUNs simulates the LUNs of a script's volumes.
type playedLUNs struct {
	// gone are the volumes whose LUNs are lost, each with the node epochs at that time. A node at a later
	// epoch cannot attach the volume.
	gone map[string]map[uint64]uint64
	// closed are the volumes that nodes have closed, as "volume@node".
	closed map[string]bool
}

func newPlayedLUNs() *playedLUNs {
	return &playedLUNs{gone: map[string]map[uint64]uint64{}, closed: map[string]bool{}}
}

func (u *playedLUNs) set(s *pb.State, volume string, gone bool) {
	delete(u.gone, volume)
	if gone {
		u.gone[volume] = map[uint64]uint64{}
		for id, n := range s.Nodes {
			u.gone[volume][id] = n.Epoch
		}
	}
}

// look simulates a node's view of the volumes.
func (u *playedLUNs) look(p *play, l *Local, n *pb.Node) {
	l.Volumes, l.Unreached = map[string]LocalVolume{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(p.State().Volumes)) {
		v := p.State().Volumes[name]
		if u.closed[name+"@"+n.Name] {
			continue
		}
		have := LocalVolume{
			State: "direct", Epoch: v.Epoch, Coordinating: v.Coordinator == n.Id, Key: Key(KeyTag("c1"), n.Id, n.Epoch), Size: 1 << 40,
			Free: 1 << 39,
		}
		if name == "Volume1" {
			have.Coordinating, have.Released = v.Coordinator == n.Id && p.let[n.Id] != v.Epoch, p.let[n.Id]
		}
		switch epochs := u.gone[name]; {
		case epochs != nil && epochs[n.Id] != n.Epoch:
			l.Unreached[name] = "its LUN is gone"
			continue
		case epochs != nil:
			have.State, have.Reason = PathLost, "its LUN is gone"
		}
		l.Volumes[name] = have
	}
}

// unsettled are the disks to which a node may have writes in progress.
func (u *playedLUNs) unsettled(s *pb.State, node, epoch uint64) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(u.gone)) {
		if v := s.Volumes[name]; v != nil && u.gone[name][node] == epoch {
			out = append(out, v.Disk)
		}
	}
	return out
}

func (u *playedLUNs) close(p *play, node uint64, a CloseVolume) {
	rep := &pb.VolumeReport{
		Name: a.Volume, Node: node, NodeEpoch: a.NodeEpoch, CloseEpoch: a.CloseEpoch, Status: &pb.VolumeStatus{State: Closed},
	}
	if u.gone[a.Volume] != nil {
		if !a.Abandon {
			return
		}
		rep.Status.State = Abandoned
	}
	u.closed[a.Volume+"@"+p.nodeName(node)] = true
	p.do(&pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: rep}})
}
