package storage

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdCsvUnmap struct {
	app  *kit.App
	rate kit.SizeValue
}

func (c *cmdCsvUnmap) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "unmap on|off VOLUME", Short: "Return the free space of a shared volume to a thinly provisioned SAN", Args: cobra.ExactArgs(2),
		Long: `on makes the volume's coordinator return free space to the SAN with UNMAP, in the background: first
all space that is free now, and then what is freed later. It is off for a new volume.

The command first tests the LUN, without changing any data, and refuses if a late UNMAP of a failed
node could destroy data there. ` + "`csv show`" + ` shows the progress.`,
		Example: "  clusterctl csv unmap on Volume1\n  clusterctl csv unmap on Volume1 --rate 1GiB/s\n  clusterctl csv unmap off Volume1",

		ValidArgsFunction: completeSwitchAndVolume(c.app),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().Var(kit.RateValue{SizeValue: &c.rate}, "rate", "the most space to return per second (default: unchanged, or 256MiB/s)")
	return cmd
}

func (c *cmdCsvUnmap) run(ctx context.Context, cl *client.Client, args []string) error {
	req := &apipb.CsvUnmapRequest{Volume: args[1], Rate: int64(c.rate)}
	switch strings.ToLower(args[0]) {
	case "on":
		req.On = true
	case "off":
		if req.Rate != 0 {
			return kit.UsageError("--rate applies only to on")
		}
	default:
		return kit.UsageError("write on or off before the volume, not %q", args[0])
	}
	res, err := cl.Cluster.CsvUnmap(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	v := res.Msg.Volume
	switch {
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.DetailJSON(v))
	case !req.On:
		c.app.Printf("%s returns no free space to the SAN.\n", v.Name)
		return nil
	}
	c.app.Printf("%s returns free space to the SAN, at up to %s/s.\n", v.Name, kit.FormatSize(v.Unmap.GetRate()))
	if !v.Unmap.GetFenceable() {
		c.app.Printf("The SAN is not known to refuse UNMAP from a fenced node. If a coordinator fails during an UNMAP, " +
			"that space is withheld from files until its node is back.\n")
	}
	return nil
}

// unmapText describes how a volume returns free space to the SAN.
func unmapText(u *apipb.VolumeUnmapInfo) string {
	text := "off"
	if u.GetRate() > 0 {
		text = fmt.Sprintf("on, up to %s/s", kit.FormatSize(u.Rate))
		if u.Fault != "" {
			text += "; failed: " + u.Fault
		} else if u.SweptPercent < 100 {
			text += fmt.Sprintf("; first pass at %d %%", u.SweptPercent)
		}
	}
	if u.GetWithheld() > 0 {
		text += fmt.Sprintf("; %s withheld until a failed coordinator is back", kit.FormatSize(u.Withheld))
	}
	return text
}
