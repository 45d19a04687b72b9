package cluster

import (
	"fmt"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// A storage move ends with the removal of the copy that the VM does not use. If that volume does not respond, the move ends anyway,
// so that it holds up nothing else, and the directory is recorded as a leftover.

// RemoveLeftover removes the directory that a storage move has left on a volume, and reports that.
type RemoveLeftover struct {
	Volume, Folder string
	Move           uint64
	// File is set if only that file is removed. It is relative to Folder, unless it is absolute.
	File string
}

// Lane implements Action.
func (a RemoveLeftover) Lane() string { return fmt.Sprintf("leftover/%d", a.Move) }

// leftoverActions returns the leftovers that a node removes: those on volumes that no node with a lower ID can use.
func leftoverActions(s *pb.State, l Local) (out []Action) {
	for _, left := range s.Leftovers {
		if l.Lease && Usable(l, left.Volume) && firstUserOf(s, s.Volumes[left.Volume]) == l.Node {
			out = append(out, RemoveLeftover{Volume: left.Volume, Folder: left.Folder, Move: left.Move, File: left.File})
		}
	}
	return out
}

// firstUserOf returns the node with the lowest ID that is up and can use a volume, or 0.
func firstUserOf(s *pb.State, v *pb.Volume) uint64 {
	for _, n := range SortedNodes(s) {
		state := v.GetStatus()[n.Id].GetState()
		if Responds(n) && !n.Unmonitored && (state == "direct" || state == "redirected") {
			return n.Id
		}
	}
	return 0
}

// recordLeftover notes the directory that the move of a group has not removed.
func (d *Database) recordLeftover(c *pb.Command, g *pb.Group) {
	volume := leftoverVolume(g.StorageMove)
	left := &pb.Leftover{Volume: volume, Folder: g.Folder, Move: g.StorageMove.Id, File: UnusedDiskFile(g.StorageMove)}
	d.s.Leftovers = append(d.s.Leftovers, left)
	d.event(c, g.Name, catalog.StorageMoveLeft.With(g.Name, volume))
}

func (d *Database) leftoverRemoved(k *pb.LeftoverRemoved) *pb.Result {
	d.s.Leftovers = slices.DeleteFunc(d.s.Leftovers, func(left *pb.Leftover) bool { return left.Move == k.Move })
	return ok()
}

// abandonLeftovers forgets the leftovers on a volume that was removed from the cluster.
func (d *Database) abandonLeftovers(c *pb.Command, volume string) {
	d.s.Leftovers = slices.DeleteFunc(d.s.Leftovers, func(left *pb.Leftover) bool {
		if left.Volume == volume {
			d.event(c, left.Folder, catalog.StorageMoveLeftVolumeRemoved.With(left.Folder, volume))
		}
		return left.Volume == volume
	})
}
