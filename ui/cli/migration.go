package cli

import (
	"context"
	"fmt"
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
)

func init() { commands = append(commands, func(a *app) maker { return nounMigration{a} }) }

// nounMigration groups the commands for live migrations.
type nounMigration struct{ app *app }

func (n nounMigration) command() *cobra.Command {
	return noun("migration", "List and cancel migrations, and set their limits",
		`live-migrate starts migrations. The number of simultaneous migrations from and to a node is
limited; the others are queued, higher priority first. The settings here apply to all
migrations. live-migrate has the same flags for a single one.`,
		"  clusterctl migration list\n  clusterctl migration cancel vWS08-SQL01\n  clusterctl migration set --out 4 --bandwidth 500MiB",
		&cmdMigrationList{n.app}, &cmdMigrationShow{n.app}, &cmdMigrationCancel{n.app}, &cmdMigrationSet{app: n.app})
}

type cmdMigrationList struct{ app *app }

func (c *cmdMigrationList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List running, queued and recent migrations", Args: cobra.NoArgs,
		Long:    "Lists running migrations with their progress, queued ones with the reason, and the latest\nones that have ended.",
		Example: "  clusterctl migration list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdMigrationList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.MigrationList(ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(res.Msg.Moves, detail))
	}
	g := grid{head: table.Row{"ID", "Name", "From", "To", "Phase", "Sent", "Left", "Rate", "Status"}}
	for _, u := range res.Msg.Moves {
		g.rows = append(g.rows,
			row(u.Id, u.Vm, u.From, u.To, u.Phase, formatSize(u.Bytes), formatSize(u.Remaining), formatSize(u.Rate)+"/s", migrationStatus(u)))
	}
	c.app.grid(g)
	return nil
}

// migrationStatus summarizes the state of a migration.
func migrationStatus(u *apipb.MigrationUpdate) string {
	switch {
	case u.Done && u.Result == resultCompleted:
		return fmt.Sprintf("%s in %s, paused for %s", u.Result, millis(u.TotalMs), pause(u.PauseUs))
	case u.Done:
		return strings.TrimSuffix(u.Result+": "+u.Reason, ": ")
	case u.Waits != "":
		return "waits: " + u.Waits
	case u.Note != "":
		return u.Note
	case u.ExpectedMs > 0:
		return "about " + millis(u.ExpectedMs).Round(100*time.Millisecond).String() + " left"
	}
	return ""
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

type cmdMigrationShow struct{ app *app }

func (c *cmdMigrationShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show VM", Short: "Show the latest migration of a VM", Args: cobra.ExactArgs(1),
		Long: `Shows the latest migration of a VM in detail: phase, network, transfer method, data sent and
remaining, transfer rates, and the pause.`,
		Example:           "  clusterctl migration show vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdMigrationShow) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.MigrationList(ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return err
	}
	var u *apipb.MigrationUpdate
	vm := names.Among(each(res.Msg.Moves, (*apipb.MigrationUpdate).GetVm), namespb.Kind_GROUP, args[0])
	for _, m := range res.Msg.Moves {
		if m.Vm == vm && (u == nil || m.Id > u.Id) {
			u = m
		}
	}
	if u == nil {
		return &statusError{
			client.ExitNotFound, fmt.Sprintf("no migration of %q is known: nodes keep only their latest ones; `clusterctl events` has older ones",
				clean(args[0])),
		}
	}
	if c.app.asJSON() {
		return c.app.printJSON(detail(u))
	}
	g := grid{}
	add := func(name, value string) {
		if value != "" {
			g.rows = append(g.rows, row(name, value))
		}
	}
	add("Machine", u.Vm)
	add("From, to", u.From+", "+u.To)
	add("Phase", u.Phase)
	add("Status", migrationStatus(u))
	add("Network", u.Network)
	add("Transfer", u.Carriage)
	if u.Bytes > 0 {
		add("Sent", fmt.Sprintf("%s in %d rounds, %s/s", formatSize(u.Bytes), u.Rounds, formatSize(u.Rate)))
	}
	if !u.Done {
		add("Left", formatSize(u.Remaining))
		add("Memory changes", formatSize(u.DirtyRate)+"/s")
		if u.PauseLimitMs > 0 {
			add("Allowed pause", millis(u.PauseLimitMs).String())
		}
	}
	add("Last action", u.Note)
	c.app.grid(g)
	return nil
}

type cmdMigrationCancel struct{ app *app }

func (c *cmdMigrationCancel) command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel VM", Short: "Cancel a migration; the VM stays on its node", Args: cobra.ExactArgs(1),
		Long: `Cancels a queued or running migration. The VM keeps running on its node. A migration cannot be
cancelled once the VM is being switched over to the other node.`,
		Example:           "  clusterctl migration cancel vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdMigrationCancel) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.MigrationCancel(ctx, connect.NewRequest(&apipb.MigrationCancelRequest{Vm: args[0]})); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"vm": args[0]})
	}
	c.app.printf("The migration of %s was cancelled; see `clusterctl migration show %s`.\n", clean(args[0]), shell.Quote(clean(args[0])))
	return nil
}
