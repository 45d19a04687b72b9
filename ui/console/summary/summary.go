package summary

import (
	"context"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/backups"
	"quorate/ui/console/kit"
	"quorate/ui/console/migrations"
	"quorate/ui/console/storage"
)

type summaryView struct {
	Columns []column
	Wall    []card // replaces Columns if there are many nodes
	Off     []*apipb.GroupInfo
	OffAll  int
	// Own replaces the nodes, the quorum and the volumes for a user who sees only the VMs with certain tags.
	Own        *kit.Panel
	Votes      []*apipb.Vote
	Margin     string          // describes how many more failures the quorum survives
	Amounts    []amount        // of the nodes' CPUs and memory
	Spare      []kit.PanelCell // whether the cluster survives the loss of one more node
	Protection []amount
	Volumes    []storage.Row
	Events     []*apipb.Event
	Moves      []*migrations.Progress
	Backups    *backups.Summary
	Setup      *kit.Panel // nil if nothing is left to set up
}

// Limits on the stopped VMs, migrations and events that the summary lists.
const (
	maxOff    = 12
	maxMoves  = 8
	maxLatest = 8
)

// movesTime limits how long the summary waits for other nodes to report their migrations.
const movesTime = 2 * time.Second

func summary(a kit.Request) error {
	a.Health = a.Verdict()
	switch {
	case a.Health.Sign == "bad": // offer no wizards: fixing the problem comes first
	case len(a.Status.Volumes) == 0:
		a.Offer("volume", "validate")
	default:
		a.Offer("machine", "import", "validate")
	}
	v := &summaryView{Margin: a.Margin(), Volumes: storage.Rows(a)}
	storage.WarnOfFullVolume(a, v.Volumes)
	switch {
	case !a.ReadsCluster():
		v.Own = ownVMsPanel(a)
	case len(a.Status.Nodes) > maxColumns:
		v.Wall = wall(a.Status)
	default:
		v.Columns = columns(a.Status)
	}
	if a.ReadsCluster() {
		v.Amounts, v.Spare = capacity(a), spareNode(a.Page)
	}
	v.Protection = protection(a)
	moving := false
	for _, g := range a.Status.Groups {
		moving = moving || g.MigratingTo != ""
		if kit.IsMachine(g) && kit.IsOff(g) {
			v.OffAll++
			if len(v.Off) < maxOff {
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
	if all, err := a.Latest(func(*apipb.Event) bool { return true }); err == nil {
		v.Events = all[:min(maxLatest, len(all))]
	}
	if len(a.Status.Setup) > 0 {
		setup := setupPanel(a)
		v.Setup = &setup
	}
	v.Backups = backups.Summarize(a)
	if moving && !a.Status.Stale {
		ctx, cancel := context.WithTimeout(a.Ctx, movesTime)
		defer cancel()
		a.Ctx = ctx
		if all, err := migrations.Running(a); err == nil {
			for _, u := range all[:min(maxMoves, len(all))] {
				v.Moves = append(v.Moves, migrations.ProgressOf(a, u))
			}
		}
	}
	a.View = v
	return nil
}

// maxOwnVMs limits the VMs in the summary of a user with rights by tag.
const maxOwnVMs = 25

func ownVMsPanel(a kit.Request) *kit.Panel {
	p := &kit.Panel{
		ID: "own", Title: a.T("Your VMs"), Columns: a.Headings("VM", "State", "Memory"), Empty: a.T("No VM has one of your tags."),
		Links: []kit.Link{{Path: "/machines", Text: a.T("All VMs")}},
	}
	for _, g := range a.Status.Groups {
		if kit.IsMachine(g) && len(p.Rows) < maxOwnVMs {
			p.Rows = append(p.Rows, kit.PanelRow{
				ID: g.Name, Cells: []kit.PanelCell{a.NameCell(g.Name), a.StateCell(g.State, message.Text{}), kit.SizeCell(int64(g.MemoryMib) << 20)},
			})
		}
	}
	return p
}
