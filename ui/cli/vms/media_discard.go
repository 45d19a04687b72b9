package vms

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdMediaDiscard struct {
	app          *kit.App
	volume, user string
}

func (c *cmdMediaDiscard) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "discard NAME", Short: "Delete an unfinished upload", Args: cobra.ExactArgs(1),
		Long: `Deletes what was received of an upload that has lost its connection, or that was stopped in the web
console. Otherwise that happens a day after the last data. If several unfinished uploads have the
name, all of them are deleted, unless the flags select some.`,
		Example: "  clusterctl media discard debian-12.iso", ValidArgsFunction: cobra.NoFileCompletions,
		RunE: c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.volume, "volume", "", "only the upload to this `volume`")
	cmd.Flags().StringVar(&c.user, "user", "", "only the upload of this `user`")
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	kit.CompleteFlag(cmd, "user", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdMediaDiscard) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Uploads.UploadList(ctx, connect.NewRequest(&apipb.UploadListRequest{}))
	if err != nil {
		return err
	}
	var discarded []*apipb.UploadInfo
	var others []string
	for _, u := range res.Msg.Uploads {
		if u.Name != args[0] || c.volume != "" && !strings.EqualFold(u.Volume, c.volume) || c.user != "" && !strings.EqualFold(u.By, c.user) {
			others = append(others, u.Name)
			continue
		}
		if _, err := cl.Uploads.UploadCancel(ctx, connect.NewRequest(&apipb.UploadCancelRequest{Id: u.Id, Volume: u.Volume})); err != nil {
			return err
		}
		discarded = append(discarded, u)
	}
	if len(discarded) == 0 {
		return kit.NewStatusError(client.ExitNotFound, fmt.Sprintf("no unfinished upload matches %q; the unfinished ones are: %s", args[0],
			cmp.Or(strings.Join(others, ", "), "none")))
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]int{"discarded": len(discarded)})
	}
	for _, u := range discarded {
		c.app.Printf("The upload of %s was discarded, and %s are free again.\n", kit.Sanitize(u.Name), kit.FormatSize(u.Received))
	}
	return nil
}
