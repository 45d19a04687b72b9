package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounGroup{a} }) }

// nounGroup groups the commands for groups and their failover policies.
type nounGroup struct{ app *app }

func (n nounGroup) command() *cobra.Command {
	return noun("group", "Manage groups of services, and the failover policies of groups and VMs",
		`A group is the unit of failover: a VM, or addresses and services that belong together (see
clusterctl resource). Its policy sets on which nodes it may run and which of them it prefers, its
start priority, how often it may fail over, and whether it fails back. Rules keep groups together
or apart (see clusterctl rule).`,
		`  clusterctl group list
  clusterctl group set vWS08-SQL01 --priority high --preferred s1,s2
  clusterctl group show vWS08-SQL01
  clusterctl group create shop`,
		&cmdGroupList{n.app}, &cmdGroupShow{n.app}, &cmdGroupNames{n.app}, &cmdGroupSet{app: n.app},
		&cmdGroupCreate{app: n.app}, &cmdGroupStart{app: n.app}, &cmdGroupStop{app: n.app}, &cmdGroupMove{app: n.app}, &cmdGroupRemove{n.app})
}

// failoversUsed describes how many of the allowed failovers have happened.
func failoversUsed(p *apipb.PolicyInfo) string {
	within := span(time.Duration(p.GetFailoverPeriodMs()) * time.Millisecond)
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
	return ", when they have run for " + span(time.Duration(ms)*time.Millisecond)
}

// span formats a duration without trailing zero units.
func span(d time.Duration) string {
	s := d.String()
	if d >= time.Minute {
		s = strings.TrimSuffix(s, "0s")
	}
	if d >= time.Hour {
		s = strings.TrimSuffix(s, "h0m") + map[bool]string{true: "h"}[strings.HasSuffix(s, "h0m")]
	}
	return s
}

type cmdGroupList struct{ app *app }

func (c *cmdGroupList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the groups with their policies", Args: cobra.NoArgs,
		Long:    "Lists the groups with their state, owner and policy.",
		Example: "  clusterctl group list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdGroupList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.Groups, detail))
	}
	g := grid{head: table.Row{"Name", "State", "Owner", "Priority", "Preferred", "Possible", "Failovers", "Failback"}}
	for _, i := range s.Groups {
		p := i.Policy
		if p == nil {
			g.rows = append(g.rows, row(i.Name, i.State, i.Owner, "", "", "", "", ""))
			continue
		}
		g.rows = append(g.rows,
			row(i.Name, i.State, i.Owner, p.Priority, list(p.Preferred), cmp.Or(list(p.Possible), "all"), failoversUsed(p), p.Failback))
	}
	c.app.grid(g)
	return nil
}

type cmdGroupShow struct{ app *app }

func (c *cmdGroupShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show GROUP", Short: "Show a group, its policy and its resources", Args: cobra.ExactArgs(1),
		Long: `Shows a group, its policy, the number of failovers in the current period, and its rules. Use
clusterctl explain vm to see why a VM runs where it does.`,
		Example:           "  clusterctl group show vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.names(groupNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdGroupShow) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	name := meantGroup(s, args[0])
	for _, g := range s.Groups {
		if g.Name == name {
			return c.app.printGroup(g)
		}
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no group %q: see `clusterctl group list`", args[0]))
}

func (a *app) printGroup(g *apipb.GroupInfo) error {
	if a.asJSON() {
		return a.printJSON(detail(g))
	}
	rows := []table.Row{row("Name", g.Name), row("Type", g.Type), row("State", g.State), row("Owner", g.Owner)}
	if g.Detail != "" {
		rows = append(rows, row("Detail", g.Detail))
	}
	if p := g.Policy; p != nil {
		rows = append(rows, row("Priority", p.Priority), row("Preferred owners", list(p.Preferred)),
			row("Possible owners", cmp.Or(list(p.Possible), "all")),
			row("Failovers", failoversUsed(p)), row("Failback", p.Failback))
		if p.Away != "" {
			rows = append(rows, row("Failed over from", p.Away))
		}
		if len(p.After) > 0 {
			rows = append(rows, row("Starts after", list(p.After)+delayText(p.AfterDelayMs)))
		}
		rows = append(rows, row("Rules", list(p.Rules)))
		rows = append(rows, watchRows(g.Watch)...)
	}
	printPairs(a.out, rows...)
	if g.Type == typeRole {
		a.printf("\n")
		a.grid(resourceTable(g))
	}
	return nil
}
