package member

import (
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// An administrator's certificate grants access to the API, not to the servers. A remote request that could
// name a program or a directory on a server would give root access to the certificate's holder.

// RootAlone returns the error for a request that only root on a node may make.
func RootAlone(format string, args ...any) error {
	return connect.NewError(connect.CodePermissionDenied, fmt.Errorf(format+": run this command as root on a node", args...))
}

// mountPlaces are the directories below which a remote caller may mount a group's disk. They contain no
// system files (Filesystem Hierarchy Standard 3.0).
var mountPlaces = []string{"/srv", "/mnt", "/media"}

// placesOverNetwork refuses resource settings that would expose or hide a server's own directory. next is the
// resource after the change, set holds the changed settings, and others are the group's resources.
func placesOverNetwork(next *pb.Resource, set map[string]string, others []*pb.Resource) error {
	sets := func(use resources.Use) bool { return resources.ValueOf(next.Type, set, use) != "" }
	mount := resources.ValueOf(next.Type, next.Settings, resources.UseMount)
	if sets(resources.UseMount) && !slices.ContainsFunc(mountPlaces, func(place string) bool { return agent.IsBelow(place, mount) }) {
		return RootAlone("%s may be a directory of the server, and a request over the network can mount disks only below %s",
			mount, strings.Join(mountPlaces, ", "))
	}
	path := resources.ValueOf(next.Type, next.Settings, resources.UsePath)
	if sets(resources.UsePath) && !slices.ContainsFunc(others, func(o *pb.Resource) bool {
		mount := resources.ValueOf(o.Type, o.Settings, resources.UseMount)
		return mount != "" && (path == mount || agent.IsBelow(mount, path))
	}) {
		return RootAlone("%s is not on a disk of the group, and a request over the network cannot share other paths", path)
	}
	return nil
}

// PlacesAllowed applies placesOverNetwork to a command. Invalid commands are left for the database to refuse.
func (m *Member) PlacesAllowed(set *pb.ResourceSet) error {
	next := m.resourceAfter(set)
	if next == nil {
		return nil
	}
	var others []*pb.Resource
	m.DB.View(func(s *pb.State) { others = s.Groups[set.Group].GetResources() })
	return placesOverNetwork(next, set.Resource.Settings, others)
}
