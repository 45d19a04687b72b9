package cli

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// explainPast shows why a VM was slow at the time of --at. The rest of `explain vm` is about the present.
func (c *cmdExplainVM) explainPast(ctx context.Context, cl *client.Client, name string) error {
	atMs, err := c.app.parseTimeFlag("at", c.at)
	if err != nil {
		return err
	}
	res, err := cl.History.Slowness(ctx, connect.NewRequest(&apipb.SlownessRequest{Vm: name, AtMs: atMs}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]any{"slowness": message(res.Msg)})
	}
	c.app.printSlowness(res.Msg)
	return nil
}

// slownessTimeout limits the wait for a node whose system disk, with the history, does not respond.
const slownessTimeout = 2 * time.Second

// slownessNow returns nil unless the group is a VM that runs. A node that cannot answer must not hold up the rest of the explanation.
func (a *app) slownessNow(ctx context.Context, cl *client.Client, g *apipb.GroupInfo) *apipb.SlownessResponse {
	if g.GetType() != "vm" || g.GetState() != "online" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, slownessTimeout)
	defer cancel()
	res, err := cl.History.Slowness(ctx, connect.NewRequest(&apipb.SlownessRequest{Vm: g.Name}))
	if err == nil {
		return res.Msg
	}
	if connect.CodeOf(err) != connect.CodeUnimplemented { // the node is of a version without the history
		_ = printText(a.err, "Warning: this node did not say whether the VM is slow ("+clean(err.Error())+"): ask another node.\n")
	}
	return nil
}

func (a *app) printSlowness(s *apipb.SlownessResponse) {
	a.printf("Is it slow? Measured from %s to %s:\n", a.minute(s.SinceMs), a.minute(s.UntilMs))
	if len(s.Causes) == 0 {
		a.printf("  %s.\n", clean(s.Summary))
	}
	for _, cause := range s.Causes {
		a.printf("  %s.\n    What to do: %s\n", clean(cause.Text), clean(cause.Remedy))
	}
	if len(s.Checks) > 0 {
		g := grid{head: table.Row{"Resource", "State", "Measured"}}
		for _, check := range s.Checks {
			g.rows = append(g.rows, row(check.Resource, check.State, check.Text))
		}
		a.printf("\n")
		a.grid(g)
	}
	if len(s.Users) > 0 {
		g := grid{head: table.Row{"Load on " + clean(s.Volume), "Node", "IOPS", "Data/s"}}
		for _, u := range s.Users {
			who := strings.TrimSpace(u.Kind + " " + u.Vm)
			g.rows = append(g.rows, row(who, u.Node, int64(u.OperationsPerSecond), formatSize(int64(u.BytesPerSecond))))
		}
		a.printf("\n")
		a.grid(g)
	}
}
