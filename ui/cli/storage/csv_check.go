package storage

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdCsvCheck struct {
	app *kit.App
	req apipb.CsvCheckRequest
}

func (c *cmdCsvCheck) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check VOLUME", Short: "Check a shared volume's metadata, and repair it", Args: cobra.ExactArgs(1),
		Long: `Checks all metadata of a shared volume while it is in use: the checksum of every block, and the
consistency of the structures. File contents have no checksums and are not checked. Operations
that need the coordinator wait during the check; VMs can still read and write their disks.

With --repair, rewrites damaged copies and corrects counters. Files that cannot be repaired are
listed: restore them from a backup. The exit status is 0 if there are no errors or all were
repaired, and 1 otherwise.`,
		Example:           "  clusterctl csv check Volume1\n  clusterctl csv check Volume1 --repair",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Repair, "repair", false, "repair errors where possible")
	return cmd
}

func (c *cmdCsvCheck) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume = args[0]
	res, err := cl.Cluster.CsvCheck(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	left := 0
	for _, f := range res.Msg.Findings {
		if !f.Mended {
			left++
		}
	}
	if c.app.WantsJSON() {
		if err := c.app.PrintJSON(kit.MergedJSON{map[string]string{"volume": args[0]}, kit.MessageJSON(res.Msg)}); err != nil {
			return err
		}
	} else {
		c.print(args[0], res.Msg, left)
	}
	if left > 0 {
		return kit.NewStatusError(client.ExitFailed, fmt.Sprintf("%d errors remain on %s", left, args[0]))
	}
	return nil
}

func (c *cmdCsvCheck) print(volume string, r *apipb.CsvCheckResponse, left int) {
	for _, f := range r.Findings {
		if f.Mended {
			c.app.Printf("repaired: %s\n", f.What)
		} else {
			c.app.Printf("error: %s\n", f.What)
		}
	}
	verdict := "no errors found"
	if len(r.Findings) > 0 {
		verdict = fmt.Sprintf("%d errors found, %d repaired", len(r.Findings), len(r.Findings)-left)
	}
	c.app.Printf("%s: %d files, %d directories and %d extents checked on %s, %s.\n",
		volume, r.Files, r.Directories, r.Extents, r.Node, verdict)
}
