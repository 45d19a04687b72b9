package console

import (
	"context"
	"strings"
	"time"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
)

type summaryView struct {
	Columns []column
	Wall    []card // replaces Columns if there are many nodes
	Off     []*apipb.GroupInfo
	OffAll  int
	// Own replaces the nodes, the quorum and the volumes for a user who sees only the VMs with certain tags.
	Own     *panel
	Votes   []*apipb.Vote
	Margin  string // describes how many more failures the quorum survives
	Volumes []volumeRow
	Events  []*apipb.Event
	Moves   []*moveView
	Backups *backupSummary
}

// Limits on the stopped VMs, migrations and events that the summary lists.
const (
	maxOff    = 12
	maxMoves  = 8
	maxLatest = 8
)

// movesTime limits how long the summary waits for other nodes to report their migrations.
const movesTime = 2 * time.Second

func summary(a viewRequest) error {
	a.Health = a.worst(a.T("Everything is healthy. Nothing to do."))
	switch {
	case a.Health.Sign == "bad": // offer no wizards: fixing the problem comes first
	case len(a.Status.Volumes) == 0:
		a.offer("volume", "validate")
	default:
		a.offer("machine", "import", "validate")
	}
	v := &summaryView{Margin: a.margin(), Volumes: volumeRows(a)}
	switch {
	case !a.ReadsCluster():
		v.Own = a.ownVMsPanel()
	case len(a.Status.Nodes) > maxColumns:
		v.Wall = wall(a.Status)
	default:
		v.Columns = columns(a.Status)
	}
	moving := false
	for _, g := range a.Status.Groups {
		moving = moving || g.MigratingTo != ""
		if isMachine(g) && isOff(g) {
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
	// Ignore errors: the summary is needed most when something fails.
	if all, err := a.latest(func(*apipb.Event) bool { return true }); err == nil {
		v.Events = all[:min(maxLatest, len(all))]
	}
	v.Backups = summarizeBackups(a)
	if moving && !a.Status.Stale {
		ctx, cancel := context.WithTimeout(a.ctx, movesTime)
		defer cancel()
		a.ctx = ctx
		if all, err := runningMoves(a); err == nil {
			for _, u := range all[:min(maxMoves, len(all))] {
				v.Moves = append(v.Moves, moveViewOf(a, u))
			}
		}
	}
	a.View = v
	return nil
}

// maxOwnVMs limits the VMs in the summary of a user with rights by tag.
const maxOwnVMs = 25

func (a viewRequest) ownVMsPanel() *panel {
	p := &panel{
		ID: "own", Title: a.T("Your VMs"), Columns: a.headings("VM", "State", "Memory"), Empty: a.T("No VM has one of your tags."),
		Links: []link{{"/machines", a.T("All VMs")}},
	}
	for _, g := range a.Status.Groups {
		if isMachine(g) && len(p.Rows) < maxOwnVMs {
			p.Rows = append(p.Rows, panelRow{
				ID: g.Name, Cells: []panelCell{a.nameCell(g.Name), a.stateCell(g.State, ""), sizeCell(int64(g.MemoryMib) << 20)},
			})
		}
	}
	return p
}

// margin describes how many more failures the quorum survives.
func (p page) margin() string {
	q := p.Status.Quorum
	switch {
	case answer.AwaitsLeader(p.Status):
		return p.T("This node has not reached a leader yet.")
	case p.Status.Stale || q.GetHave() < q.GetNeeded():
		return p.T("There is no quorum.")
	case q.GetSurvives() > 0:
		return p.T("Any %d of them may still fail.", q.Survives)
	case len(q.GetNotSurvived()) > 0:
		return p.T("The loss of any one of these ends the quorum: %s.", strings.Join(q.NotSurvived, ", "))
	}
	return p.T("No vote may be lost.")
}
