package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// TrashFormat is the first database format in which all nodes maintain the trash of volumes, claim VM
// identities, and report deleted files.
const TrashFormat = 16

const (
	// DefaultTrashKeep is how long the trash keeps an entry unless that was set.
	DefaultTrashKeep = 7 * 24 * time.Hour
	maxTrashKeep     = 3650 * 24 * time.Hour
)

func (d *Database) applyTrash(c *pb.Command) *pb.Result {
	k := c.GetTrashSet()
	switch {
	case k == nil:
		return nil
	case k.KeepMs < 0 || k.KeepMs > maxTrashKeep.Milliseconds():
		return refuse(pb.Code_CODE_INVALID, catalog.TrashRetentionRange.With(k.KeepMs, TrashKeepText(maxTrashKeep)))
	case k.KeepMs == TrashKeep(d.s).Milliseconds():
		return ok()
	}
	d.s.Cluster.TrashKeepMs = new(k.KeepMs)
	if k.KeepMs == 0 {
		d.event(c, d.s.Cluster.Name, catalog.TrashSetOff.With())
	} else {
		d.event(c, d.s.Cluster.Name, catalog.TrashSet.With(TrashKeepText(TrashKeep(d.s))))
	}
	return ok()
}

// TrashKeep returns how long the trash of a volume keeps an entry; 0: nothing goes to the trash. That is
// so until the database is upgraded, because a node of an older version would never free the space.
func TrashKeep(s *pb.State) time.Duration {
	switch {
	case FormatOf(s) < TrashFormat:
		return 0
	case s.Cluster.TrashKeepMs == nil:
		return DefaultTrashKeep
	}
	return time.Duration(*s.Cluster.TrashKeepMs) * time.Millisecond
}

// TrashKeepText formats a retention time, in days if it is several whole days.
func TrashKeepText(keep time.Duration) message.Text {
	const day = 24 * time.Hour
	if keep > day && keep%day == 0 {
		return catalog.Days.With(fmt.Sprintf("%d", keep/day))
	}
	return message.Plain(keep.String())
}

// TendsTrash reports whether a node maintains a volume's trash. That is the node that reports the volume's
// free space.
func TendsTrash(s *pb.State, v *pb.Volume, node uint64) bool {
	return reportsSpace(s, v, Local{Node: node}, LocalVolume{Coordinating: true, State: v.Status[node].GetState()})
}

// TrashReserve returns how many bytes of a volume the trash leaves free. A write to a full LUN waits until
// the trash is emptied. A write to a full directory volume fails, so its reserve must last until the next
// poll.
func TrashReserve(v *pb.Volume, size int64) int64 {
	if v.GetDirectory() != "" {
		return min(max(size/20, 4*RoomToResume), 4<<30)
	}
	return min(max(size/50, 2*RoomToResume), 1<<30)
}

// TrashEntry describes a trash entry for the retention policy.
type TrashEntry struct {
	// Age is how long the entry has been in the trash. It is measured by monotonic clocks, so that a wrong
	// wall clock deletes nothing.
	Age   time.Duration
	Bytes int64
}

// TrashDue returns how many trash entries must be deleted. entries are sorted oldest first. Expired entries
// are deleted first, and further entries are evicted until missing bytes are freed.
func TrashDue(entries []TrashEntry, keep time.Duration, missing int64) (expired, evicted int) {
	for _, e := range entries {
		switch {
		case evicted == 0 && e.Age >= keep:
			expired++
		case missing > 0:
			evicted++
		default:
			return expired, evicted
		}
		missing -= e.Bytes
	}
	return expired, evicted
}

// RevertNotKept returns why the trash cannot keep the current state of a VM's disks at a revert, or
// an empty text. It keeps the top layer, which is of no use once the layer below it has changed.
func RevertNotKept(s *pb.State, cp *pb.Checkpoints) message.Text {
	switch base := CheckpointOf(cp, cp.GetCurrent()); {
	case TrashKeep(s) == 0:
		return catalog.TrashIsOff.With()
	case base == nil || base.Deleted || !base.Complete:
		return catalog.BasedOnDeletedCheckpoint.With()
	}
	return message.Text{}
}

// Rejoin returns the commands that restore the policy and rules of a VM from the trash, as far as their nodes
// and groups still exist. had holds the former policy and rules, with the VM under its old name.
func Rejoin(s, had *pb.State, old, name string) (out []*pb.Command) {
	setPolicy := func(group string, p *pb.GroupPolicy, fields ...string) {
		out = append(out, &pb.Command{
			Kind: &pb.Command_GroupPolicySet{GroupPolicySet: &pb.GroupPolicySet{Name: group, Policy: p, Fields: fields}},
		})
	}
	lostNode := func(id uint64) bool { return s.Nodes[id] == nil }
	lostGroup := func(group string) bool { return s.Groups[group] == nil || group == old || group == name }
	for _, group := range slices.Sorted(maps.Keys(had.Groups)) {
		p := proto.CloneOf(had.Groups[group].GetPolicy())
		switch {
		case p == nil:
		case group == old:
			p.Preferred, p.Possible = slices.DeleteFunc(p.Preferred, lostNode), slices.DeleteFunc(p.Possible, lostNode)
			p.After = slices.DeleteFunc(p.After, lostGroup)
			setPolicy(name, p, PolicyFields...)
		case !lostGroup(group): // this group was set to start after the VM
			now := s.Groups[group].Policy
			after := slices.Sorted(slices.Values(append(slices.Clone(now.GetAfter()), name)))
			setPolicy(group, &pb.GroupPolicy{After: after, AfterDelayMs: cmp.Or(now.GetAfterDelayMs(), p.AfterDelayMs)}, "after")
		}
	}
	for _, rule := range slices.Sorted(maps.Keys(had.Affinities)) {
		a := proto.CloneOf(cmp.Or(s.Affinities[rule], had.Affinities[rule]))
		if a.Groups = append(slices.DeleteFunc(a.Groups, lostGroup), name); len(a.Groups) > 1 {
			out = append(out, &pb.Command{Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: a}}})
		}
	}
	return out
}
