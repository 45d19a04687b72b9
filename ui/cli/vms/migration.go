package vms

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
	"quorate/ui/cli/kit"
)

// MigrationCommand returns `clusterctl migration`, which groups the commands for live migrations.
func MigrationCommand(a *kit.App) *cobra.Command {
	return kit.Noun("migration", "List and cancel migrations, and set their limits",
		`live-migrate starts migrations. The number of simultaneous migrations from and to a node is
limited; the others are queued, higher priority first. The settings here apply to all
migrations. live-migrate has the same flags for a single one.`,
		"  clusterctl migration list\n  clusterctl migration cancel vWS08-SQL01\n  clusterctl migration set --out 4 --bandwidth 500MiB",
		&cmdMigrationList{a}, &cmdMigrationShow{a}, &cmdMigrationCancel{a}, &cmdMigrationSet{app: a})
}

type cmdMigrationList struct{ app *kit.App }

func (c *cmdMigrationList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List running, queued and recent migrations", Args: cobra.NoArgs,
		Long:    "Lists running migrations with their progress, queued ones with the reason, and the latest\nones that have ended.",
		Example: "  clusterctl migration list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdMigrationList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.MigrationList(ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Moves, kit.DetailJSON))
	}
	g := kit.Grid{Head: table.Row{"ID", "Name", "From", "To", "Phase", "Sent", "Left", "Rate", "Status"}}
	for _, u := range res.Msg.Moves {
		g.Rows = append(g.Rows,
			kit.Row(u.Id, u.Vm, u.From, u.To, u.Phase, kit.FormatSize(u.Bytes), kit.FormatSize(u.Remaining), kit.FormatSize(u.Rate)+"/s",
				migrationStatus(u)))
	}
	c.app.PrintGrid(g)
	return nil
}

// migrationStatus summarizes the state of a migration.
func migrationStatus(u *apipb.MigrationUpdate) string {
	switch {
	case u.Done && u.Result == kit.MigrationCompleted:
		return fmt.Sprintf("%s in %s, paused for %s", u.Result, kit.Millis(u.TotalMs), pause(u.PauseUs))
	case u.Done:
		return strings.TrimSuffix(u.Result+": "+u.Reason, ": ")
	case u.Waits != "":
		return "waits: " + u.Waits
	case u.Note != "":
		return u.Note
	case u.ExpectedMs > 0:
		return "about " + kit.Millis(u.ExpectedMs).Round(100*time.Millisecond).String() + " left"
	}
	return ""
}

type cmdMigrationShow struct{ app *kit.App }

func (c *cmdMigrationShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show VM", Short: "Show the latest migration of a VM", Args: cobra.ExactArgs(1),
		Long: `Shows the latest migration of a VM in detail: phase, network, transfer method, data sent and
remaining, transfer rates, and the pause.`,
		Example:           "  clusterctl migration show vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdMigrationShow) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.MigrationList(ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return err
	}
	var u *apipb.MigrationUpdate
	vm := names.Among(kit.Map(res.Msg.Moves, (*apipb.MigrationUpdate).GetVm), namespb.Kind_GROUP, args[0])
	for _, m := range res.Msg.Moves {
		if m.Vm == vm && (u == nil || m.Id > u.Id) {
			u = m
		}
	}
	if u == nil {
		return kit.NewStatusError(
			client.ExitNotFound, fmt.Sprintf("no migration of %q is known: nodes keep only their latest ones; `clusterctl events` has older ones",
				kit.Sanitize(args[0])),
		)
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.DetailJSON(u))
	}
	g := kit.Grid{}
	add := func(name, value string) {
		if value != "" {
			g.Rows = append(g.Rows, kit.Row(name, value))
		}
	}
	add("Machine", u.Vm)
	add("From, to", u.From+", "+u.To)
	add("Phase", u.Phase)
	add("Status", migrationStatus(u))
	add("Network", u.Network)
	add("Transfer", u.Carriage)
	if u.Bytes > 0 {
		add("Sent", fmt.Sprintf("%s in %d rounds, %s/s", kit.FormatSize(u.Bytes), u.Rounds, kit.FormatSize(u.Rate)))
	}
	if !u.Done {
		add("Left", kit.FormatSize(u.Remaining))
		add("Memory changes", kit.FormatSize(u.DirtyRate)+"/s")
		if u.PauseLimitMs > 0 {
			add("Allowed pause", kit.Millis(u.PauseLimitMs).String())
		}
	}
	add("Last action", u.Note)
	c.app.PrintGrid(g)
	return nil
}

type cmdMigrationCancel struct{ app *kit.App }

func (c *cmdMigrationCancel) Command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel VM", Short: "Cancel a migration; the VM stays on its node", Args: cobra.ExactArgs(1),
		Long: `Cancels a queued or running migration. The VM keeps running on its node. A migration cannot be
cancelled once the VM is being switched over to the other node.`,
		Example:           "  clusterctl migration cancel vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdMigrationCancel) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.MigrationCancel(ctx, connect.NewRequest(&apipb.MigrationCancelRequest{Vm: args[0]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"vm": args[0]})
	}
	c.app.Printf("The migration of %s was cancelled; see `clusterctl migration show %s`.\n",
		kit.Sanitize(args[0]), shell.Quote(kit.Sanitize(args[0])))
	return nil
}
