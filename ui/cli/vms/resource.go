package vms

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/internal/shell"
	"quorate/resources"
	"quorate/ui/cli/kit"
)

// ResourceCommand returns `clusterctl resource`, which groups the commands for the resources of groups.
func ResourceCommand(a *kit.App) *cobra.Command {
	return kit.Noun("resource", "Manage the resources of a group: addresses, services and disks",
		`A group that is not a VM (see clusterctl group create) consists of resources. They start in the
order of their dependencies and stop in reverse order. The cluster monitors them and restarts
those that fail. If that does not help, the whole group moves to another node.

The resource types and their settings:
`+types(),
		`  clusterctl group create shop
  clusterctl resource add shop ip --type address ip=192.168.100.50
  clusterctl resource add shop web --type service --needs ip unit=nginx.service
  clusterctl group start shop
  clusterctl resource list shop`,
		&cmdResourceAdd{resourceFlags{app: a}}, &cmdResourceSet{resourceFlags{app: a}}, &cmdResourceRemove{a},
		&cmdResourceList{a}, &cmdResourceShow{a})
}

// types lists the resource types for the help text.
func types() string {
	var b strings.Builder
	for _, t := range resources.Types {
		fmt.Fprintf(&b, "\n  %s: %s\n", t.Name, t.Says)
		for _, s := range t.Settings {
			fmt.Fprintf(&b, "    %-8s %s\n", s.Name+"=", s.Says)
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// findResourceGroup returns the resource group with the given name.
func findResourceGroup(ctx context.Context, a *kit.App, cl *client.Client, name string) (*apipb.GroupInfo, error) {
	s, err := a.FetchStatus(ctx, cl)
	if err != nil {
		return nil, err
	}
	name = kit.ResolveGroup(s, name)
	for _, g := range s.Groups {
		if g.Name != name {
			continue
		}
		if g.Type != kit.TypeResourceGroup {
			return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s has no resources: its type is %s", name, g.Type))
		}
		return g, nil
	}
	return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no group %q: see `clusterctl group list`", name))
}

// completeResources completes the name of a group, then the name of one of its resources.
func completeResources(a *kit.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		switch len(args) {
		case 0:
			return a.CompleteFromStatus(kit.ResourceGroupNames)(cmd, args, word)
		case 1:
			return a.CompleteFromStatus(func(s *apipb.StatusResponse) (out []string) {
				for _, g := range s.Groups {
					for _, r := range g.Resources {
						if g.Name == args[0] {
							out = append(out, r.Name)
						}
					}
				}
				return out
			})(cmd, args, word)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

type cmdResourceList struct{ app *kit.App }

func (c *cmdResourceList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list GROUP", Short: "List a group's resources and their state", Args: cobra.ExactArgs(1),
		Long: "Lists the resources of a group with their state, their dependencies, and the number of\n" +
			"restarts in the counted period.",
		Example:           "  clusterctl resource list shop",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdResourceList) run(ctx context.Context, cl *client.Client, args []string) error {
	g, err := findResourceGroup(ctx, c.app, cl, args[0])
	if err != nil {
		return err
	}
	return printResources(c.app, g)
}

// printResources prints the resources of a group.
func printResources(a *kit.App, g *apipb.GroupInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.Map(g.Resources, kit.MessageJSON))
	}
	a.PrintGrid(resourceTable(g))
	return nil
}

func resourceTable(g *apipb.GroupInfo) kit.Grid {
	out := kit.Grid{Head: table.Row{"Name", "Type", "State", "Needs", "Restarts", "Detail"}}
	for _, r := range g.Resources {
		out.Rows = append(out.Rows, kit.Row(r.Name, r.Type, r.State, kit.CommaList(r.Needs), restartsUsed(r), cmp.Or(r.Detail, pointsTo(r))))
	}
	return out
}

// pointsTo says to which addresses a host name points.
func pointsTo(r *apipb.ResourceInfo) string {
	if len(r.Addresses) == 0 {
		return ""
	}
	return r.Settings["host"] + " points to " + kit.CommaList(r.Addresses)
}

// restartsUsed says how many of the allowed restarts have happened.
func restartsUsed(r *apipb.ResourceInfo) string {
	return fmt.Sprintf("%d of %d in %s", min(r.Failures, r.Restarts), r.Restarts, kit.FormatMillis(r.RestartPeriodMs))
}

type cmdResourceShow struct{ app *kit.App }

func (c *cmdResourceShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show GROUP NAME", Short: "Show a resource, its settings and its monitoring", Args: cobra.ExactArgs(2),
		Long: `Shows a resource of a group. The output of its processes since their last start is on the group's
node in /var/lib/quorate/services/GROUP:NAME.log; the output of a systemd unit is in the journal.`,
		Example:           "  clusterctl resource show shop web",
		ValidArgsFunction: completeResources(c.app),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdResourceShow) run(ctx context.Context, cl *client.Client, args []string) error {
	g, err := findResourceGroup(ctx, c.app, cl, args[0])
	if err != nil {
		return err
	}
	return printResource(c.app, g, args[1])
}

// printResource prints one resource.
func printResource(a *kit.App, g *apipb.GroupInfo, name string) error {
	name = names.Among(kit.Map(g.Resources, (*apipb.ResourceInfo).GetName), namespb.Kind_RESOURCE, name)
	i := slices.IndexFunc(g.Resources, func(r *apipb.ResourceInfo) bool { return r.Name == name })
	if i < 0 {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("%s has no resource %q: see `clusterctl resource list %s`",
			g.Name, name, shell.Quote(g.Name)))
	}
	r := g.Resources[i]
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(r))
	}
	rows := []table.Row{
		kit.Row("Name", r.Name), kit.Row("Group", g.Name), kit.Row("Type", r.Type), kit.Row("State", kit.StateWithReason(r.State, r.Detail, "")),
		kit.Row("Needs", kit.CommaList(r.Needs)),
	}
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		rows = append(rows, kit.Row(name, r.Settings[name]))
	}
	where := "the group moves to another node"
	if r.Stays {
		where = "the group continues without it"
	}
	rows = append(rows,
		kit.Row("Quick check", "every "+kit.FormatMillis(r.LooksAliveMs)), kit.Row("Tested", "every "+kit.FormatMillis(r.IsAliveMs)),
		kit.Row("Timeout", kit.FormatMillis(r.TimeoutMs)),
		kit.Row("Restarts", restartsUsed(r)+", each after "+kit.FormatMillis(r.RestartDelayMs)), kit.Row("After more failures", where))
	kit.PrintPairs(a.Out, rows...)
	return nil
}

type cmdResourceRemove struct{ app *kit.App }

func (c *cmdResourceRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove GROUP NAME", Short: "Remove a resource from a group", Args: cobra.ExactArgs(2),
		Long:              "Removes a resource from its group. The group must be off.",
		Example:           "  clusterctl resource remove shop log",
		ValidArgsFunction: completeResources(c.app),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdResourceRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.ResourceRemove(ctx, connect.NewRequest(&apipb.ResourceRemoveRequest{Group: args[0], Name: args[1]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"group": args[0], "removed": args[1]})
	}
	c.app.Printf("%s was removed from %s.\n", args[1], args[0])
	return nil
}

// settings parses words such as "ip=192.168.100.50".
func settings(words []string) (map[string]string, error) {
	out := map[string]string{}
	for _, w := range words {
		name, value, is := strings.Cut(w, "=")
		if _, twice := out[name]; !is || name == "" || twice {
			return nil, kit.UsageError("%q is not a setting, or is given twice: write each setting once, as NAME=VALUE", cmp.Or(w, " "))
		}
		out[name] = value
	}
	return out, nil
}
