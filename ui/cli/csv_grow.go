package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdCsvGrow struct {
	app *app
	req apipb.CsvGrowRequest
}

func (c *cmdCsvGrow) command() *cobra.Command {
	return &cobra.Command{
		Use: "grow VOLUME", Short: "Extend a shared volume after its LUN was extended", Args: cobra.ExactArgs(1),
		Long: `Extends a shared volume to the size of its LUN. Extend the LUN on the SAN first. VMs keep running;
metadata operations pause briefly. If a node still sees the old size of the LUN, the command names
the node and changes nothing. A volume cannot be shrunk.`,
		Example:           "  clusterctl csv grow Volume1",
		ValidArgsFunction: firstArgOnly(c.app.names(volumeNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdCsvGrow) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume = args[0]
	res, err := cl.Cluster.CsvGrow(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(joined{map[string]string{"name": args[0]}, message(res.Msg), map[string]any{"volume": detail(res.Msg.Volume)}})
	}
	c.app.printf("%s was extended by %s to %s.\n", args[0], formatSize(res.Msg.To-res.Msg.From), formatSize(res.Msg.To))
	if len(res.Msg.Unasked) > 0 {
		c.app.printf("These nodes currently have no path to the LUN and will check its size when they reconnect: %s.\n", list(res.Msg.Unasked))
	}
	return nil
}
