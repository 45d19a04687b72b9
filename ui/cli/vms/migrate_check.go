package vms

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// checkMove prints what prevents a migration, and a forecast. It fails if something prevents
// the migration.
func checkMove(ctx context.Context, a *kit.App, cl *client.Client, name, to string) error {
	res, err := cl.Cluster.MigrationCheck(ctx, connect.NewRequest(&apipb.MigrationCheckRequest{Vm: name, To: to}))
	if err != nil {
		return err
	}
	r, bad := res.Msg, 0
	for _, f := range r.Findings {
		if f.Severity == "error" {
			bad++
		}
	}
	if a.WantsJSON() {
		if err := a.PrintJSON(kit.MessageJSON(r)); err != nil {
			return err
		}
	} else {
		g := kit.Grid{Head: table.Row{"Severity", "What", "Finding"}}
		for _, f := range r.Findings {
			g.Rows = append(g.Rows, kit.Row(f.Severity, f.What, f.Text))
		}
		if len(g.Rows) > 0 {
			a.PrintGrid(g)
		}
		if bad == 0 {
			a.Printf("%s\n", kit.Sanitize(forecast(r)))
		}
	}
	if bad > 0 {
		return kit.NewStatusError(client.ExitRefused,
			kit.Sanitize(fmt.Sprintf("%s cannot migrate to %s: %d requirements are not met", r.Vm, r.To, bad)))
	}
	return nil
}

// forecast describes the expected migration in one sentence.
func forecast(r *apipb.MigrationCheckResponse) string {
	if r.Rate <= 0 {
		return fmt.Sprintf("%s can migrate from %s to %s over %s, by %s. There is no forecast, since the speed of that network could not "+
			"be measured.",
			r.Vm, r.From, r.To, r.Network, r.Carriage)
	}
	text := fmt.Sprintf("%s can migrate from %s to %s over %s, which carried %s/s, by %s",
		r.Vm, r.From, r.To, r.Network, kit.FormatSize(r.Rate), r.Carriage)
	if r.ExpectedMs < 0 {
		return text + "; its memory changes faster than it can be copied, so the migration will need longer pauses or throttling (see " +
			"`clusterctl migration set --converge`)."
	}
	return text + fmt.Sprintf("; about %s for %s, paused for about %s.",
		kit.Millis(r.ExpectedMs).Round(10*time.Millisecond), kit.FormatSize(r.Bytes),
		kit.Millis(r.ExpectedPauseMs))
}
