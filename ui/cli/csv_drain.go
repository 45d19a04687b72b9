package cli

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

type cmdCsvDrain struct {
	app       *app
	req       apipb.CsvDrainRequest
	bandwidth size
}

func (c *cmdCsvDrain) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain VOLUME --to VOLUME", Short: "Move everything on a volume to another one", Args: cobra.ExactArgs(1),
		Long: `Moves the VMs, disks, templates, images, trash entries and replicas of a volume to another one, while
the VMs keep running. It checks the free space first, and removes each original only when its copy
is complete. If anything cannot move, the command moves the rest, says why, and fails.

The drain is a task. Interrupting this command does not stop it; use clusterctl task cancel. After
a cancellation or a crash, run the command again.`,
		Example:           "  clusterctl csv drain Volume1 --to Volume2 --check\n  clusterctl csv drain Volume1 --to Volume2 --bandwidth 200MiB",
		ValidArgsFunction: firstArgOnly(c.app.names(volumeNames)),
		PreRunE: func(*cobra.Command, []string) error {
			if c.req.To == "" {
				return usage("name the target volume with --to")
			}
			return nil
		},
		RunE: c.app.long(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.To, "to", "", "target `volume`")
	f.Var(rate{&c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	f.BoolVar(&c.req.Check, "check", false, "only list what would move and what cannot")
	complete(cmd, "to", c.app.names(volumeNames))
	complete(cmd, "bandwidth", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdCsvDrain) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume, c.req.Bandwidth = args[0], uint64(c.bandwidth)
	stream, err := cl.Removals.CsvDrain(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	last, err := c.app.followDrain(stream)
	switch {
	case err != nil || c.app.asJSON():
		return err
	case c.req.Check:
		c.app.printf("%s would move to %s. Nothing was changed.\n", formatSize(last.Total), clean(last.To))
	default:
		c.app.printf("Everything has left %s. To remove it: clusterctl csv remove %s\n", clean(last.From), clean(shell.Quote(last.From)))
	}
	return nil
}

// followDrain shows the progress of a drain, and then its items. It returns the last update.
func (a *app) followDrain(stream *connect.ServerStreamForClient[apipb.VolumeDrainUpdate]) (*apipb.VolumeDrainUpdate, error) {
	defer func() { _ = stream.Close() }()
	line := a.live(a.out)
	defer line.clear()
	var last *apipb.VolumeDrainUpdate
	current := ""
	for stream.Receive() {
		last = stream.Msg()
		if a.asJSON() {
			if err := a.lineJSON(message(last)); err != nil {
				return nil, err
			}
			continue
		}
		if last.Done {
			line.clear()
			a.printDrainItems(last.Items)
			continue
		}
		for _, it := range last.Items {
			switch it.State {
			case "moving":
				current = it.Kind + " " + it.Name
			case "stays":
				line.clear()
				a.printf("%s %s stays: %s\n", clean(it.Kind), clean(it.Name), clean(it.Reason))
			}
		}
		if current != "" {
			line.update(current, fmt.Sprintf("task %d  %s of %s  %s", last.Task, formatSize(last.Copied), formatSize(last.Total), current))
		}
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return last, checkComplete(last.GetDone())
}

func (a *app) printDrainItems(items []*apipb.VolumeDrainItem) {
	if len(items) == 0 {
		return
	}
	g := grid{head: table.Row{"Kind", "Name", "Size", "State"}}
	for _, it := range items {
		g.rows = append(g.rows, row(it.Kind, it.Name, formatSize(it.Bytes), it.State))
	}
	a.grid(g)
	for _, it := range items {
		if it.Reason != "" {
			a.printf("%s: %s\n", clean(it.Name), clean(it.Reason))
		}
	}
}

// movePeer gives a peer another volume.
func (a *app) movePeer(ctx context.Context, cl *client.Client, r *apipb.PeerMoveRequest) error {
	stream, err := cl.Removals.PeerMove(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	last, err := a.followDrain(stream)
	if err == nil && !a.asJSON() {
		a.printf("The replicas from %s are now on %s.\n", clean(r.Name), clean(last.To))
	}
	return err
}
