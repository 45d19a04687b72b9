package imports

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/report"
	"quorate/ui/cli/kit"
)

// RehearsalCommand returns `clusterctl rehearsal`, which groups the commands for rehearsals of imports.
func RehearsalCommand(a *kit.App) *cobra.Command {
	return kit.Noun("rehearsal", "Show and end rehearsals of imports",
		`A rehearsal boots the VMs of another hypervisor from their files, which it neither copies nor
changes. Begin one with vm import --rehearse. Its report is kept for 30 days.`,
		"  clusterctl vm import shop.ova --rehearse --keep 30m\n  clusterctl rehearsal show 17 --html report.html",
		&cmdRehearsalList{a}, &cmdRehearsalShow{app: a}, &cmdRehearsalVnc{app: a}, &cmdRehearsalEnd{a},
		&cmdRehearsalRemove{a})
}

func completeRehearsals(a *kit.App) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return kit.FirstArgOnly(a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError,
		func(ctx context.Context, cl *client.Client) ([]string, error) {
			res, err := cl.Rehearsal.RehearsalList(ctx, connect.NewRequest(&apipb.RehearsalListRequest{}))
			if err != nil {
				return nil, err
			}
			return kit.Map(res.Msg.Rehearsals, func(r *apipb.Rehearsal) string { return strconv.FormatUint(r.Id, 10) }), nil
		}))
}

// rehearsalRequest parses the number of a rehearsal, which is that of its task.
func rehearsalRequest(text string) (*connect.Request[apipb.RehearsalRequest], error) {
	task, err := kit.TaskRequest(text)
	if err != nil {
		return nil, kit.UsageError("%q is not the number of a rehearsal: see `clusterctl rehearsal list`", text)
	}
	return connect.NewRequest(&apipb.RehearsalRequest{Id: task.Msg.Id}), nil
}

func readRehearsal(ctx context.Context, cl *client.Client, number string) (*apipb.Rehearsal, error) {
	req, err := rehearsalRequest(number)
	if err != nil {
		return nil, err
	}
	res, err := cl.Rehearsal.RehearsalShow(ctx, req)
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// findRehearsedVM returns the VM with a number or a name. Without either, the rehearsal must have only one.
func findRehearsedVM(rehearsal *apipb.Rehearsal, args []string) (*apipb.RehearsedVm, error) {
	if rehearsal.Unavailable {
		return nil, kit.NewStatusError(client.ExitRefused, kit.Sanitize(rehearsal.Reason))
	}
	if len(args) == 0 && len(rehearsal.Vms) == 1 {
		return rehearsal.Vms[0], nil
	} else if len(args) == 0 {
		return nil, kit.UsageError("rehearsal %d has %d VMs: add the name or number of one", rehearsal.Id, len(rehearsal.Vms))
	}
	name := strings.TrimSpace(args[0])
	if number, err := strconv.Atoi(name); err == nil && number >= 1 && number <= len(rehearsal.Vms) {
		return rehearsal.Vms[number-1], nil
	}
	found := slices.DeleteFunc(slices.Clone(rehearsal.Vms), func(v *apipb.RehearsedVm) bool { return !strings.EqualFold(v.Name, name) })
	if len(found) != 1 {
		return nil, kit.UsageError("rehearsal %d has %d VMs named %q: use a number from `clusterctl rehearsal show %[1]d`",
			rehearsal.Id, len(found), name)
	}
	return found[0], nil
}

type cmdRehearsalList struct{ app *kit.App }

func (c *cmdRehearsalList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List rehearsals", Args: cobra.NoArgs,
		Long:              "Lists the rehearsals of all nodes, the newest first.",
		Example:           "  clusterctl rehearsal list",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdRehearsalList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Rehearsal.RehearsalList(ctx, connect.NewRequest(&apipb.RehearsalListRequest{}))
	if err != nil {
		return err
	}
	if silent := res.Msg.SilentNodes; len(silent) > 0 {
		fmt.Fprintf(c.app.Err, "The list may be incomplete: no response from %s.\n", kit.Sanitize(kit.CommaList(silent)))
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Rehearsals, kit.MessageJSON))
	}
	g := kit.Grid{Head: table.Row{"Rehearsal", "Begun", "By", "Node", "VMs", "Failed", "State"}}
	for _, r := range res.Msg.Rehearsals {
		total, failed := fmt.Sprint(r.Total), fmt.Sprint(r.Failed)
		if r.Unavailable {
			total, failed = "", ""
		}
		g.Rows = append(g.Rows,
			kit.Row(r.Id, c.app.FormatMinute(r.BegunMs), r.By, r.Node, total, failed, kit.StateWithReason(r.State, r.Reason, "")))
	}
	c.app.PrintGrid(g)
	return nil
}

