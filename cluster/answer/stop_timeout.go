package answer

import (
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
	"quorate/migration"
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
	subject := ""
	if len(names) == 1 {
		subject = names[0]
	}
	add(Weak, "stop-timeout", subject, "Windows has only one minute to shut down in "+migration.Some(names),
		"Windows installs updates while it shuts down, and a power cut during that can damage it.",
		"Give each VM more time: clusterctl vm set "+shell.Quote(names[0])+" --stop-timeout 30m")
}

// stopTimeoutIsShort reports whether a Windows VM has no shutdown timeout in its settings. One that a user has chosen is never short.
func stopTimeoutIsShort(g *pb.Group) bool {
	size := g.Status.GetSize()
	return size.GetWindows() && size.StopTimeoutMs == 0
}
