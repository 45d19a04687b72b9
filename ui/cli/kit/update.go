package kit

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// updateInterval is how often the progress of an update is checked.
const updateInterval = time.Second

// UpdateInProgress is the state of an update in progress, as it appears in the API and in -o json.
const UpdateInProgress = "goes on"

// FollowUpdate waits until an update has ended, and prints its progress. clusterd on this node may
// not answer for a while, because the update may restart it.
func (a *App) FollowUpdate(ctx context.Context, cl *client.Client, u *apipb.UpdateInfo) error {
	id := u.Id
	said := map[string]string{}
	silent := false
	tick := time.NewTicker(updateInterval)
	defer tick.Stop()
	for {
		if !a.WantsJSON() {
			a.printUpdateSteps(u, said)
		}
		if u.Id != id || u.State != UpdateInProgress {
			break
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the update continues: see `clusterctl update show`", ctx.Err())
		case <-tick.C:
		}
		res, err := cl.Cluster.UpdateShow(ctx, connect.NewRequest(&apipb.UpdateShowRequest{}))
		switch {
		case err == nil:
			u, silent = res.Msg, false
		case !silent && ctx.Err() == nil:
			silent = true
			_, text := client.Explain(err)
			a.PrintError("the update continues, but this node cannot show its progress: " + text)
		}
	}
	if a.WantsJSON() {
		if err := a.PrintJSON(MessageJSON(u)); err != nil {
			return err
		}
	}
	if u.State == "done" {
		return nil
	}
	text := fmt.Sprintf("update %d is %s%s", id, cmp.Or(u.State, "gone"), ReasonSuffix(u.Why))
	if u.Networks && u.State == "cancelled" {
		text = "the network plan was not kept" + ReasonSuffix(u.Why)
	}
	if u.State == "stopped" {
		text += ". Fix the problem and continue with `clusterctl update run --resume`, or end the update with `clusterctl update cancel`"
		if u.Image == nil {
			text += "; until then the node stays drained"
		}
	}
	return NewStatusError(client.ExitFailed, text)
}

// printUpdateSteps prints the new steps of each node.
func (a *App) printUpdateSteps(u *apipb.UpdateInfo, said map[string]string) {
	for _, n := range u.Nodes {
		if now := UpdateStepText(u, n.Step); n.Step != "waits" && said[n.Node] != now {
			said[n.Node] = now
			a.Printf("%s: %s\n", Sanitize(n.Node), cmp.Or(now, n.Step))
		}
	}
}

var stepWords = map[string]string{
	"waits": "waiting for its turn", "drain": "draining", "command": "running the command", "well": "waiting until it is healthy",
	"return": "getting its VMs back",
	"done":   "done", "skipped": "skipped",
}

// UpdateStepText describes a node's step in an update.
func UpdateStepText(u *apipb.UpdateInfo, step string) string {
	switch {
	case u.Image != nil && step == "command" && u.State == UpdateInProgress:
		return "trying the image"
	case u.Image != nil && step == "command":
		return "not updated"
	case !u.Networks:
	case step == "command" && u.Why == "":
		return "testing its new networks"
	case step == "command":
		return "returning to its previous networks"
	case step == "done" && u.Why != "":
		return "undone"
	}
	return stepWords[step]
}
