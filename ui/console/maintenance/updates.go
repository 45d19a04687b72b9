package maintenance

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// nodeUpdates are the available updates of a node, or why they are not known.
type nodeUpdates struct {
	*apipb.ServerUpdatesResponse
	node string
	err  error
}

type updatesCall = func(
	kit.ServerService, context.Context, *connect.Request[apipb.ServerUpdatesRequest],
) (*connect.Response[apipb.ServerUpdatesResponse], error)

func askForUpdates(ctx context.Context, servers kit.ServerService, call updatesCall, nodes []string) []nodeUpdates {
	found := make([]nodeUpdates, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() {
			res, err := kit.Message(call(servers, ctx, connect.NewRequest(&apipb.ServerUpdatesRequest{Node: node})))
			found[i] = nodeUpdates{res, node, err}
		})
	}
	all.Wait()
	return found
}

func knownUpdates(a kit.Request) kit.Reading[[]nodeUpdates] {
	servers, nodes := a.Server.ServerClient(a.User), packageNodes(a.Status)
	return kit.CachedCostly(a.Server, a.User, "updates", func(ctx context.Context) ([]nodeUpdates, error) {
		return askForUpdates(ctx, servers, kit.ServerService.ServerUpdates, nodes), nil
	})
}

// updatesPage shows the images of the servers, or what their package managers offer.
func updatesPage(a kit.Request) error {
	a.Health = a.WorstOrHeading("node", a.T("Updates of the servers"), "update", "version")
	update, _ := updatePanel(a)
	a.ShowPanels(update)
	if len(imageNodes(a.Status)) > 0 {
		a.ShowPanels(imagesPanel(a))
	}
	if len(packageNodes(a.Status)) > 0 {
		showPackages(a)
	}
	return nil
}

func showPackages(a kit.Request) {
	servers := kit.Panel{
		ID: "servers", Title: a.T("Nodes"), Columns: a.Headings("Node", "Updates", "Restart", "Looked for"),
		Empty: a.T("The servers are being asked."),
	}
	packages := map[string]*apipb.PackageUpdate{}
	for _, n := range knownUpdates(a).Value {
		servers.Rows = append(servers.Rows, n.row(a))
		for _, u := range n.GetUpdates() {
			packages[u.Name] = u
		}
	}
	a.Offer("update-refresh", "update-packages")
	a.ShowPanels(servers)
	list := kit.Panel{
		ID: "packages", Title: a.T("Packages"), Columns: a.Headings("Package", "Version", "Security", "Restart"), Search: a.T("Package"),
		Empty: a.T("No update is known."),
	}
	kit.ShowPaged(a, list, slices.Sorted(maps.Keys(packages)), func(name string) []string { return []string{name} },
		func(name string) kit.PanelRow {
			u := packages[name]
			return kit.PanelRow{ID: name, Cells: []kit.PanelCell{
				kit.TextCell(name), {Text: u.To, Detail: u.From}, kit.TextCell(a.YesIf(u.Security)), kit.TextCell(a.YesIf(u.NeedsReboot)),
			}}
		})
}

func (n nodeUpdates) needsReboot() bool {
	return n.GetRebootPending() || slices.ContainsFunc(n.GetUpdates(), (*apipb.PackageUpdate).GetNeedsReboot)
}

func (n nodeUpdates) row(a kit.Request) kit.PanelRow {
	row := kit.PanelRow{ID: n.node, Cells: []kit.PanelCell{a.NameCell(n.node), {}, {}, {}}}
	if n.err != nil {
		row.Cells[1] = kit.PanelCell{Sign: "unknown", Text: a.T("This cannot be read: %s", n.err)}
		return row
	}
	row.Cells[1], row.Cells[2].Text, row.Cells[3].AtMs = kit.NumberCell(len(n.Updates)), a.T("not needed"), n.RefreshedMs
	if slices.ContainsFunc(n.Updates, (*apipb.PackageUpdate).GetSecurity) {
		row.Cells[1].Sign, row.Cells[1].Detail = "risk", a.T("with security updates")
	}
	if n.RebootPending {
		row.Cells[2] = kit.PanelCell{Sign: "risk", Text: a.T("is due")}
	} else if n.needsReboot() {
		row.Cells[2].Text = a.T("after the updates")
	}
	return row
}

