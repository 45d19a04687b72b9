package console

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

type summaryView struct {
	Columns []column
	Wall    []card // instead, for many nodes
	Off     []*apipb.GroupInfo
	OffAll  int
	Votes   []*apipb.Vote
	Events  []*apipb.Event
	Moves   []*apipb.MigrationUpdate
}

// quorumTime limits how long the summary waits for what needs quorum.
const quorumTime = 2 * time.Second

// maxOff is how many machines that are off the summary lists.
const maxOff = 12

func summary(a asked) error {
	a.Health = a.whole()
	a.offer("machine", "import", "validate")
	v := &summaryView{}
	if len(a.Status.Nodes) > maxColumns {
		v.Wall = wall(a.Status)
	} else {
		v.Columns = columns(a.Status)
	}
	for _, g := range a.Status.Groups {
		if g.Type == cluster.TypeVM && (g.State == "offline" || g.State == "saved") {
			if v.OffAll++; len(v.Off) < maxOff {
				v.Off = append(v.Off, g)
			}
		}
	}
	for _, x := range a.Status.Quorum.GetVotes() {
		if x.Vote {
			v.Votes = append(v.Votes, x)
		}
	}
	// Without quorum the status alone answers. That is when this page is needed most.
	ctx, cancel := context.WithTimeout(a.ctx, quorumTime)
	defer cancel()
	a.ctx = ctx
	if moves, err := a.api.MigrationList(a.ctx, connect.NewRequest(&apipb.MigrationListRequest{})); err == nil {
		for _, u := range moves.Msg.Moves {
			if !u.Done && u.Phase != "over" {
				v.Moves = append(v.Moves, u)
			}
		}
	}
	if all, err := a.latest(func(*apipb.Event) bool { return true }); err == nil {
		v.Events = all[:min(8, len(all))]
	}
	a.View = v
	return nil
}
