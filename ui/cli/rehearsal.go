package cli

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
)

func init() { commands = append(commands, func(a *app) maker { return nounRehearsal{a} }) }

// nounRehearsal groups the commands for rehearsals of imports.
type nounRehearsal struct{ app *app }

func (n nounRehearsal) command() *cobra.Command {
	return noun("rehearsal", "Show and end rehearsals of imports",
		`A rehearsal boots the VMs of another hypervisor from their files, which it neither copies nor
changes. Begin one with vm import --rehearse. Its report is kept for 30 days.`,
		"  clusterctl vm import shop.ova --rehearse --keep 30m\n  clusterctl rehearsal show 17 --html report.html",
		&cmdRehearsalList{n.app}, &cmdRehearsalShow{app: n.app}, &cmdRehearsalVnc{cmdVMVnc{app: n.app}}, &cmdRehearsalEnd{n.app},
		&cmdRehearsalRemove{n.app})
}

func (a *app) rehearsalNumbers() cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return firstArgOnly(a.completeFromCluster(only, only|cobra.ShellCompDirectiveError,
		func(ctx context.Context, cl *client.Client) ([]string, error) {
			res, err := cl.Rehearsal.RehearsalList(ctx, connect.NewRequest(&apipb.RehearsalListRequest{}))
			if err != nil {
				return nil, err
			}
			return each(res.Msg.Rehearsals, func(r *apipb.Rehearsal) string { return strconv.FormatUint(r.Id, 10) }), nil
		}))
}

// rehearsalRequest parses the number of a rehearsal, which is that of its task.
func rehearsalRequest(text string) (*connect.Request[apipb.RehearsalRequest], error) {
	task, err := taskRequest(text)
	if err != nil {
		return nil, usage("%q is not the number of a rehearsal: see `clusterctl rehearsal list`", text)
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
		return nil, &statusError{client.ExitRefused, clean(rehearsal.Reason)}
	}
	if len(args) == 0 && len(rehearsal.Vms) == 1 {
		return rehearsal.Vms[0], nil
	} else if len(args) == 0 {
		return nil, usage("rehearsal %d has %d VMs: add the name or number of one", rehearsal.Id, len(rehearsal.Vms))
	}
	name := strings.TrimSpace(args[0])
	if number, err := strconv.Atoi(name); err == nil && number >= 1 && number <= len(rehearsal.Vms) {
		return rehearsal.Vms[number-1], nil
	}
	found := slices.DeleteFunc(slices.Clone(rehearsal.Vms), func(v *apipb.RehearsedVm) bool { return !strings.EqualFold(v.Name, name) })
	if len(found) != 1 {
		return nil, usage("rehearsal %d has %d VMs named %q: use a number from `clusterctl rehearsal show %[1]d`", rehearsal.Id, len(found), name)
	}
	return found[0], nil
}

type cmdRehearsalList struct{ app *app }

func (c *cmdRehearsalList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List rehearsals", Args: cobra.NoArgs,
		Long:              "Lists the rehearsals of all nodes, the newest first.",
		Example:           "  clusterctl rehearsal list",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdRehearsalList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Rehearsal.RehearsalList(ctx, connect.NewRequest(&apipb.RehearsalListRequest{}))
	if err != nil {
		return err
	}
	if silent := res.Msg.SilentNodes; len(silent) > 0 {
		fmt.Fprintf(c.app.err, "The list may be incomplete: no response from %s.\n", clean(list(silent)))
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(res.Msg.Rehearsals, message))
	}
	g := grid{head: table.Row{"Rehearsal", "Begun", "By", "Node", "VMs", "Failed", "State"}}
	for _, r := range res.Msg.Rehearsals {
		total, failed := fmt.Sprint(r.Total), fmt.Sprint(r.Failed)
		if r.Unavailable {
			total, failed = "", ""
		}
		g.rows = append(g.rows, row(r.Id, c.app.minute(r.BegunMs), r.By, r.Node, total, failed, withReason(r.State, r.Reason, "")))
	}
	c.app.grid(g)
	return nil
}

type cmdRehearsalVnc struct{ vnc cmdVMVnc }

func (c *cmdRehearsalVnc) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vnc REHEARSAL [VM]", Short: "Connect to the screen of a rehearsed VM with a VNC viewer", Args: cobra.RangeArgs(1, 2),
		Long:              "Works like vm vnc, for a VM of a rehearsal that still runs. VM is its name or its number.",
		Example:           "  clusterctl rehearsal vnc 17 database --listen 127.0.0.1:5901",
		ValidArgsFunction: c.vnc.app.rehearsalNumbers(),
		RunE:              c.vnc.app.long(c.run),
	}
	c.vnc.addFlag(cmd)
	return cmd
}

func (c *cmdRehearsalVnc) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.vnc.serve(ctx, func() (none vncTarget, _ error) {
		rehearsal, err := readRehearsal(ctx, cl, args[0])
		if err != nil {
			return none, err
		}
		v, err := findRehearsedVM(rehearsal, args[1:])
		if err != nil {
			return none, err
		}
		if !v.Running && report.IsResult(v.State) {
			return none, &statusError{client.ExitRefused, clean(v.Name) + " is not running: rehearse it again with --keep"}
		}
		first := &apipb.Chunk{Rehearsal: &apipb.RehearsalRequest{Id: rehearsal.Id, Number: v.Number}}
		return vncTarget{v.Name, cl.Rehearsal.RehearsalVnc, first}, nil
	})
}

type cmdRehearsalEnd struct{ app *app }

func (c *cmdRehearsalEnd) command() *cobra.Command {
	return &cobra.Command{
		Use: "end REHEARSAL [VM]", Short: "End a rehearsal, or one of its VMs", Args: cobra.RangeArgs(1, 2),
		Long: `Switches the VMs of a rehearsal off, discards what they wrote, and skips those that still wait.
With the name or number of a VM, the others continue. The report stays.`,
		Example:           "  clusterctl rehearsal end 17\n  clusterctl rehearsal end 17 database",
		ValidArgsFunction: c.app.rehearsalNumbers(),
		RunE:              c.app.long(c.run),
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
		subject = "The rehearsal of " + clean(v.Name)
	}
	res, err := cl.Rehearsal.RehearsalEnd(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("%s has ended.\n", subject)
	return nil
}

type cmdRehearsalRemove struct{ app *app }

func (c *cmdRehearsalRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove REHEARSAL", Short: "Delete the report of a rehearsal", Args: cobra.ExactArgs(1),
		Long:              "Deletes the report of a rehearsal that has ended, with its screenshots.",
		Example:           "  clusterctl rehearsal remove 17",
		ValidArgsFunction: c.app.rehearsalNumbers(),
		RunE:              c.app.once(c.run),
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
	if c.app.asJSON() {
		return c.app.printJSON(map[string]uint64{"id": req.Msg.Id})
	}
	c.app.printf("The report of rehearsal %d was removed.\n", req.Msg.Id)
	return nil
}
