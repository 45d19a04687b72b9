package servers

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// nounBootDisk groups the commands for the boot disks of a server that was installed from the ISO.
type nounBootDisk struct{ app *kit.App }

func (n nounBootDisk) Command() *cobra.Command {
	return kit.Noun("boot-disk", "Show, replace, add and drop boot disks",
		`A server that was installed from the ISO has one boot disk, or two that mirror each other. They can be
changed while its VMs run.`,
		"  clusterctl server boot-disk list s2\n  clusterctl server boot-disk add s2 /dev/sdb --serial S4EVNX0N",
		&cmdBootDiskList{n.app}, &cmdBootDiskAdd{app: n.app}, &cmdBootDiskDrop{n.app})
}

type cmdBootDiskList struct{ app *kit.App }

func (c *cmdBootDiskList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list [NODE]", Short: "List the boot disks of a server, and its other disks", Args: cobra.MaximumNArgs(1),
		Long:              "Lists the boot disks with the progress of a rebuild, and says which other disks could become one.",
		Example:           "  clusterctl server boot-disk list s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Servers.BootDiskList(ctx, connect.NewRequest(&apipb.BootDiskListRequest{Node: strings.Join(args, "")}))
			return printBootDisks(c.app, res, err)
		}),
	}
}

type cmdBootDiskAdd struct {
	app *kit.App
	req apipb.BootDiskAddRequest
}

func (c *cmdBootDiskAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NODE DISK", Short: "Erase a disk, and make it a boot disk", Args: cobra.ExactArgs(2),
		Long: `Erases a disk, which replaces the boot disk that has failed or is missing, or becomes the second one.
--serial must be its serial number, because a name such as /dev/sdb can pass to another disk. A disk
that belongs to a cluster is always refused. The mirror is then rebuilt in the background. Only root
on a node, or an owner, can do this.`,
		Example:           "  clusterctl server boot-disk add s2 /dev/sdb --serial S4EVNX0N",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Node, c.req.Path = args[0], args[1]
			res, err := cl.Servers.BootDiskAdd(ctx, connect.NewRequest(&c.req))
			return printBootDisks(c.app, res, err)
		}),
	}
	cmd.Flags().StringVar(&c.req.Serial, "serial", "", "serial `number` of the disk, as boot-disk list shows it")
	cmd.Flags().BoolVar(&c.req.Erase, "erase", false, "also if the disk has data, or is a LUN of a SAN")
	kit.CompleteFlag(cmd, "serial", cobra.NoFileCompletions)
	return cmd
}

type cmdBootDiskDrop struct{ app *kit.App }

func (c *cmdBootDiskDrop) Command() *cobra.Command {
	return &cobra.Command{
		Use: "drop NODE [DISK]", Short: "Continue with one boot disk", Args: cobra.RangeArgs(1, 2),
		Long: `Takes a disk out of the mirror, and erases it. Without DISK it is the one that has failed or is
missing. The only complete disk is refused. Only root on a node, or an owner, can do this.`,
		Example:           "  clusterctl server boot-disk drop s2 /dev/sdb",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			request := &apipb.BootDiskDropRequest{Node: args[0], Path: strings.Join(args[1:], "")}
			res, err := cl.Servers.BootDiskDrop(ctx, connect.NewRequest(request))
			return printBootDisks(c.app, res, err)
		}),
	}
}

func bootDiskGrid(disks []*apipb.BootDisk) kit.Grid {
	g := kit.Grid{Head: kit.Row("Boot disk", "State", "Model", "Serial number")}
	for _, d := range disks {
		state := d.State
		if state == "rebuilding" {
			state = fmt.Sprintf("rebuilding, %d%%", d.Percent)
		}
		g.Rows = append(g.Rows, kit.Row(d.Path, state, d.Model, d.Serial))
	}
	return g
}

func printBootDisks(a *kit.App, res *connect.Response[apipb.BootDisks], err error) error {
	if err != nil {
		return err
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	a.PrintGrid(bootDiskGrid(res.Msg.Disks))
	others := kit.Grid{Head: kit.Row("Other disk", "Model", "Serial number", "Size", "SAN", "Contents", "Usable")}
	for _, d := range res.Msg.Others {
		contents := cmp.Or(strings.Join(d.Contents, ", "), "empty")
		usable := kit.YesNo(d.Refusal == "") + kit.ReasonSuffix(d.Refusal)
		others.Rows = append(others.Rows, kit.Row(d.Path, d.Model, d.Serial, kit.FormatSize(d.Size), kit.YesNo(d.San), contents, usable))
	}
	if len(others.Rows) > 0 {
		a.Printf("\n")
		a.PrintGrid(others)
	}
	return nil
}
