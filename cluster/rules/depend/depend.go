// Package depend says which objects of the database need which others, so that nothing is removed from under what needs it. It is
// pure.
//
// Caveat: the database does not know what is only on a volume, such as templates and the trash. node/storage adds those.
package depend

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// Kind is a kind of object, as the API names it.
type Kind string

// The kinds of objects that others can need.
const (
	Volume    Kind = "volume"
	Disk      Kind = "disk"
	Portal    Kind = "portal"
	Network   Kind = "network" // a virtual network
	Target    Kind = "target"  // a backup target
	Peer      Kind = "peer"
	Directory Kind = "directory" // of users
	Image     Kind = "image"     // an ISO image or another file outside a VM's directory, by its path
	Point     Kind = "point"     // a restore point: see PointNamed
	Node      Kind = "node"
)

// The kinds of objects that only need others.
const (
	VM       Kind = "vm"
	Template Kind = "template"
	Trash    Kind = "trash" // an entry, by the name of its VM
	Group    Kind = "group"
	Witness  Kind = "witness" // it has no name
	Schedule Kind = "schedule"
	Replica  Kind = "replica"
	User     Kind = "user"
)

// Object is something in the cluster. A disk has its name here, not its identity.
type Object struct {
	Kind Kind
	Name string
}

// PointNamed returns the restore point with an ID in a VM's directory on a backup target, or among a peer's replicas.
func PointNamed(store, directory, id string) Object {
	return Object{Point, store + "/" + directory + "/" + id}
}

// Need says that User does not work without Used.
type Need struct{ User, Used Object }

// UsersOf returns what needs an object, sorted.
func UsersOf(all []Need, used Object) (users []Object) {
	for _, n := range all {
		if n.Used == used {
			users = append(users, n.User)
		}
	}
	return sorted(users)
}

// UsedBy returns what an object needs, sorted.
func UsedBy(all []Need, user Object) (used []Object) {
	for _, n := range all {
		if n.User == user {
			used = append(used, n.Used)
		}
	}
	return sorted(used)
}

func sorted(all []Object) []Object {
	slices.SortFunc(all, func(a, b Object) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return slices.Compact(all)
}

// Names returns the names of the objects of a kind that the database has, sorted. It returns false for a kind that it does not list.
func Names(s *pb.State, kind Kind) (names []string, listed bool) {
	switch kind {
	case Volume:
		names = slices.Collect(maps.Keys(s.Volumes))
	case Network:
		names = slices.Collect(maps.Keys(s.VirtualNetworks))
	case Target:
		names = slices.Collect(maps.Keys(s.BackupTargets))
	case Peer:
		names = slices.Collect(maps.Keys(s.Peers))
	case Directory:
		names = slices.Collect(maps.Keys(s.UserDirectories))
	case Node:
		for _, n := range s.Nodes {
			names = append(names, n.Name)
		}
	case VM:
		for name, g := range s.Groups {
			if g.Type == string(VM) {
				names = append(names, name)
			}
		}
	case Disk:
		for _, d := range s.Disks {
			names = append(names, d.Name)
		}
	case Portal:
		names = slices.Clone(s.Portals)
		for _, d := range s.Disks {
			names = append(names, PortalsOf(d)...)
		}
	default:
		return nil, false
	}
	slices.Sort(names)
	return slices.Compact(names), true
}

// All returns every need that the database records, in no order.
func All(s *pb.State) []Need {
	l := &list{s: s}
	for _, g := range s.Groups {
		l.addGroup(g)
	}
	for _, v := range s.Volumes {
		l.addDisk(Object{Volume, v.Name}, v.Disk)
		l.addNodes(Object{Volume, v.Name}, v.Coordinator)
	}
	l.addDisk(Object{Kind: Witness}, s.Quorum.GetWitnessDisk())
	l.addDisk(Object{Kind: Witness}, s.Quorum.GetFormerDisk())
	for _, d := range s.Disks {
		l.add(Object{Disk, d.Name}, Portal, PortalsOf(d)...)
	}
	for _, p := range s.Peers {
		l.add(Object{Peer, p.Name}, Volume, p.Volume)
	}
	for _, r := range s.Replicas {
		if r.Role != pb.ReplicaRole_REPLICA_ROLE_ENDED {
			l.add(Object{Replica, r.Machine}, Peer, r.Peer)
		}
	}
	for _, b := range s.BackupSchedules {
		l.add(Object{Schedule, b.Name}, Target, b.Target)
	}
	for _, a := range s.Accounts {
		l.add(Object{User, a.Name}, Directory, a.Directory)
	}
	return l.needs
}

// list collects the needs of a state.
type list struct {
	s     *pb.State
	needs []Need
}

// add ignores empty names, which are fields that are not set.
func (l *list) add(user Object, kind Kind, names ...string) {
	for _, name := range names {
		if name != "" {
			l.needs = append(l.needs, Need{user, Object{kind, name}})
		}
	}
}

func (l *list) addDisk(user Object, identity string) {
	l.add(user, Disk, l.s.Disks[identity].GetName())
}

func (l *list) addNodes(user Object, ids ...uint64) {
	for _, id := range ids {
		l.add(user, Node, l.s.Nodes[id].GetName())
	}
}

func (l *list) addGroup(g *pb.Group) {
	user := Object{Group, g.Name}
	if g.Type == string(VM) {
		user.Kind = VM
	}
	l.add(user, Volume, g.Volume)
	l.add(user, Volume, g.DiskVolumes...)
	if m := g.StorageMove; m.GetStep() == pb.StorageStep_STORAGE_STEP_COPYING { // later, one of them has only a leftover
		l.add(user, Volume, m.GetFrom(), m.GetTo())
	}
	l.add(user, Network, g.Cards.GetNetworks()...)
	source := g.Checkpoints.GetFill().GetSource()
	l.add(user, Target, source.GetTarget())
	l.add(user, Peer, source.GetPeer())
	if source.GetPoint() != "" {
		l.add(user, Point, PointNamed(cmp.Or(source.Target, source.Peer), source.Directory, source.Point).Name)
	}
	for _, image := range source.GetImport().GetImages() {
		l.add(user, Image, image.Path)
	}
	l.addNodes(user, g.Owner, g.Migration.GetTo())
	for _, r := range g.Resources {
		l.add(user, Disk, resources.ValueOf(r.Type, r.Settings, resources.UseLUN))
	}
}

// PortalsOf returns the iSCSI portals at which the nodes open a disk, sorted. A LUN of the kernel has none.
func PortalsOf(d *pb.Disk) (portals []string) {
	for _, url := range append(slices.Collect(maps.Values(d.NodeUrls)), d.Url) {
		if rest, isISCSI := strings.CutPrefix(url, "iscsi://"); isISCSI {
			portal, _, _ := strings.Cut(rest, "/")
			portals = append(portals, portal)
		}
	}
	slices.Sort(portals)
	return slices.Compact(portals)
}
