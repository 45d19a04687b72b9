package servers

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

// UPSCommand returns `clusterctl ups`, which groups the commands for the UPS.
func UPSCommand(a *kit.App) *cobra.Command {
	return kit.Noun("ups", "Shut the cluster down before the battery of its UPS is empty",
		`Every node watches one UPS at a server of Network UPS Tools (NUT). In a power failure the cluster
shuts down in order, and it starts again when the power is back.`,
		"  clusterctl ups set ups@nas.corp.example --after 5m\n  clusterctl ups show",
		&cmdUPSShow{a}, &cmdUPSSet{app: a}, &cmdUPSRemove{a})
}

func printUPS(a *kit.App, res *connect.Response[apipb.UpsInfo], err error) error {
	if err != nil {
		return err
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	s := res.Msg.Settings
	if s == nil {
		a.Printf("The cluster watches no UPS. Add one with `clusterctl ups set NAME@HOST`.\n")
		return nil
	}
	span := func(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
	when := "when the battery runs short"
	if s.AfterMs > 0 {
		when += ", or after " + span(s.AfterMs) + " on battery"
	}
	vms := "are saved"
	if s.Stop {
		vms = "are shut down"
	}
	servers := "stay on"
	if s.SwitchOff {
		servers = "switch off"
	}
	kit.PrintPairs(a.Out, kit.Row("UPS", s.Address), kit.Row("Shutdown", when), kit.Row("VMs", vms), kit.Row("Servers", servers),
		kit.Row("Start", "after "+span(s.ResumeAfterMs)+" on mains power"))
	g := kit.Grid{Head: table.Row{"Node", "State", "Charge", "Runtime", "Model"}}
	for _, r := range res.Msg.Readings {
		var charge, runtime string
		if r.ChargePercent != nil {
			charge = fmt.Sprintf("%d %%", *r.ChargePercent)
		}
		if r.RuntimeMs != nil {
			runtime = span(*r.RuntimeMs)
		}
		g.Rows = append(g.Rows, kit.Row(r.Node, cmp.Or(r.State, r.Fault), charge, runtime, r.Model))
	}
	a.Printf("\n")
	a.PrintGrid(g)
	return nil
}

type cmdUPSShow struct{ app *kit.App }

func (c *cmdUPSShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the UPS and its state", Args: cobra.NoArgs,
		Long:    "Shows the settings of the UPS, and what each node has last read from it.",
		Example: "  clusterctl ups show",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Servers.UpsShow(ctx, connect.NewRequest(&apipb.UpsShowRequest{}))
			return printUPS(c.app, res, err)
		}),
	}
}

type cmdUPSSet struct {
	app                *kit.App
	cmd                *cobra.Command
	after, resumeAfter time.Duration
	stop, switchOff    bool
}

func (c *cmdUPSSet) Command() *cobra.Command {
	c.cmd = &cobra.Command{
		Use: "set [NAME@HOST]", Short: "Add the UPS, or change its settings", Args: cobra.MaximumNArgs(1),
		Long: `Has the cluster watch the UPS NAME at the NUT server HOST or HOST:PORT. Each node that is up reads
it first. Settings that are not given stay as they are.`,
		Example:           "  clusterctl ups set ups@nas.corp.example --after 5m\n  clusterctl ups set --switch-off",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	f := c.cmd.Flags()
	f.DurationVar(&c.after, "after", 0, "also shut down after this `time` on battery; 0: only when the battery runs short")
	f.DurationVar(&c.resumeAfter, "resume-after", 0, "start again after this `time` on mains power; 0: two minutes")
	f.BoolVar(&c.stop, "stop", false, "shut the VMs down instead of saving them")
	f.BoolVar(&c.switchOff, "switch-off", false, "switch the servers off after the shutdown")
	return c.cmd
}

func (c *cmdUPSSet) run(ctx context.Context, cl *client.Client, args []string) error {
	old, err := cl.Servers.UpsShow(ctx, connect.NewRequest(&apipb.UpsShowRequest{}))
	if err != nil {
		return err
	}
	s := cmp.Or(old.Msg.Settings, &apipb.UpsSettings{})
	if len(args) > 0 {
		s.Address = args[0]
	} else if s.Address == "" {
		return kit.UsageError("the cluster watches no UPS yet: name one as NAME@HOST")
	}
	given := c.cmd.Flags().Changed
	if given("after") {
		s.AfterMs = c.after.Milliseconds()
	}
	if given("resume-after") {
		s.ResumeAfterMs = c.resumeAfter.Milliseconds()
	}
	if given("stop") {
		s.Stop = c.stop
	}
	if given("switch-off") {
		s.SwitchOff = c.switchOff
	}
	res, err := cl.Servers.UpsSet(ctx, connect.NewRequest(s))
	return printUPS(c.app, res, err)
}

type cmdUPSRemove struct{ app *kit.App }

func (c *cmdUPSRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove", Short: "Stop watching the UPS", Args: cobra.NoArgs,
		Long:    "The cluster no longer shuts down in a power failure. A shutdown that has begun continues.",
		Example: "  clusterctl ups remove",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdUPSRemove) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Servers.UpsRemove(ctx, connect.NewRequest(&apipb.UpsRemoveRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The cluster no longer watches the UPS.\n")
	return nil
}
