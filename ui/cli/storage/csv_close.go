package storage

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdCsvMaintenance struct {
	app *kit.App
	req apipb.CsvMaintenanceRequest
}

func (c *cmdCsvMaintenance) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "maintenance on|off VOLUME", Short: "Take a shared volume offline for SAN maintenance, and back online", Args: cobra.ExactArgs(2),
		Long: `on takes a shared volume offline on every node, so that you can work on the SAN: the volume is
unmounted, has no coordinator, and no node has a registration key on its LUN. Nodes that start
meanwhile leave it offline. ` + "`csv check`" + ` still works: it reads the LUN directly.

If VMs are running on the volume, the command lists them and changes nothing. With --stop it shuts
them down first; with --save it saves their memory; with both it saves those that can be saved and
stops the others. The VMs start again when you end the maintenance with off.`,
		Example:           "  clusterctl csv maintenance on Volume1 --stop\n  clusterctl csv maintenance off Volume1",
		ValidArgsFunction: completeSwitchAndVolume(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Stop, "stop", false, "shut down the VMs on the volume first")
	cmd.Flags().BoolVar(&c.req.Save, "save", false, "save the VMs on the volume first; they resume afterwards")
	return cmd
}

// completeSwitchAndVolume completes the arguments on|off VOLUME.
func completeSwitchAndVolume(a *kit.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		switch len(args) {
		case 0:
			return []string{"on", "off"}, cobra.ShellCompDirectiveNoFileComp
		case 1:
			return a.CompleteFromStatus(kit.VolumeNames)(cmd, args, word)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

func (c *cmdCsvMaintenance) run(ctx context.Context, cl *client.Client, args []string) error {
	switch strings.ToLower(args[0]) {
	case "on":
		c.req.On = true
	case "off":
		if c.req.Stop || c.req.Save {
			return kit.UsageError("--stop and --save apply only to on: off starts the VMs that were stopped or saved")
		}
	default:
		return kit.UsageError("write on or off before the volume, not %q", args[0])
	}
	c.req.Volume = args[1]
	res, err := cl.Cluster.CsvMaintenance(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	v := res.Msg.Volume
	switch {
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.DetailJSON(v))
	case !c.req.On:
		c.app.Printf("%s is online; its coordinator is %s.\n", v.Name, v.Coordinator)
	case len(v.Held) > 0:
		c.app.Printf("%s is offline on every node. %s until the maintenance ends: %s.\n", v.Name, c.heldText(), kit.CommaList(v.Held))
	default:
		c.app.Printf("%s is offline on every node.\n", v.Name)
	}
	return nil
}

// heldText describes whether the VMs on the volume were stopped or saved.
func (c *cmdCsvMaintenance) heldText() string {
	switch {
	case c.req.Save && c.req.Stop:
		return "Saved or stopped"
	case c.req.Save:
		return "Saved"
	}
	return "Stopped"
}

type cmdCsvRemove struct{ app *kit.App }

func (c *cmdCsvRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove VOLUME", Short: "Remove a shared volume from the cluster", Args: cobra.ExactArgs(1),
		Long: `Unmounts a shared volume on every node and removes it from the cluster. Its disk becomes available
and keeps all data: ` + "`csv add DISK --keep`" + ` adds the volume again, to this or another cluster. If
highly available VMs or the replicas of a peer are on the volume, or other VMs use its files, the
command lists them and changes nothing. Other VMs, templates and the trash leave the cluster with
the volume; ` + "`explain needs volume`" + ` shows them beforehand.`,
		Example:           "  clusterctl csv remove Volume1",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdCsvRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.CsvRemove(ctx, connect.NewRequest(&apipb.CsvRemoveRequest{Volume: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]any{"name": args[0], "disk": res.Msg.Disk, "contents": kit.Map(res.Msg.Contents, kit.MessageJSON)})
	}
	c.app.Printf("%s was removed from the cluster. Its data is still on %s.\n", args[0], res.Msg.Disk)
	if len(res.Msg.Contents) > 0 {
		c.app.Printf("These have left the cluster with it, and return if the volume is added again:\n")
		c.app.PrintGrid(kit.ObjectTable(res.Msg.Contents))
	}
	return nil
}
