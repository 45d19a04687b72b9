package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounCsv{a} }) }

// nounCsv groups the commands for cluster shared volumes.
type nounCsv struct{ app *app }

func (n nounCsv) command() *cobra.Command {
	return noun("csv", "Manage cluster shared volumes",
		`A cluster shared volume stores VMs. All nodes mount it at the same time, at /ClusterStorage/NAME.`,
		"  clusterctl csv enable\n  clusterctl csv add", &cmdCsvEnable{app: n.app}, &cmdCsvAdd{app: n.app}, &cmdCsvList{n.app},
		&cmdCsvShow{app: n.app}, &cmdCsvMove{app: n.app}, &cmdCsvCheck{app: n.app}, &cmdCsvGrow{app: n.app},
		&cmdCsvMaintenance{app: n.app}, &cmdCsvDrain{app: n.app}, &cmdCsvRemove{n.app}, &cmdCsvSet{app: n.app}, &cmdCsvUnmap{app: n.app})
}

type cmdCsvEnable struct {
	app *app
	off bool
}

func (c *cmdCsvEnable) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "enable", Short: "Enable shared volumes in this cluster", Args: cobra.NoArgs,
		Long: "Enables shared volumes in this cluster. You need this only once.", Example: "  clusterctl csv enable",
		RunE: c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.off, "off", false, "disable shared volumes; refused while any volume exists")
	return cmd
}

func (c *cmdCsvEnable) run(ctx context.Context, cl *client.Client, _ []string) error {
	if _, err := cl.Cluster.CsvEnable(ctx, connect.NewRequest(&apipb.CsvEnableRequest{Enabled: !c.off})); err != nil {
		return err
	}
	switch {
	case c.app.asJSON():
		return c.app.printJSON(map[string]bool{"enabled": !c.off})
	case c.off:
		c.app.printf("Shared volumes are disabled.\n")
	default:
		c.app.printf("Shared volumes are enabled: add one with `clusterctl csv add`.\n")
	}
	return nil
}

type cmdCsvAdd struct {
	app *app
	req apipb.CsvAddRequest
}

func (c *cmdCsvAdd) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add [DISK]", Short: "Create a shared volume on a disk", Args: cobra.MaximumNArgs(1),
		Long: `Formats a disk of the cluster as a shared volume and mounts it on every node. Without a
name it uses the largest available disk. A disk that contains data is refused unless you give
--force: then the data is lost.

With --keep the disk is not formatted. It must contain a shared volume, of this cluster or of
another one, which is added with all its files. If the volume is marked as another cluster's,
or another cluster may still use it, --force is needed as well.

With --path a directory of a file system that all nodes have mounted becomes the volume, with
its files. Every node checks that it is the same directory, that it sees what the other nodes
write, and that file locks work between nodes. Only NFSv4, GFS2, OCFS2 and CephFS are
supported. The volume appears at /ClusterStorage/NAME, and each node monitors it.`,
		Example: "  clusterctl csv add\n  clusterctl csv add \"Cluster Disk 2\" --name Volume1\n  clusterctl csv add \"Cluster Disk " +
			"2\" --keep\n  clusterctl csv add --path /mnt/shared --name Shared",
		ValidArgsFunction: firstArgOnly(c.app.names(diskNames)),
		RunE:              c.app.once(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.Name, "name", "", "`name` of the volume (default: the next free one of Volume1, Volume2, …)")
	f.BoolVar(&c.req.Force, "force", false,
		"take the disk even if it belongs to another cluster or contains data; without --keep the data is lost")
	f.StringVar(&c.req.Path, "path", "", "use this `directory`, mounted on all nodes from NFSv4, GFS2, OCFS2 or CephFS, instead of a disk")
	f.BoolVar(&c.req.Keep, "keep", false, "keep the shared volume that is on the disk")
	complete(cmd, "name", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdCsvAdd) run(ctx context.Context, cl *client.Client, args []string) error {
	if len(args) == 1 {
		c.req.Disk = args[0]
	}
	switch {
	case c.req.Path != "" && (len(args) == 1 || c.req.Keep || c.req.Force):
		return usage("--path adds a directory with its files: leave out the disk, --keep and --force")
	case len(args) == 0 && c.req.Keep:
		return usage("--keep needs the name of the disk: see `clusterctl disk list`")
	}
	res, err := cl.Cluster.CsvAdd(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(detail(res.Msg.Volume))
	}
	c.app.grid(volumeTable([]*apipb.VolumeInfo{res.Msg.Volume}))
	return nil
}

type cmdCsvList struct{ app *app }

func (c *cmdCsvList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the shared volumes and how each node accesses them", Args: cobra.NoArgs,
		Long:    "Lists the shared volumes with their coordinator and usage, and how each node accesses\nthem: direct, or why not.",
		Example: "  clusterctl csv list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdCsvList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.Volumes, detail))
	}
	c.app.grid(volumeTable(s.Volumes))
	g := grid{head: table.Row{"Volume", "Node", "Access"}}
	for _, v := range s.Volumes {
		for _, on := range v.On {
			g.rows = append(g.rows, row(v.Name, on.Node, withReason(on.State, on.Reason, "direct")))
		}
	}
	if len(g.rows) > 0 {
		c.app.section("On the nodes", g)
	}
	return nil
}
