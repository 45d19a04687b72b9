// Package imageproof decides whether a node that tries an image is no worse than before. It is pure. The node's agent calls it.
package imageproof

import (
	"cmp"
	"maps"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
	"quorate/node/noded/keeperpb"
)

// Observe returns what works on a node, by its facts and its noded. The NICs, the VLANs and the kernel's paths are left to the caller.
func Observe(s *pb.State, n *pb.Node, noded *keeperpb.StatusResponse) *pb.Baseline {
	has := &pb.Baseline{
		Kvm: n.Facts.GetAccelerator() == "kvm", UnreachedDisks: n.Facts.GetUnreachedDisks(),
		Watchdog: noded.Watchdog != nil && noded.Watchdog.Fault == "",
	}
	for _, v := range noded.Volumes {
		if v.State == "direct" {
			has.Volumes = append(has.Volumes, v.Name)
		}
	}
	for _, p := range noded.Paths {
		if p.State == string(disk.PathActive) || p.State == string(disk.PathReady) {
			has.Paths = append(has.Paths, &pb.SanPath{Lun: p.Lun, Portal: p.Portal})
		}
	}
	for _, a := range cluster.Addresses(s, n) {
		has.Subnets = append(has.Subnets, a.Network)
	}
	for _, b := range n.Facts.GetBridges().GetBridges() {
		if b.Up {
			has.Bridges = append(has.Bridges, b.Name)
		}
	}
	return has
}

// Lacks returns the first thing that a node had and no longer has, causes before their effects, or nothing. A volume that was closed or
// removed meanwhile is not missed.
func Lacks(s *pb.State, had, has *pb.Baseline) message.Text {
	if has.Nics < had.GetNics() {
		return catalog.ProofLacksNICs.With(has.Nics, had.Nics)
	}
	for _, name := range slices.Sorted(maps.Keys(had.GetLinks())) {
		if has.Links[name] < had.Links[name] {
			return catalog.ProofLacksLinks.With(name, has.Links[name], had.Links[name])
		}
	}
	if lost := without(had.GetSubnets(), has.Subnets); len(lost) > 0 {
		return catalog.ProofLacksAddress.With(lost[0])
	}
	if lost := without(had.GetBridges(), has.Bridges); len(lost) > 0 {
		return catalog.ProofLacksBridge.With(lost[0])
	}
	if had.GetKvm() && !has.Kvm {
		return catalog.ProofLacksKVM.With()
	}
	if had.GetWatchdog() && !has.Watchdog {
		return catalog.ProofLacksWatchdog.With()
	}
	return lacksStorage(s, had, has)
}

func lacksStorage(s *pb.State, had, has *pb.Baseline) message.Text {
	for _, name := range had.GetVolumes() {
		v := s.Volumes[name]
		if v == nil || v.Maintenance || v.Removing {
			continue
		}
		if !slices.Contains(has.Volumes, name) {
			return catalog.DoesNotReachVolume.With(name)
		}
		if lost := without(portalsTo(v.Disk, had), portalsTo(v.Disk, has)); len(lost) > 0 {
			return catalog.ProofLacksPath.With(name, lost[0])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.Disks)) {
		if before := had.GetKernelPaths()[id]; has.KernelPaths[id] < before {
			return catalog.ProofLacksPaths.With(has.KernelPaths[id], before, s.Disks[id].Name)
		}
	}
	if lost := without(has.UnreachedDisks, had.GetUnreachedDisks()); len(lost) > 0 {
		return catalog.ProofLacksDisk.With(cmp.Or(s.Disks[lost[0]].GetName(), lost[0]))
	}
	return message.Text{}
}

func portalsTo(lun string, b *pb.Baseline) (portals []string) {
	for _, p := range b.Paths {
		if p.Lun == lun {
			portals = append(portals, p.Portal)
		}
	}
	return portals
}

// LacksVLANs is Lacks for the VLANs.
func LacksVLANs(had, has []*pb.BridgeVlans) message.Text {
	passing := map[string][]uint32{}
	for _, b := range has {
		passing[b.Bridge] = b.Ids
	}
	for _, b := range had {
		if lost := without(b.Ids, passing[b.Bridge]); len(lost) > 0 {
			return catalog.ProofLacksVLAN.With(quantity.VLANText(lost), b.Bridge)
		}
	}
	return message.Text{}
}

func without[T comparable](all, some []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return slices.Contains(some, one) })
}

// Expected adds the volumes that are only paused on a node to those with direct access. A drain moves their coordinators, and a pause
// for that must not excuse the new image.
func Expected(s *pb.State, node uint64, direct []string) []string {
	all := slices.Clone(direct)
	for name, v := range s.Volumes {
		if state := v.Status[node].GetState(); state == "direct" || state == "paused" {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
