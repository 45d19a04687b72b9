package storage

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

type cmdCsvSet struct {
	app  *kit.App
	warn string
}

func (c *cmdCsvSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set VOLUME --warn PERCENT[,PERCENT...]", Short: "Set when a shared volume warns about its free space", Args: cobra.ExactArgs(1),
		Long: `Sets the percentages of used space that trigger a warning event. Each event is sent once, and
again only after the usage has dropped 2% below that threshold.`,
		Example:           "  clusterctl csv set Volume1 --warn 80,90\n  clusterctl csv set Volume1 --warn default",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.warn, "warn", "", "`percentages` in ascending order, or default: 80,90,95,99")
	_ = cmd.MarkFlagRequired("warn")
	kit.CompleteFlag(cmd, "warn", cobra.FixedCompletions([]string{"default"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdCsvSet) run(ctx context.Context, cl *client.Client, args []string) error {
	req := &apipb.CsvSetRequest{Volume: args[0]}
	if c.warn != "default" {
		for part := range strings.SplitSeq(c.warn, ",") {
			n, err := quantity.Percent(part)
			if err != nil {
				return kit.UsageError("--warn: %v", err)
			}
			req.WarnAt = append(req.WarnAt, n)
		}
	}
	res, err := cl.Cluster.CsvSet(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.DetailJSON(res.Msg.Volume))
	}
	c.app.Printf("%s warns at %s of used space.\n", args[0], percents(res.Msg.Volume.WarnAt))
	return nil
}

func percents(at []uint32) string {
	parts := make([]string, 0, len(at))
	for _, p := range at {
		parts = append(parts, fmt.Sprintf("%d %%", p))
	}
	return strings.Join(parts, ", ")
}
