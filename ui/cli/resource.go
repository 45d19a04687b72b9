package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/internal/shell"
	"quorate/resources"
)

// typeRole is the type of groups that consist of resources.
const typeRole = "role"

func init() { commands = append(commands, func(a *app) maker { return nounResource{a} }) }

// nounResource groups the commands for the resources of groups.
type nounResource struct{ app *app }

func (n nounResource) command() *cobra.Command {
	return noun("resource", "Manage the resources of a group: addresses, services and disks",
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
		&cmdResourceAdd{resourceFlags{app: n.app}}, &cmdResourceSet{resourceFlags{app: n.app}}, &cmdResourceRemove{n.app},
		&cmdResourceList{n.app}, &cmdResourceShow{n.app})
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
func (a *app) findResourceGroup(ctx context.Context, cl *client.Client, name string) (*apipb.GroupInfo, error) {
	s, err := a.status(ctx, cl)
	if err != nil {
		return nil, err
	}
	name = meantGroup(s, name)
	for _, g := range s.Groups {
		if g.Name != name {
			continue
		}
		if g.Type != typeRole {
			return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s has no resources: its type is %s", name, g.Type))
		}
		return g, nil
	}
	return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no group %q: see `clusterctl group list`", name))
}

func resourceGroupNames(s *apipb.StatusResponse) (out []string) {
	for _, g := range s.Groups {
		if g.Type == typeRole {
			out = append(out, g.Name)
		}
	}
	return out
}

// resourceNames completes the name of a group, then the name of one of its resources.
func (a *app) resourceNames(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
	switch len(args) {
	case 0:
		return a.names(resourceGroupNames)(cmd, args, word)
	case 1:
		return a.names(func(s *apipb.StatusResponse) (out []string) {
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

type cmdResourceList struct{ app *app }

func (c *cmdResourceList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list GROUP", Short: "List a group's resources and their state", Args: cobra.ExactArgs(1),
		Long: "Lists the resources of a group with their state, their dependencies, and the number of\n" +
			"restarts in the counted period.",
		Example:           "  clusterctl resource list shop",
		ValidArgsFunction: firstArgOnly(c.app.names(resourceGroupNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdResourceList) run(ctx context.Context, cl *client.Client, args []string) error {
	g, err := c.app.findResourceGroup(ctx, cl, args[0])
	if err != nil {
		return err
	}
	return c.app.resources(g)
}

// resources prints the resources of a group.
func (a *app) resources(g *apipb.GroupInfo) error {
	if a.asJSON() {
		return a.printJSON(each(g.Resources, message))
	}
	a.grid(resourceTable(g))
	return nil
}

func resourceTable(g *apipb.GroupInfo) grid {
	out := grid{head: table.Row{"Name", "Type", "State", "Needs", "Restarts", "Detail"}}
	for _, r := range g.Resources {
		out.rows = append(out.rows, row(r.Name, r.Type, r.State, list(r.Needs), restartsUsed(r), cmp.Or(r.Detail, pointsTo(r))))
	}
	return out
}

// pointsTo says to which addresses a host name points.
func pointsTo(r *apipb.ResourceInfo) string {
	if len(r.Addresses) == 0 {
		return ""
	}
	return r.Settings["host"] + " points to " + list(r.Addresses)
}

// restartsUsed says how many of the allowed restarts have happened.
func restartsUsed(r *apipb.ResourceInfo) string {
	return fmt.Sprintf("%d of %d in %s", min(r.Failures, r.Restarts), r.Restarts, msSpan(r.RestartPeriodMs))
}

func msSpan(ms int64) string { return span(time.Duration(ms) * time.Millisecond) }

type cmdResourceShow struct{ app *app }

func (c *cmdResourceShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show GROUP NAME", Short: "Show a resource, its settings and its monitoring", Args: cobra.ExactArgs(2),
		Long: `Shows a resource of a group. The output of its processes since their last start is on the group's
node in /var/lib/quorate/services/GROUP:NAME.log; the output of a systemd unit is in the journal.`,
		Example:           "  clusterctl resource show shop web",
		ValidArgsFunction: c.app.resourceNames,
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdResourceShow) run(ctx context.Context, cl *client.Client, args []string) error {
	g, err := c.app.findResourceGroup(ctx, cl, args[0])
	if err != nil {
		return err
	}
	return c.app.resource(g, args[1])
}

// resource prints one resource.
func (a *app) resource(g *apipb.GroupInfo, name string) error {
	name = names.Among(each(g.Resources, (*apipb.ResourceInfo).GetName), namespb.Kind_RESOURCE, name)
	i := slices.IndexFunc(g.Resources, func(r *apipb.ResourceInfo) bool { return r.Name == name })
	if i < 0 {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("%s has no resource %q: see `clusterctl resource list %s`",
			g.Name, name, shell.Quote(g.Name)))
	}
	r := g.Resources[i]
	if a.asJSON() {
		return a.printJSON(message(r))
	}
	rows := []table.Row{
		row("Name", r.Name), row("Group", g.Name), row("Type", r.Type), row("State", withReason(r.State, r.Detail, "")),
		row("Needs", list(r.Needs)),
	}
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		rows = append(rows, row(name, r.Settings[name]))
	}
	where := "the group moves to another node"
	if r.Stays {
		where = "the group continues without it"
	}
	rows = append(rows,
		row("Quick check", "every "+msSpan(r.LooksAliveMs)), row("Tested", "every "+msSpan(r.IsAliveMs)), row("Timeout", msSpan(r.TimeoutMs)),
		row("Restarts", restartsUsed(r)+", each after "+msSpan(r.RestartDelayMs)), row("After more failures", where))
	printPairs(a.out, rows...)
	return nil
}

type cmdResourceRemove struct{ app *app }

func (c *cmdResourceRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove GROUP NAME", Short: "Remove a resource from a group", Args: cobra.ExactArgs(2),
		Long:              "Removes a resource from its group. The group must be off.",
		Example:           "  clusterctl resource remove shop log",
		ValidArgsFunction: c.app.resourceNames,
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdResourceRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.ResourceRemove(ctx, connect.NewRequest(&apipb.ResourceRemoveRequest{Group: args[0], Name: args[1]})); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"group": args[0], "removed": args[1]})
	}
	c.app.printf("%s was removed from %s.\n", args[1], args[0])
	return nil
}

// settings parses words such as "ip=192.168.100.50".
func settings(words []string) (map[string]string, error) {
	out := map[string]string{}
	for _, w := range words {
		name, value, is := strings.Cut(w, "=")
		if _, twice := out[name]; !is || name == "" || twice {
			return nil, usage("%q is not a setting, or is given twice: write each setting once, as NAME=VALUE", cmp.Or(w, " "))
		}
		out[name] = value
	}
	return out, nil
}
