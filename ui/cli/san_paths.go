package cli

import (
	"context"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/client"
)

// cmdSanPaths lists the paths of all nodes to the cluster's disks.
type cmdSanPaths struct{ app *app }

func (c *cmdSanPaths) command() *cobra.Command {
	return &cobra.Command{
		Use: "paths", Short: "List every node's paths to the disks that have several portals", Args: cobra.NoArgs,
		Long: `Lists the iSCSI portals over which each node reaches the witness, the volumes and the LUNs of
groups, as the nodes reported them in the last seconds. A path is active (it is used), ready (it
can take over), connecting, lost (it has worked before) or unreached (it has never worked for that
node). Access is the state that a SAN with ALUA gives the portal.

Disks with one portal, and devices of the kernel, are not listed.`,
		Example: `  clusterctl san paths
  clusterctl san paths -o json | jq '.[] | select(.state == "lost")'`,
		RunE: c.app.once(c.run),
	}
}

func (c *cmdSanPaths) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.SanPaths, message))
	}
	if len(s.SanPaths) == 0 {
		c.app.printf("No disk in use has several portals. If the SAN has more, run on each node: clusterctl san login PORTAL\n")
		return nil
	}
	g := grid{head: table.Row{"Node", "Disk", "Portal", "State", "Access", "Latency"}}
	for _, p := range s.SanPaths {
		latency := ""
		if p.LatencyUs > 0 {
			latency = fmt.Sprintf("%.2f ms", float64(p.LatencyUs)/1000)
		}
		g.rows = append(g.rows, row(p.Node, p.Disk, p.Portal, withReason(p.State, p.Reason, "active"), p.Access, latency))
	}
	c.app.grid(g)
	return nil
}
