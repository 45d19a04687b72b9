package kit

import (
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
)

// TypeVM is the group type of VMs.
const TypeVM = "vm"

// TypeResourceGroup is the type of groups that consist of resources.
const TypeResourceGroup = "role"

// VMNames returns the names of all VMs.
func VMNames(s *apipb.StatusResponse) (out []string) {
	for _, g := range s.Groups {
		if g.Type == TypeVM {
			out = append(out, g.Name)
		}
	}
	return out
}

// ResourceGroupNames returns the names of the groups that consist of resources.
func ResourceGroupNames(s *apipb.StatusResponse) (out []string) {
	for _, g := range s.Groups {
		if g.Type == TypeResourceGroup {
			out = append(out, g.Name)
		}
	}
	return out
}

// GroupNames returns the names of all VMs and resource groups.
func GroupNames(s *apipb.StatusResponse) []string {
	return append(VMNames(s), ResourceGroupNames(s)...)
}

// NodeNames returns the names of all nodes.
func NodeNames(s *apipb.StatusResponse) (out []string) {
	for _, n := range s.Nodes {
		out = append(out, n.Name)
	}
	return out
}

// DiskNames returns the names of the cluster's disks.
func DiskNames(s *apipb.StatusResponse) (out []string) {
	for _, d := range s.Disks {
		out = append(out, d.Name)
	}
	return out
}

// VolumeNames returns the names of the shared volumes.
func VolumeNames(s *apipb.StatusResponse) (out []string) {
	for _, v := range s.Volumes {
		out = append(out, v.Name)
	}
	return out
}

// NetworkNames returns the names of the cluster's networks.
func NetworkNames(s *apipb.StatusResponse) (out []string) {
	for _, n := range s.Networks {
		out = append(out, n.Name)
	}
	return out
}

// VNetNames returns the names of the virtual networks.
func VNetNames(s *apipb.StatusResponse) (out []string) {
	for _, v := range s.VirtualNetworks {
		out = append(out, v.Name)
	}
	return out
}

// TagNames returns the tags of all groups, sorted and without duplicates.
func TagNames(s *apipb.StatusResponse) (tags []string) {
	for _, g := range s.Groups {
		tags = append(tags, g.Tags...)
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// ResolveNode resolves a typed name case-insensitively against a status response. An unknown name is returned unchanged.
func ResolveNode(s *apipb.StatusResponse, typed string) string {
	return names.Among(NodeNames(s), namespb.Kind_NODE, typed)
}

// ResolveGroup is like ResolveNode, for a VM or a resource group.
func ResolveGroup(s *apipb.StatusResponse, typed string) string {
	var have []string
	for _, g := range s.Groups {
		have = append(have, g.Name)
	}
	return names.Among(have, namespb.Kind_GROUP, typed)
}

// ResolveVolume is like ResolveNode, for a shared volume.
func ResolveVolume(s *apipb.StatusResponse, typed string) string {
	return names.Among(VolumeNames(s), namespb.Kind_VOLUME, typed)
}
