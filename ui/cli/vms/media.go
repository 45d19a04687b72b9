package vms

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
	"quorate/ui/cli/kit"
)

// MediaCommand returns `clusterctl media`, which groups the commands for installation media and images.
func MediaCommand(a *kit.App) *cobra.Command {
	return kit.Noun("media", "Manage installation media and disk images",
		`Media are ISO images to install VMs from, and disk images to create VMs from. They are stored on a
shared volume, so that every node can access them. Use their names, without a path, in vm create
--iso, vm create --image and vm insert.`,
		`  clusterctl media add ~/Downloads/debian-12.iso
  clusterctl media list
  clusterctl vm create web1 --disk-size 20GiB --iso debian-12.iso`,
		&cmdMediaAdd{app: a}, &cmdMediaList{a}, &cmdMediaRemove{app: a}, &cmdMediaDiscard{app: a})
}

type cmdMediaList struct{ app *kit.App }

func (c *cmdMediaList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List images, and the VMs that use them", Args: cobra.NoArgs,
		Long: `Lists the images with their type: iso, a disk image format, raw for anything else, or a
compression format if the file must be unpacked first. "Used by" lists the VMs whose settings
refer to the image.`,
		Example: "  clusterctl media list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdMediaList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.MediaList(ctx, connect.NewRequest(&apipb.MediaListRequest{}))
	if err != nil {
		return err
	}
	for _, note := range res.Msg.Notes {
		_ = kit.PrintText(c.app.Err, note+"\n")
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Media, kit.MessageJSON))
	}
	g := kit.Grid{Head: table.Row{"Name", "Kind", "Size", "Since", "Volume", "Used by"}}
	for _, m := range res.Msg.Media {
		where := m.Volume
		if where == "" {
			where = path.Dir(m.Path)
		}
		g.Rows = append(g.Rows,
			kit.Row(m.Name, m.Kind, kit.FormatSize(m.Size), time.UnixMilli(m.ModifiedMs).In(c.app.Zone).Format("2006-01-02 15:04"), where,
				kit.CommaList(m.Machines)))
	}
	c.app.PrintGrid(g)
	return nil
}

type cmdMediaRemove struct {
	app *kit.App
	req apipb.MediaRemoveRequest
}

func (c *cmdMediaRemove) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove an image", Args: cobra.ExactArgs(1),
		Long: `Deletes an image. The command is refused if a VM has the image in its drive or refers to it
elsewhere in its settings.`,
		Example:           "  clusterctl media remove debian-12.iso",
		ValidArgsFunction: kit.FirstArgOnly(completeMedia(c.app, cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "`volume` of the image, if several volumes have an image with this name")
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	return cmd
}

func (c *cmdMediaRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	res, err := cl.Cluster.MediaRemove(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"removed": res.Msg.Medium.GetPath()})
	}
	c.app.Printf("%s was deleted.\n", kit.Sanitize(res.Msg.Medium.GetPath()))
	return nil
}

// completeMedia completes the name of an image. otherwise is the shell directive for what else to offer.
func completeMedia(a *kit.App, otherwise cobra.ShellCompDirective) cobra.CompletionFunc {
	return a.CompleteFromCluster(otherwise, otherwise, func(ctx context.Context, c *client.Client) (out []string, err error) {
		res, err := c.Cluster.MediaList(ctx, connect.NewRequest(&apipb.MediaListRequest{}))
		if err != nil {
			return nil, err
		}
		for _, m := range res.Msg.Media {
			out = append(out, fmt.Sprintf("%s\t%s, %s", m.Name, m.Kind, kit.FormatSize(m.Size)))
		}
		return out, nil
	})
}
