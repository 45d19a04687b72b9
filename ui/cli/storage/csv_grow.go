package storage

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdCsvGrow struct {
	app *kit.App
	req apipb.CsvGrowRequest
}

func (c *cmdCsvGrow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "grow VOLUME", Short: "Extend a shared volume after its LUN was extended", Args: cobra.ExactArgs(1),
		Long: `Extends a shared volume to the size of its LUN. Extend the LUN on the SAN first. VMs keep running;
metadata operations pause briefly. If a node still sees the old size of the LUN, the command names
the node and changes nothing. A volume cannot be shrunk.`,
		Example:           "  clusterctl csv grow Volume1",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdCsvGrow) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume = args[0]
	res, err := cl.Cluster.CsvGrow(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{
			map[string]string{"name": args[0]}, kit.MessageJSON(res.Msg), map[string]any{"volume": kit.DetailJSON(res.Msg.Volume)},
		})
	}
	c.app.Printf("%s was extended by %s to %s.\n", args[0], kit.FormatSize(res.Msg.To-res.Msg.From), kit.FormatSize(res.Msg.To))
	if len(res.Msg.Unasked) > 0 {
		c.app.Printf("These nodes currently have no path to the LUN and will check its size when they reconnect: %s.\n",
			kit.CommaList(res.Msg.Unasked))
	}
	return nil
}
