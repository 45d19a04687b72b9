package storage

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

type cmdCsvDrain struct {
	app       *kit.App
	req       apipb.CsvDrainRequest
	bandwidth kit.SizeValue
}

func (c *cmdCsvDrain) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain VOLUME --to VOLUME", Short: "Move everything on a volume to another one", Args: cobra.ExactArgs(1),
		Long: `Moves the VMs, disks, templates, images, trash entries and replicas of a volume to another one, while
the VMs keep running. It checks the free space first, and removes each original only when its copy
is complete. If anything cannot move, the command moves the rest, says why, and fails.

The drain is a task. Interrupting this command does not stop it; use clusterctl task cancel. After
a cancellation or a crash, run the command again.`,
		Example:           "  clusterctl csv drain Volume1 --to Volume2 --check\n  clusterctl csv drain Volume1 --to Volume2 --bandwidth 200MiB",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		PreRunE: func(*cobra.Command, []string) error {
			if c.req.To == "" {
				return kit.UsageError("name the target volume with --to")
			}
			return nil
		},
		RunE: c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.To, "to", "", "target `volume`")
	f.Var(kit.RateValue{SizeValue: &c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	f.BoolVar(&c.req.Check, "check", false, "only list what would move and what cannot")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.VolumeNames))
	kit.CompleteFlag(cmd, "bandwidth", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdCsvDrain) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume, c.req.Bandwidth = args[0], uint64(c.bandwidth)
	stream, err := cl.Removals.CsvDrain(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	last, err := FollowDrain(c.app, stream)
	switch {
	case err != nil || c.app.WantsJSON():
		return err
	case c.req.Check:
		c.app.Printf("%s would move to %s. Nothing was changed.\n", kit.FormatSize(last.Total), kit.Sanitize(last.To))
	default:
		c.app.Printf("Everything has left %s. To remove it: clusterctl csv remove %s\n",
			kit.Sanitize(last.From), kit.Sanitize(shell.Quote(last.From)))
	}
	return nil
}

// FollowDrain shows the progress of a drain, and then its items. It returns the last update.
func FollowDrain(a *kit.App, stream *connect.ServerStreamForClient[apipb.VolumeDrainUpdate]) (*apipb.VolumeDrainUpdate, error) {
	defer func() { _ = stream.Close() }()
	line := a.NewProgressLine(a.Out)
	defer line.Clear()
	var last *apipb.VolumeDrainUpdate
	current := ""
	for stream.Receive() {
		last = stream.Msg()
		if a.WantsJSON() {
			if err := a.PrintJSONLine(kit.MessageJSON(last)); err != nil {
				return nil, err
			}
			continue
		}
		if last.Done {
			line.Clear()
			printDrainItems(a, last.Items)
			continue
		}
		for _, it := range last.Items {
			switch it.State {
			case "moving":
				current = it.Kind + " " + it.Name
			case "stays":
				line.Clear()
				a.Printf("%s %s stays: %s\n", kit.Sanitize(it.Kind), kit.Sanitize(it.Name), kit.Sanitize(it.Reason))
			}
		}
		if current != "" {
			line.Update(current, fmt.Sprintf("task %d  %s of %s  %s", last.Task, kit.FormatSize(last.Copied), kit.FormatSize(last.Total), current))
		}
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return last, kit.CheckStreamComplete(last.GetDone())
}

func printDrainItems(a *kit.App, items []*apipb.VolumeDrainItem) {
	if len(items) == 0 {
		return
	}
	g := kit.Grid{Head: table.Row{"Kind", "Name", "Size", "State"}}
	for _, it := range items {
		g.Rows = append(g.Rows, kit.Row(it.Kind, it.Name, kit.FormatSize(it.Bytes), it.State))
	}
	a.PrintGrid(g)
	for _, it := range items {
		if it.Reason != "" {
			a.Printf("%s: %s\n", kit.Sanitize(it.Name), kit.Sanitize(it.Reason))
		}
	}
}
