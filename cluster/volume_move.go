package cluster

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
)

// A planned move of the coordinator of a volume has two commands. VolumeMove records the next
// coordinator. The present one releases the volume and reports that (VolumeReleased), which makes
// the next one the coordinator. If the next one goes down before that, the move is cancelled, and
// the epoch is raised anyway: a release for the old epoch that is still in flight is then refused.

func (d *Database) volumeMove(c *pb.Command, k *pb.VolumeMove) *pb.Result {
	v := d.s.Volumes[k.Name]
	switch {
	case v == nil:
		return notFound(catalog.NoSuchVolume.With(k.Name))
	case v.Directory != "":
		return refuseDirectory(v)
	case d.s.Nodes[k.To] == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.To))
	case k.Epoch != 0 && k.Epoch != v.Epoch:
		return stale(catalog.NamedVolume.With(v.Name), v.Epoch, k.Epoch)
	case v.Coordinator == k.To && v.MoveTo == 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.AlreadyCoordinates.With(d.nodeName(k.To), v.Name))
	case v.MoveTo == k.To:
		return ok()
	case wantsClosed(v):
		return refuse(pb.Code_CODE_REFUSED, catalog.VolumeWithoutCoordinator.With(v.Name))
	case v.MoveTo != 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.CoordinatorAlreadyMoving.With(v.Name, d.nodeName(v.MoveTo)))
	case !d.up(v.Coordinator):
		return refuse(pb.Code_CODE_REFUSED, catalog.CoordinatorDown.With(d.nodeName(v.Coordinator), v.Name))
	case !d.up(k.To) || d.s.Nodes[k.To].Leaving:
		return refuse(pb.Code_CODE_REFUSED, catalog.NewCoordinatorNotUp.With(d.nodeName(k.To), v.Name))
	case !hasPath(v.Status[k.To]):
		return refuse(pb.Code_CODE_REFUSED, catalog.NewCoordinatorWithoutPath.With(d.nodeName(k.To), v.Name))
	}
	if n := silentNode(d.s); n != nil && hasPath(v.Status[v.Coordinator]) {
		return refuse(pb.Code_CODE_REFUSED, catalog.CoordinatorWouldWait.With(v.Name, n.Name))
	}
	if res := d.refuseDraining(k.To); res != nil {
		return res
	}
	if next := nextCoordinator(d.s, v, coordinated(d.s), 0, v.Coordinator); next != 0 && !quarantined(d.s.Nodes[next]) {
		if res := d.refuseQuarantined(k.To, v.Coordinator); res != nil {
			return res
		}
	}
	v.MoveTo = k.To
	d.event(c, v.Name, catalog.VolumeMove.With(v.Name, d.nodeName(k.To), d.nodeName(v.Coordinator), k.CodedReason.Text(k.Reason)))
	return ok()
}

func (d *Database) volumeReleased(c *pb.Command, k *pb.VolumeReleased) *pb.Result {
	v, n := d.s.Volumes[k.Name], d.s.Nodes[k.Node]
	switch {
	case v == nil:
		return notFound(catalog.NoSuchVolume.With(k.Name))
	case n == nil || n.Epoch != k.NodeEpoch || n.State != pb.NodeState_NODE_STATE_UP:
		return refuse(pb.Code_CODE_STALE, catalog.ReleaseOfEndedEpoch.With(k.Node, k.NodeEpoch))
	case v.Epoch != k.Epoch || v.Coordinator != k.Node:
		return stale(catalog.NamedVolume.With(v.Name), v.Epoch, k.Epoch)
	case v.MoveTo == 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.NoCoordinatorMove.With(v.Name))
	}
	d.recordVolumeMove(v.Name, n.Id, v.MoveTo)
	v.Coordinator, v.MoveTo = v.MoveTo, 0
	v.Epoch++
	if len(k.Session) > 0 {
		v.Unsettled, v.Session = n.Id, k.Session
	}
	d.event(c, v.Name, catalog.VolumeMovedReleased.With(v.Name, d.nodeName(v.Coordinator), n.Name))
	return ok()
}

