package agent

import (
	"fmt"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/migration"
)

// The phases of a quick migration.
const (
	QuickSave    = "save"
	quickSwitch  = "switch"
	quickRestore = "restore"
)

// quick tracks a quick migration through the database.
type quick struct {
	a          *Agent
	group      string
	save, Move uint64
	from, to   uint64
	began      time.Time
	bytes      int64
}

// NewQuick returns a tracker for a quick migration. It works on any node, not only the source or target.
func (a *Agent) NewQuick(group string, save, from, to uint64) *quick {
	q := &quick{a: a, group: group, save: save, from: from, to: to, began: a.now()}
	a.DB.View(func(s *pb.State) {
		g := s.Groups[group]
		q.Move = max(g.GetSaving().GetMove(), g.GetSaved().GetMove())
	})
	return q
}

// Look returns the status of the migration.
func (q *quick) Look() *apipb.MigrationUpdate {
	carriage := catalog.NounSavedState.With()
	up := &apipb.MigrationUpdate{
		Id: q.Move, Vm: q.group, AtMs: q.began.UnixMilli(), TotalMs: q.a.since(q.began).Milliseconds(), Carriage: carriage.String(),
		CodedCarriage: messagepb.Of(carriage), Bytes: q.bytes,
	}
	q.a.DB.View(func(s *pb.State) {
		up.From, up.To = cluster.NodeName(s, q.from), cluster.NodeName(s, q.to)
		g := s.Groups[q.group]
		if saved := g.GetSaved(); saved.GetId() == q.save {
			q.bytes = saved.Size
			up.Bytes = saved.Size
		}
		up.Phase = q.phase(g)
		if up.Phase == "" {
			up.Done, up.Phase = true, migration.PhaseOver.String()
			up.Result, up.Reason = q.outcome(g, cluster.NodeName(s, g.GetOwner()))
			up.PauseUs = up.TotalMs * 1000 // the VM was paused for nearly the whole time
		}
	})
	return up
}

// phase returns the current phase, or "" if the migration has ended.
func (q *quick) phase(g *pb.Group) string {
	switch saved := g.GetSaved(); {
	case g.GetSaving().GetId() == q.save:
		return QuickSave
	case saved.GetId() == q.save && saved.To != 0:
		return quickSwitch
	case saved.GetId() == q.save && g.Desire == pb.Desire_DESIRE_STARTED, saved == nil && g.GetResumed() != 0:
		return quickRestore
	}
	return ""
}

// outcome returns the result of a finished migration and the reason for a failure.
func (q *quick) outcome(g *pb.Group, owner string) (result, reason string) {
	switch {
	case g == nil:
		return "failed", "the VM was removed in the meantime"
	case g.Saved.GetFault() != "":
		return "failed", fmt.Sprintf("the VM is saved on %s, but its state cannot be restored: %s", owner, g.Saved.Fault)
	case g.Saved != nil:
		return "failed", fmt.Sprintf("the VM is saved on %s, because it was stopped in the meantime", owner)
	case g.NotSaved != "":
		return "failed", fmt.Sprintf("%s; it is on %s", g.NotSaved, owner)
	case g.Owner == q.to:
		return "completed", ""
	}
	return "failed", fmt.Sprintf("the VM is on %s: see `clusterctl events`", owner)
}

// followQuick publishes the status of an outgoing quick migration until it ends. path is the state file.
func (v *moves) followQuick(q *quick, path string) {
	for {
		up := q.Look()
		if size := v.a.World.Machines.StateSize(path); size > 0 && up.Phase == QuickSave {
			up.Bytes, up.Rate = size, size*1000/max(1, up.TotalMs)
		}
		v.publish(up)
		if up.Done {
			return
		}
		if v.a.sleep(v.a.Ctx, ProgressInterval) != nil {
			return
		}
	}
}

// ProgressInterval is the interval at which the status of a migration is polled.
const ProgressInterval = 200 * time.Millisecond
