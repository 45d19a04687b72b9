package vms

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// GroupCommand returns `clusterctl group`, which groups the commands for groups and their failover policies.
func GroupCommand(a *kit.App) *cobra.Command {
	return kit.Noun("group", "Manage groups of services, and the failover policies of groups and VMs",
		`A group is the unit of failover: a VM, or addresses and services that belong together (see
clusterctl resource). Its policy sets on which nodes it may run and which of them it prefers, its
start priority, how often it may fail over, and whether it fails back. Rules keep groups together
or apart (see clusterctl rule).`,
		`  clusterctl group list
  clusterctl group set vWS08-SQL01 --priority high --preferred s1,s2
  clusterctl group show vWS08-SQL01
  clusterctl group create shop`,
		&cmdGroupList{a}, &cmdGroupShow{a}, &cmdGroupNames{a}, &cmdGroupSet{app: a},
		&cmdGroupCreate{app: a}, &cmdGroupStart{app: a}, &cmdGroupStop{app: a}, &cmdGroupMove{app: a}, &cmdGroupRemove{a})
}

// failoversUsed describes how many of the allowed failovers have happened.
func failoversUsed(p *apipb.PolicyInfo) string {
	within := kit.FormatDuration(time.Duration(p.GetFailoverPeriodMs()) * time.Millisecond)
	if p.GetMaxFailovers() == 0 {
		return fmt.Sprintf("%d in %s, unlimited", p.GetFailovers(), within)
	}
	return fmt.Sprintf("%d of %d in %s", p.GetFailovers(), p.GetMaxFailovers(), within)
}

// delayText describes how long a group's dependencies must have been running before it starts.
func delayText(ms int64) string {
	if ms == 0 {
		return ""
	}
	return ", when they have run for " + kit.FormatDuration(time.Duration(ms)*time.Millisecond)
}

type cmdGroupList struct{ app *kit.App }

func (c *cmdGroupList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the groups with their policies", Args: cobra.NoArgs,
		Long:    "Lists the groups with their state, owner and policy.",
		Example: "  clusterctl group list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdGroupList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.Groups, kit.DetailJSON))
	}
	g := kit.Grid{Head: table.Row{"Name", "State", "Owner", "Priority", "Preferred", "Possible", "Failovers", "Failback"}}
	for _, i := range s.Groups {
		p := i.Policy
		if p == nil {
			g.Rows = append(g.Rows, kit.Row(i.Name, i.State, i.Owner, "", "", "", "", ""))
			continue
		}
		g.Rows = append(g.Rows,
			kit.Row(i.Name, i.State, i.Owner, p.Priority, kit.CommaList(p.Preferred), cmp.Or(kit.CommaList(p.Possible), "all"),
				failoversUsed(p), p.Failback))
	}
	c.app.PrintGrid(g)
	return nil
}

type cmdGroupShow struct{ app *kit.App }

func (c *cmdGroupShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show GROUP", Short: "Show a group, its policy and its resources", Args: cobra.ExactArgs(1),
		Long: `Shows a group, its policy, the number of failovers in the current period, and its rules. Use
clusterctl explain vm to see why a VM runs where it does.`,
		Example:           "  clusterctl group show vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.GroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdGroupShow) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	name := kit.ResolveGroup(s, args[0])
	for _, g := range s.Groups {
		if g.Name == name {
			return printGroup(c.app, g)
		}
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no group %q: see `clusterctl group list`", args[0]))
}

func printGroup(a *kit.App, g *apipb.GroupInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.DetailJSON(g))
	}
	rows := []table.Row{kit.Row("Name", g.Name), kit.Row("Type", g.Type), kit.Row("State", g.State), kit.Row("Owner", g.Owner)}
	if g.Detail != "" {
		rows = append(rows, kit.Row("Detail", g.Detail))
	}
	if p := g.Policy; p != nil {
		rows = append(rows, kit.Row("Priority", p.Priority), kit.Row("Preferred owners", kit.CommaList(p.Preferred)),
			kit.Row("Possible owners", cmp.Or(kit.CommaList(p.Possible), "all")),
			kit.Row("Failovers", failoversUsed(p)), kit.Row("Failback", p.Failback))
		if p.Away != "" {
			rows = append(rows, kit.Row("Failed over from", p.Away))
		}
		if len(p.After) > 0 {
			rows = append(rows, kit.Row("Starts after", kit.CommaList(p.After)+delayText(p.AfterDelayMs)))
		}
		rows = append(rows, kit.Row("Rules", kit.CommaList(p.Rules)))
		rows = append(rows, watchRows(g.Watch)...)
	}
	kit.PrintPairs(a.Out, rows...)
	if g.Type == kit.TypeResourceGroup {
		a.Printf("\n")
		a.PrintGrid(resourceTable(g))
	}
	return nil
}