// cancelVolumeMoves cancels the moves of volumes to a node that went down.
func (d *Database) cancelVolumeMoves(c *pb.Command, node uint64) {
	for _, name := range slices.Sorted(maps.Keys(d.s.Volumes)) {
		if v := d.s.Volumes[name]; v.MoveTo == node {
			v.MoveTo = 0
			v.Epoch++
			d.event(c, name, catalog.VolumeStays.With(name, d.nodeName(v.Coordinator), d.nodeName(node)))
		}
	}
}

// handOverDelay is how long a coordinator keeps its role without a path to the LUN. It lets the other nodes report
// that they have lost the LUN too: they check it every second with every profile.
func (p Profile) handOverDelay() time.Duration { return max(p.PathLost/5, 1600*ms) }

// handOver moves a volume's coordinator role away from a node that has had no path to the LUN for handOverDelay. That
// node then redirects its I/O through the new coordinator.
func (c *Controller) handOver(in Input) []*pb.Command {
	if len(c.pathLost) == 0 {
		return nil
	}
	var out []*pb.Command
	have := coordinated(in.State)
	for _, name := range slices.Sorted(maps.Keys(in.State.Volumes)) {
		v := in.State.Volumes[name]
		of, lost := c.pathLost[v.Coordinator]
		if v.MoveTo != 0 || wantsClosed(v) || !lost || in.Now.Sub(of.since) < c.profile.handOverDelay() ||
			v.Status[v.Coordinator].GetState() != PathLost {
			continue
		}
		if to := c.coordinator(in, v, have); to != 0 && v.Status[to].GetState() == "direct" {
			reason := catalog.LostItsPath.With(in.State.Nodes[v.Coordinator].Name)
			out = append(out, &pb.Command{Kind: &pb.Command_VolumeMove{VolumeMove: &pb.VolumeMove{
				Name: name, To: to, Epoch: v.Epoch, Reason: reason.String(), CodedReason: messagepb.Of(reason),
			}}})
		}
	}
	return out
}

// coordinated returns how many volumes each node coordinates.
func coordinated(s *pb.State) map[uint64]int {
	have := map[uint64]int{}
	for _, v := range s.Volumes {
		have[v.Coordinator]++
	}
	return have
}

// spreadAfter is how long a node must be up before volumes are moved to it to spread them, so that
// they do not follow a node that fails repeatedly.
const spreadAfter = time.Minute

// spreadVolumes moves coordinator roles, one at a time, from the node with the most to the node with the
// fewest, until they differ by at most one.
func (c *Controller) spreadVolumes(in Input) []*pb.Command {
	count := map[uint64]int{}
	for id, n := range in.State.Nodes {
		if n.Silence != nil {
			return nil // a new coordinator would wait for that node
		}
		since := c.up[id].since
		if accepting(n) && !quarantined(n) && in.Now.Sub(later(since, in.LeaderSince)) >= spreadAfter {
			count[id] = 0
		}
	}
	for _, v := range in.State.Volumes {
		if wantsClosed(v) || v.Directory != "" || NobodyReaches(in.State, v) {
			continue
		}
		if v.MoveTo != 0 || v.ReadyEpoch != v.Epoch {
			return nil // one move at a time
		}
		if _, ok := count[v.Coordinator]; ok {
			count[v.Coordinator]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(in.State.Volumes)) {
		v := in.State.Volumes[name]
		from, known := count[v.Coordinator]
		if !known || wantsClosed(v) {
			continue
		}
		for _, to := range slices.Sorted(maps.Keys(count)) {
			if from-count[to] >= 2 && v.Status[to].GetState() == "direct" && fewest(count, to) {
				reason := catalog.CoordinatorsUneven.With(in.State.Nodes[v.Coordinator].Name, from, in.State.Nodes[to].Name, count[to])
				return []*pb.Command{{Kind: &pb.Command_VolumeMove{VolumeMove: &pb.VolumeMove{
					Name: name, To: to, Epoch: v.Epoch,
					Reason: reason.String(), CodedReason: messagepb.Of(reason),
				}}}}
			}
		}
	}
	return nil
}

func fewest(count map[uint64]int, id uint64) bool {
	for _, n := range count {
		if n < count[id] {
			return false
		}
	}
	return true
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
