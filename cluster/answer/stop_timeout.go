package answer

import (
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// stopTimeoutProblem suggests a longer shutdown timeout, in one problem for all Windows VMs that have the default.
func stopTimeoutProblem(groups []*apipb.GroupInfo, add problemAdder) {
	var names []string
	for _, g := range groups {
		if g.StopTimeoutIsShort {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	add(onlyOne(names), catalog.StopTimeoutShort.With(someVMs(names, maxNamedVMs), names[0]))
}

// stopTimeoutIsShort reports whether a Windows VM has no shutdown timeout in its settings. One that a user has chosen is never short.
func stopTimeoutIsShort(g *pb.Group) bool {
	size := g.Status.GetSize()
	return size.GetWindows() && size.StopTimeoutMs == 0
}
