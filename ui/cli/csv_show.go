package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdCsvShow struct {
	app              *app
	byNode, contents bool
}

func (c *cmdCsvShow) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show VOLUME", Short: "Show a shared volume and how each node accesses it", Args: cobra.RangeArgs(0, 1),
		Long: `Shows a shared volume, its coordinator, how each node accesses it, and how often and how
long operations waited while the coordinator changed.

With --by-node it shows for each node how it accesses the volume, and why: direct, redirected,
paused and so on. Without a name it shows all volumes.

With --contents it shows what fills the volume, and what its thin disks promise.`,
		Example:           "  clusterctl csv show Volume1\n  clusterctl csv show --by-node",
		ValidArgsFunction: firstArgOnly(c.app.names(volumeNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.byNode, "by-node", false, "show for each node how it accesses the volumes")
	cmd.Flags().BoolVar(&c.contents, "contents", false, "show what fills the volume")
	cmd.MarkFlagsMutuallyExclusive("by-node", "contents")
	return cmd
}

func (a *app) printContents(ctx context.Context, cl *client.Client, v *apipb.VolumeInfo) error {
	res, err := cl.Space.VolumeContents(ctx, connect.NewRequest(&apipb.VolumeContentsRequest{Volume: v.Name}))
	if err != nil {
		return err
	}
	if a.asJSON() {
		return a.printJSON(message(res.Msg))
	}
	g := grid{head: table.Row{"Name", "Kind", "Used", "Checkpoints", "Promised"}}
	for _, c := range res.Msg.Contents {
		g.rows = append(g.rows, row(c.Name, c.Kind, formatSize(c.Used), formatSize(c.Checkpoints), formatSize(c.Promised)))
	}
	a.grid(g)
	a.printf("\nThe disks of VMs promise %s, and %s has %s.\n", formatSize(res.Msg.Promised), clean(v.Name), formatSize(v.Size))
	if unread := res.Msg.UnreadVolumes; len(unread) > 0 {
		a.printf("The VMs on %s are not known now, so disks that they have here are not in that sum.\n", clean(strings.Join(unread, ", ")))
	}
	return nil
}

func (c *cmdCsvShow) run(ctx context.Context, cl *client.Client, args []string) error {
	if len(args) == 0 && !c.byNode {
		return usage("name a volume, or use --by-node to see all")
	}
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		return c.app.printByNode(byNode(s, s.Volumes))
	}
	name := meantVolume(s, args[0])
	for _, v := range s.Volumes {
		if v.Name != name {
			continue
		}
		if c.contents {
			return c.app.printContents(ctx, cl, v)
		}
		if c.byNode {
			return c.app.printByNode(byNode(s, []*apipb.VolumeInfo{v}))
		}
		if c.app.asJSON() {
			return c.app.printJSON(detail(v))
		}
		coordinator := v.Coordinator
		if v.MovingTo != "" {
			coordinator += ", moving to " + v.MovingTo
		}
		lies := row("Disk", v.Disk)
		if v.Directory != "" {
			coordinator, lies = "none (directory)", row("Directory", v.Directory)
		}
		printPairs(c.app.out,
			row("Name", v.Name), row("State", v.State), row("Coordinator", coordinator), lies, row("Path", v.Path),
			row("Size", formatSize(v.Size)), row("Used", formatSize(v.Used)), row("Free", formatSize(v.Free)),
			row("Warns at", percents(v.WarnAt)), row("UNMAP", unmapText(v.Unmap)))
		if len(v.Held) > 0 {
			c.app.printf("Stopped or saved until the maintenance ends: %s\n", list(v.Held))
		}
		g := grid{head: table.Row{"Node", "Access", "Pauses", "Last", "Longest", "Duration", "Reason"}}
		for _, on := range v.On {
			g.rows = append(g.rows,
				row(on.Node, on.State, on.Pauses, pauseText(on.LastPauseMs), pauseText(on.LongestPauseMs), histogram(on.PauseCounts), on.Reason))
		}
		c.app.section("On the nodes", g)
		return nil
	}
	return noSuch("volume", args[0], volumeNames(s))
}

func pauseText(ms int64) string {
	if ms == 0 {
		return "-"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

// histogram formats how many pauses took how long: "3 up to 100ms, 1 longer than 10s".
func histogram(counts []*apipb.PauseCount) string {
	var parts []string
	bound := int64(0)
	for _, c := range counts {
		switch {
		case c.Count == 0:
		case c.UpToMs == 0:
			parts = append(parts, fmt.Sprintf("%d longer than %v", c.Count, time.Duration(bound)*time.Millisecond))
		default:
			parts = append(parts, fmt.Sprintf("%d up to %v", c.Count, time.Duration(c.UpToMs)*time.Millisecond))
		}
		bound = c.UpToMs
	}
	if len(parts) == 0 {
		return "-"
	}
	return strings.Join(parts, ", ")
}

type cmdCsvMove struct {
	app *app
	req apipb.CsvMoveRequest
}

func (c *cmdCsvMove) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move VOLUME --to NODE", Short: "Move the coordinator of a shared volume to another node", Args: cobra.ExactArgs(1),
		Long: `Makes another node the coordinator of a shared volume. VMs stay where they are and keep reading
and writing; metadata operations pause briefly.`,
		Example:           "  clusterctl csv move Volume1 --to s2",
		ValidArgsFunction: firstArgOnly(c.app.names(volumeNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.req.To, "to", "", "the new coordinator `node`")
	_ = cmd.MarkFlagRequired("to")
	complete(cmd, "to", c.app.names(nodeNames))
	return cmd
}

func (c *cmdCsvMove) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Volume = args[0]
	res, err := cl.Cluster.CsvMove(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(detail(res.Msg.Volume))
	}
	c.app.printf("The coordinator of %s is %s.\n", args[0], c.req.To)
	return nil
}
