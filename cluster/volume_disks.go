package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/resources"
)

// A VM's directory is on one volume, and its disks may be on others. Its owner commits those before a process opens such a disk, so
// the database lists every volume to which the VM may write. A takeover waits for the fence on all of them.

// VolumesOf returns the volume of a group, which may be empty, and those of its disks.
func VolumesOf(g *pb.Group) []string { return append([]string{g.GetVolume()}, g.GetDiskVolumes()...) }

// volumeWhere returns the first of a group's volumes that satisfies a condition, or an empty string.
func volumeWhere(g *pb.Group, is func(name string) bool) string {
	if g.GetVolume() != "" && is(g.Volume) {
		return g.Volume
	}
	if i := slices.IndexFunc(g.GetDiskVolumes(), is); i >= 0 {
		return g.DiskVolumes[i]
	}
	return ""
}

// storedOn reports whether a group has its directory or a disk on a volume.
func storedOn(g *pb.Group, volume string) bool {
	return g.Volume == volume || slices.Contains(g.DiskVolumes, volume)
}

// UnusableVolume returns a volume of a group that does not answer on this node, or an empty string.
func UnusableVolume(l Local, g *pb.Group) string {
	return volumeWhere(g, func(name string) bool { return !Usable(l, name) })
}

func volumesUsable(l Local, g *pb.Group) bool { return UnusableVolume(l, g) == "" }

// unmountedVolume returns a volume of a group that a node does not reach directly, or an empty string.
func unmountedVolume(s *pb.State, g *pb.Group, node uint64) string {
	return volumeWhere(g, func(name string) bool { return s.Volumes[name].GetStatus()[node].GetState() != "direct" })
}

// ClosedVolume returns a volume of a group that is in maintenance or is being removed, or an empty string.
func ClosedVolume(s *pb.State, g *pb.Group) string {
	return volumeWhere(g, func(name string) bool { return s.Volumes[name] != nil && wantsClosed(s.Volumes[name]) })
}

func fullVolume(s *pb.State, g *pb.Group) string {
	return volumeWhere(g, func(name string) bool { return s.Volumes[name].GetFull() })
}

// onLostLUN reports whether one of a group's volumes is lost to all nodes.
func onLostLUN(s *pb.State, g *pb.Group) bool {
	return volumeWhere(g, func(name string) bool { return LostToAll(s, s.Volumes[name]) }) != ""
}

// excludeWithoutDiskVolumes marks the candidates that do not reach the volumes of a VM's disks as unfit.
func excludeWithoutDiskVolumes(g *pb.Group, set []resources.Candidate) {
	for _, name := range g.DiskVolumes {
		for i := range set {
			if c := &set[i]; c.Unfit == "" && !slices.Contains(c.Volumes, name) {
				c.SetUnfit(catalog.DoesNotReachVolume.With(name))
			}
		}
	}
}

// refuseClosed refuses an operation on a VM while one of its volumes is in maintenance.
func (d *Database) refuseClosed(g *pb.Group) *pb.Result {
	if name := ClosedVolume(d.s, g); name != "" {
		return refuse(pb.Code_CODE_REFUSED, catalog.VMVolumeInMaintenance.With(g.Name, name))
	}
	return nil
}

// refuseDiskVolumes refuses volumes that do not exist or are being removed.
func (d *Database) refuseDiskVolumes(names []string) *pb.Result {
	for _, name := range names {
		if v := d.s.Volumes[name]; v == nil {
			return notFound(catalog.NoSuchVolume.With(name))
		} else if v.Removing {
			return refuse(pb.Code_CODE_REFUSED, catalog.VolumeBeingRemoved.With(name))
		}
	}
	return nil
}

func (d *Database) groupVolumes(k *pb.GroupVolumes) *pb.Result {
	g, res := d.ownedMachine(k.Name, k.Epoch)
	if res != nil {
		return res
	}
	added := slices.DeleteFunc(slices.Clone(k.Volumes), func(name string) bool { return slices.Contains(g.DiskVolumes, name) })
	if res := d.refuseDiskVolumes(added); res != nil {
		return res
	}
	// The maintenance has not stopped this VM, and would close the volume under it.
	if res := d.refuseClosed(&pb.Group{Name: g.Name, DiskVolumes: added}); res != nil && g.Desire == pb.Desire_DESIRE_STARTED {
		return res
	}
	all := k.Volumes
	if k.Keep {
		all = slices.Concat(g.DiskVolumes, added)
	}
	g.DiskVolumes = slices.Compact(slices.Sorted(slices.Values(all)))
	return ok()
}
