package observe

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// explainPast shows why a VM was slow at the time of --at. The rest of `explain vm` is about the present.
func (c *cmdExplainVM) explainPast(ctx context.Context, cl *client.Client, name string) error {
	atMs, err := parseTimeFlag(c.app, "at", c.at)
	if err != nil {
		return err
	}
	res, err := cl.History.Slowness(ctx, connect.NewRequest(&apipb.SlownessRequest{Vm: name, AtMs: atMs}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]any{"slowness": kit.MessageJSON(res.Msg)})
	}
	printSlowness(c.app, res.Msg)
	return nil
}

// slownessTimeout limits the wait for a node whose system disk, with the history, does not respond.
const slownessTimeout = 2 * time.Second

// slownessNow returns nil unless the group is a VM that runs. A node that cannot answer must not hold up the rest of the explanation.
func slownessNow(ctx context.Context, a *kit.App, cl *client.Client, g *apipb.GroupInfo) *apipb.SlownessResponse {
	if g.GetType() != "vm" || g.GetState() != "online" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, slownessTimeout)
	defer cancel()
	res, err := cl.History.Slowness(ctx, connect.NewRequest(&apipb.SlownessRequest{Vm: g.Name}))
	if err != nil {
		_ = kit.PrintText(a.Err, "Warning: this node did not say whether the VM is slow ("+kit.Sanitize(err.Error())+"): ask another node.\n")
		return nil
	}
	return res.Msg
}

func printSlowness(a *kit.App, s *apipb.SlownessResponse) {
	a.Printf("Is it slow? Measured from %s to %s:\n", a.FormatMinute(s.SinceMs), a.FormatMinute(s.UntilMs))
	if len(s.Causes) == 0 {
		a.Printf("  %s.\n", kit.Sanitize(s.Summary))
	}
	for _, cause := range s.Causes {
		a.Printf("  %s.\n    What to do: %s\n", kit.Sanitize(cause.Text), kit.Sanitize(cause.Remedy))
	}
	if len(s.Checks) > 0 {
		g := kit.Grid{Head: table.Row{"Resource", "State", "Measured"}}
		for _, check := range s.Checks {
			g.Rows = append(g.Rows, kit.Row(check.Resource, check.State, check.Text))
		}
		a.Printf("\n")
		a.PrintGrid(g)
	}
	if len(s.Users) > 0 {
		g := kit.Grid{Head: table.Row{"Load on " + kit.Sanitize(s.Volume), "Node", "IOPS", "Data/s"}}
		for _, u := range s.Users {
			who := strings.TrimSpace(u.Kind + " " + u.Vm)
			g.Rows = append(g.Rows, kit.Row(who, u.Node, int64(u.OperationsPerSecond), kit.FormatSize(int64(u.BytesPerSecond))))
		}
		a.Printf("\n")
		a.PrintGrid(g)
	}
}
