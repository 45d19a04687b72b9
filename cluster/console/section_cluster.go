package console

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// clusterViews are the pages of the cluster as a whole.
var clusterViews = map[string]view{
	"/{$}":      {"summary.html", summary},
	"/nodes":    {"nodes.html", nodes},
	"/node":     {"node.html", node},
	"/storage":  {"storage.html", storage},
	"/events":   {"events.html", events},
	"/event":    {"event.html", event},
	"/job":      {"job.html", jobPage},
	"/groups":   {"groups.html", groups},
	"/group":    {"group.html", group},
	"/networks": {"networks.html", networks},
}

func clusterWizards() map[string]wizard {
	return map[string]wizard{
		"volume":       newVolume,
		"quorum":       setQuorum,
		"drain":        drainNode,
		"resume":       resumeNode,
		"network":      setNetwork,
		"node":         addNode,
		"validate":     validateCluster,
		"verify":       verifyPoint,
		"restore":      restoreInPlace,
		"restore-copy": restoreCopy,
	}
}

// clusterActs are the buttons of groups, nodes and volumes.
var clusterActs = map[string]action{
	"group-start": {"group start", "%s was told to start.", ofGroup, start},
	"group-stop":  {"group stop", "%s was told to stop.", ofGroup, stop},
	"give": {"group move", "%s was told to move.", ofGroup, func(ctx context.Context, api service, on, to string) error {
		_, err := api.GroupMove(ctx, connect.NewRequest(&apipb.GroupMoveRequest{Name: on, To: to}))
		return err
	}},
	"clear": {"node quarantine clear", "The quarantine of %s was ended.", ofNode, func(ctx context.Context, api service, on, _ string) error {
		_, err := api.QuarantineClear(ctx, connect.NewRequest(&apipb.QuarantineClearRequest{Node: on}))
		return err
	}},
	"coordinate": {"csv move", "%s got another coordinator.", ofVolume, func(ctx context.Context, api service, on, to string) error {
		_, err := api.CsvMove(ctx, connect.NewRequest(&apipb.CsvMoveRequest{Volume: on, To: to}))
		return err
	}},
}
