package cli

import (
	"context"
	"fmt"
	"path"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounMedia{a} }) }

// nounMedia groups the commands for installation media and images.
type nounMedia struct{ app *app }

func (n nounMedia) command() *cobra.Command {
	return noun("media", "Manage installation media and disk images",
		`Media are ISO images to install VMs from, and disk images to create VMs from. They are stored on a
shared volume, so that every node can access them. Use their names, without a path, in vm create
--iso, vm create --image and vm insert.`,
		`  clusterctl media add ~/Downloads/debian-12.iso
  clusterctl media list
  clusterctl vm create web1 --disk-size 20GiB --iso debian-12.iso`,
		&cmdMediaAdd{app: n.app}, &cmdMediaList{n.app}, &cmdMediaRemove{app: n.app}, &cmdMediaDiscard{app: n.app})
}

type cmdMediaList struct{ app *app }

func (c *cmdMediaList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List images, and the VMs that use them", Args: cobra.NoArgs,
		Long: `Lists the images with their type: iso, a disk image format, raw for anything else, or a
compression format if the file must be unpacked first. "Used by" lists the VMs whose settings
refer to the image.`,
		Example: "  clusterctl media list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdMediaList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.MediaList(ctx, connect.NewRequest(&apipb.MediaListRequest{}))
	if err != nil {
		return err
	}
	for _, note := range res.Msg.Notes {
		_ = printText(c.app.err, note+"\n")
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(res.Msg.Media, message))
	}
	g := grid{head: table.Row{"Name", "Kind", "Size", "Since", "Volume", "Used by"}}
	for _, m := range res.Msg.Media {
		where := m.Volume
		if where == "" {
			where = path.Dir(m.Path)
		}
		g.rows = append(g.rows,
			row(m.Name, m.Kind, formatSize(m.Size), time.UnixMilli(m.ModifiedMs).In(c.app.zone).Format("2006-01-02 15:04"), where, list(m.Machines)))
	}
	c.app.grid(g)
	return nil
}

type cmdMediaRemove struct {
	app *app
	req apipb.MediaRemoveRequest
}

func (c *cmdMediaRemove) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove an image", Args: cobra.ExactArgs(1),
		Long: `Deletes an image. The command is refused if a VM has the image in its drive or refers to it
elsewhere in its settings.`,
		Example:           "  clusterctl media remove debian-12.iso",
		ValidArgsFunction: firstArgOnly(c.app.mediaNames(cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "`volume` of the image, if several volumes have an image with this name")
	complete(cmd, "volume", c.app.names(volumeNames))
	return cmd
}

func (c *cmdMediaRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	res, err := cl.Cluster.MediaRemove(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"removed": res.Msg.Medium.GetPath()})
	}
	c.app.printf("%s was deleted.\n", clean(res.Msg.Medium.GetPath()))
	return nil
}

// mediaNames completes the name of an image. otherwise is the shell directive for what else to offer.
func (a *app) mediaNames(otherwise cobra.ShellCompDirective) cobra.CompletionFunc {
	return a.completeFromCluster(otherwise, otherwise, func(ctx context.Context, c *client.Client) (out []string, err error) {
		res, err := c.Cluster.MediaList(ctx, connect.NewRequest(&apipb.MediaListRequest{}))
		if err != nil {
			return nil, err
		}
		for _, m := range res.Msg.Media {
			out = append(out, fmt.Sprintf("%s\t%s, %s", m.Name, m.Kind, formatSize(m.Size)))
		}
		return out, nil
	})
}