var refreshUpdates = kit.Wizard{
	Title: "Look for updates", Intro: "Each server downloads the lists of its packages. Nothing is installed.",
	Back: kit.BackTo("/updates"), Operators: true,
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		servers, nodes := a.Server.ServerClient(a.User), packageNodes(a.Status)
		return kit.Plan{
			Title: a.T("Look for updates"), Command: kit.Clusterctl("server updates", unlessAll(a.Status, nodes)...).WithFlag("--refresh"),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				end := kit.Outcome{Text: i18n.Say("The lists of all servers are current.")}
				for _, n := range askForUpdates(ctx, servers, kit.ServerService.ServerUpdatesRefresh, nodes) {
					if n.err != nil {
						end.Text, end.Partial = i18n.Say("Not every server could download its lists."), true
						end.Facts = append(end.Facts, kit.Fact{Name: n.node, Text: i18n.ErrorText(a.Lang, n.err)})
					}
				}
				return end, nil
			},
		}, nil
	},
}

func updateFields(a kit.Request, restarts kit.Field) []kit.Field {
	return []kit.Field{restarts, ForceField(a)}
}

// ForceField asks what the drains of an update do with VMs that cannot be migrated.
func ForceField(a kit.Request) kit.Field {
	return kit.Choose(kit.Field{Name: "force", Label: "VMs that cannot be migrated"}, kit.Option{Text: a.T("wait for them")},
		kit.Option{Value: "save", Text: a.T("save them")}, kit.Option{Value: "stop", Text: a.T("shut them down")})
}

func updatePlan(title string, command kit.Command, r *apipb.UpdateRunRequest) kit.Plan {
	return kit.Plan{
		Title: title, Command: command.When(r.Restarts, "--restarts").With("--force", r.Force).WithEach("--node", r.Nodes),
		Run: kit.Calling(kit.Service.UpdateRun, r, i18n.Say("The update is in progress.")),
	}
}

var installUpdates = kit.Wizard{
	Title: "Install the updates", Intro: "One node after another is drained and updated, while the VMs keep running.",
	Back: kit.BackTo("/updates"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		known := knownUpdates(a)
		needed := !known.Known || slices.ContainsFunc(known.Value, nodeUpdates.needsReboot)
		return updateFields(a, kit.Tick(kit.Field{Name: "restarts", Label: "Restart each server afterwards"}, needed)), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.UpdateRunRequest{Packages: true, Restarts: in.Ticked("restarts"), Force: in.Get("force")}
		r.Nodes = unlessAll(a.Status, packageNodes(a.Status))
		return updatePlan(a.T("Install the updates"), kit.Clusterctl("update run").WithFlag("--packages"), r), nil
	},
}

var runUpdateCommand = kit.Wizard{
	Title: "Run a command", Intro: "One node after another is drained, and runs the command as root.",
	Back: kit.BackTo("/updates"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		command := kit.Field{Name: "command", Label: "Command", Kind: "lines", Must: true}
		return append([]kit.Field{command}, updateFields(a, kit.Field{Name: "restarts", Label: "It restarts the server", Kind: "tick"})...), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		command := strings.ReplaceAll(in.Get("command"), "\r\n", "\n") // browsers send line breaks as CRLF
		r := &apipb.UpdateRunRequest{Command: command, Restarts: in.Ticked("restarts"), Force: in.Get("force")}
		p := updatePlan(a.T("Run a command"), kit.Clusterctl("update run", r.Command), r)
		p.Facts = []kit.Fact{{Name: a.T("Command"), Text: r.Command}}
		return p, nil
	},
}

var resumeUpdate = kit.Wizard{
	Title: "Continue the update", Intro: "It continues at the node where it has stopped.", Back: kit.BackTo("/updates"), AsRoot: true,
	Fields: func(kit.Request, kit.Input) ([]kit.Field, error) {
		return []kit.Field{{Name: "skip", Label: "Skip that node", Kind: "tick"}}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.UpdateRunRequest{Resume: true, Skip: in.Ticked("skip")}
		return updatePlan(a.T("Continue the update"), kit.Clusterctl("update run").WithFlag("--resume").When(r.Skip, "--skip"), r), nil
	},
}