type cmdRehearsalVnc struct {
	app   *kit.App
	proxy kit.VNCProxy
}

func (c *cmdRehearsalVnc) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vnc REHEARSAL [VM]", Short: "Connect to the screen of a rehearsed VM with a VNC viewer", Args: cobra.RangeArgs(1, 2),
		Long:              "Works like vm vnc, for a VM of a rehearsal that still runs. VM is its name or its number.",
		Example:           "  clusterctl rehearsal vnc 17 database --listen 127.0.0.1:5901",
		ValidArgsFunction: completeRehearsals(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
	c.proxy.AddFlag(cmd)
	return cmd
}

func (c *cmdRehearsalVnc) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.proxy.Serve(ctx, c.app, func() (none kit.VNCTarget, _ error) {
		rehearsal, err := readRehearsal(ctx, cl, args[0])
		if err != nil {
			return none, err
		}
		v, err := findRehearsedVM(rehearsal, args[1:])
		if err != nil {
			return none, err
		}
		if !v.Running && report.IsResult(v.State) {
			return none, kit.NewStatusError(client.ExitRefused, kit.Sanitize(v.Name)+" is not running: rehearse it again with --keep")
		}
		first := &apipb.Chunk{Rehearsal: &apipb.RehearsalRequest{Id: rehearsal.Id, Number: v.Number}}
		return kit.VNCTarget{Name: v.Name, Open: cl.Rehearsal.RehearsalVnc, First: first}, nil
	})
}

type cmdRehearsalEnd struct{ app *kit.App }

func (c *cmdRehearsalEnd) Command() *cobra.Command {
	return &cobra.Command{
		Use: "end REHEARSAL [VM]", Short: "End a rehearsal, or one of its VMs", Args: cobra.RangeArgs(1, 2),
		Long: `Switches the VMs of a rehearsal off, discards what they wrote, and skips those that still wait.
With the name or number of a VM, the others continue. The report stays.`,
		Example:           "  clusterctl rehearsal end 17\n  clusterctl rehearsal end 17 database",
		ValidArgsFunction: completeRehearsals(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
}

func (c *cmdRehearsalEnd) run(ctx context.Context, cl *client.Client, args []string) error {
	rehearsal, err := readRehearsal(ctx, cl, args[0])
	if err != nil {
		return err
	}
	req := &apipb.RehearsalRequest{Id: rehearsal.Id}
	subject := fmt.Sprint("Rehearsal ", rehearsal.Id)
	if len(args) > 1 {
		v, err := findRehearsedVM(rehearsal, args[1:])
		if err != nil {
			return err
		}
		req.Number = v.Number
		subject = "The rehearsal of " + kit.Sanitize(v.Name)
	}
	res, err := cl.Rehearsal.RehearsalEnd(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("%s has ended.\n", subject)
	return nil
}

type cmdRehearsalRemove struct{ app *kit.App }

func (c *cmdRehearsalRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove REHEARSAL", Short: "Delete the report of a rehearsal", Args: cobra.ExactArgs(1),
		Long:              "Deletes the report of a rehearsal that has ended, with its screenshots.",
		Example:           "  clusterctl rehearsal remove 17",
		ValidArgsFunction: completeRehearsals(c.app),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdRehearsalRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	req, err := rehearsalRequest(args[0])
	if err != nil {
		return err
	}
	if _, err := cl.Rehearsal.RehearsalRemove(ctx, req); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]uint64{"id": req.Msg.Id})
	}
	c.app.Printf("The report of rehearsal %d was removed.\n", req.Msg.Id)
	return nil
}
