package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// nounBootDisk groups the commands for the boot disks of a server that was installed from the ISO.
type nounBootDisk struct{ app *app }

func (n nounBootDisk) command() *cobra.Command {
	return noun("boot-disk", "Show, replace, add and drop boot disks",
		`A server that was installed from the ISO has one boot disk, or two that mirror each other. They can be
changed while its VMs run.`,
		"  clusterctl server boot-disk list s2\n  clusterctl server boot-disk add s2 /dev/sdb --serial S4EVNX0N",
		&cmdBootDiskList{n.app}, &cmdBootDiskAdd{app: n.app}, &cmdBootDiskDrop{n.app})
}

type cmdBootDiskList struct{ app *app }

func (c *cmdBootDiskList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list [NODE]", Short: "List the boot disks of a server, and its other disks", Args: cobra.MaximumNArgs(1),
		Long:              "Lists the boot disks with the progress of a rebuild, and says which other disks could become one.",
		Example:           "  clusterctl server boot-disk list s2",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			return c.app.printBootDisks(cl.Servers.BootDiskList(ctx, connect.NewRequest(&apipb.BootDiskListRequest{Node: strings.Join(args, "")})))
		}),
	}
}

type cmdBootDiskAdd struct {
	app *app
	req apipb.BootDiskAddRequest
}

func (c *cmdBootDiskAdd) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NODE DISK", Short: "Erase a disk, and make it a boot disk", Args: cobra.ExactArgs(2),
		Long: `Erases a disk, which replaces the boot disk that has failed or is missing, or becomes the second one.
--serial must be its serial number, because a name such as /dev/sdb can pass to another disk. A disk
that belongs to a cluster is always refused. The mirror is then rebuilt in the background. Only root
on a node, or an owner, can do this.`,
		Example:           "  clusterctl server boot-disk add s2 /dev/sdb --serial S4EVNX0N",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Node, c.req.Path = args[0], args[1]
			return c.app.printBootDisks(cl.Servers.BootDiskAdd(ctx, connect.NewRequest(&c.req)))
		}),
	}
	cmd.Flags().StringVar(&c.req.Serial, "serial", "", "serial `number` of the disk, as boot-disk list shows it")
	cmd.Flags().BoolVar(&c.req.Erase, "erase", false, "also if the disk has data, or is a LUN of a SAN")
	complete(cmd, "serial", cobra.NoFileCompletions)
	return cmd
}

type cmdBootDiskDrop struct{ app *app }

func (c *cmdBootDiskDrop) command() *cobra.Command {
	return &cobra.Command{
		Use: "drop NODE [DISK]", Short: "Continue with one boot disk", Args: cobra.RangeArgs(1, 2),
		Long: `Takes a disk out of the mirror, and erases it. Without DISK it is the one that has failed or is
missing. The only complete disk is refused. Only root on a node, or an owner, can do this.`,
		Example:           "  clusterctl server boot-disk drop s2 /dev/sdb",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			request := &apipb.BootDiskDropRequest{Node: args[0], Path: strings.Join(args[1:], "")}
			return c.app.printBootDisks(cl.Servers.BootDiskDrop(ctx, connect.NewRequest(request)))
		}),
	}
}

func bootDiskGrid(disks []*apipb.BootDisk) grid {
	g := grid{head: row("Boot disk", "State", "Model", "Serial number")}
	for _, d := range disks {
		state := d.State
		if state == "rebuilding" {
			state = fmt.Sprintf("rebuilding, %d%%", d.Percent)
		}
		g.rows = append(g.rows, row(d.Path, state, d.Model, d.Serial))
	}
	return g
}

func (a *app) printBootDisks(res *connect.Response[apipb.BootDisks], err error) error {
	if err != nil {
		return err
	}
	if a.asJSON() {
		return a.printJSON(message(res.Msg))
	}
	a.grid(bootDiskGrid(res.Msg.Disks))
	others := grid{head: row("Other disk", "Model", "Serial number", "Size", "SAN", "Contents", "Usable")}
	for _, d := range res.Msg.Others {
		contents := cmp.Or(strings.Join(d.Contents, ", "), "empty")
		usable := yesNo(d.Refusal == "") + colon(d.Refusal)
		others.rows = append(others.rows, row(d.Path, d.Model, d.Serial, formatSize(d.Size), yesNo(d.San), contents, usable))
	}
	if len(others.rows) > 0 {
		a.printf("\n")
		a.grid(others)
	}
	return nil
}
