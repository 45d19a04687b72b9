package storage

import (
	"context"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// cmdSanPaths lists the paths of all nodes to the cluster's disks.
type cmdSanPaths struct{ app *kit.App }

func (c *cmdSanPaths) Command() *cobra.Command {
	return &cobra.Command{
		Use: "paths", Short: "List every node's paths to the disks that have several portals", Args: cobra.NoArgs,
		Long: `Lists the iSCSI portals over which each node reaches the witness, the volumes and the LUNs of
groups, as the nodes reported them in the last seconds. A path is active (it is used), ready (it
can take over), connecting, lost (it has worked before) or unreached (it has never worked for that
node). Access is the state that a SAN with ALUA gives the portal.

Disks with one portal, and devices of the kernel, are not listed.`,
		Example: `  clusterctl san paths
  clusterctl san paths -o json | jq '.[] | select(.state == "lost")'`,
		RunE: c.app.SingleRequest(c.run),
	}
}

func (c *cmdSanPaths) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.SanPaths, kit.MessageJSON))
	}
	if len(s.SanPaths) == 0 {
		c.app.Printf("No disk in use has several portals. If the SAN has more, run on each node: clusterctl san login PORTAL\n")
		return nil
	}
	g := kit.Grid{Head: table.Row{"Node", "Disk", "Portal", "State", "Access", "Latency"}}
	for _, p := range s.SanPaths {
		latency := ""
		if p.LatencyUs > 0 {
			latency = fmt.Sprintf("%.2f ms", float64(p.LatencyUs)/1000)
		}
		g.Rows = append(g.Rows, kit.Row(p.Node, p.Disk, p.Portal, kit.StateWithReason(p.State, p.Reason, "active"), p.Access, latency))
	}
	c.app.PrintGrid(g)
	return nil
}
