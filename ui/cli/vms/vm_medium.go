package vms

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

const forceMedium = "eject the current ISO image even if the guest has locked the drive"

type cmdVMInsert struct {
	app *kit.App
	req apipb.VmMediumRequest
}

func (c *cmdVMInsert) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "insert NAME FILE", Short: "Insert an ISO image into a VM's CD drive", Args: cobra.ExactArgs(2),
		Long: `Inserts an ISO image into a VM's CD drive, replacing the current one: immediately if the VM is
running, and for its next starts. Give the name of an uploaded image (see media list) or the path
of a file on the VM's node. Root on a node can name any file, but the VM can then migrate only to
nodes that have the file too. From other computers only files below /ClusterStorage are allowed.`,
		Example: `  clusterctl vm insert vWS08-SQL01 drivers.iso
  clusterctl vm insert vWS08-SQL01 /ClusterStorage/Volume1/drivers.iso`,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return completeMedia(c.app, cobra.ShellCompDirectiveDefault)(cmd, args, word)
			}
			return kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames))(cmd, args, word)
		},
		RunE: c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Force, "force", false, forceMedium)
	return cmd
}

func (c *cmdVMInsert) run(ctx context.Context, cl *client.Client, args []string) error {
	file, err := fileOrMedium(c.app, args[1])
	if err != nil {
		return err
	}
	c.req.Name, c.req.Iso = args[0], file
	return changeMedium(ctx, c.app, cl, &c.req)
}

// fileOrMedium returns the argument in the form that clusterd expects. A name without a slash refers to an
// uploaded image, unless the command runs on a node and the current directory has a file with this name.
func fileOrMedium(a *kit.App, named string) (string, error) {
	if named == "" || path.IsAbs(named) {
		return named, nil
	}
	away := a.IsRemote()
	if !strings.Contains(named, "/") && (a.OS != "windows" || !strings.Contains(named, `\`)) {
		if _, err := os.Stat(named); err != nil || away {
			return named, nil
		}
	}
	if away {
		return "", kit.UsageError("%s is a file on this computer, which the cluster cannot read: upload it with `clusterctl media add %s`",
			named, shell.Quote(named))
	}
	return filepath.Abs(named)
}

type cmdVMEject struct {
	app *kit.App
	req apipb.VmMediumRequest
}

func (c *cmdVMEject) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "eject NAME", Short: "Eject the ISO image from a VM's CD drive", Args: cobra.ExactArgs(1),
		Long: `Ejects the ISO image from a VM's CD drive: immediately if the VM is running, and for its next
starts. If the guest has locked the drive, it is asked to release it and has ten seconds to do so.`,
		Example:           "  clusterctl vm eject vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Force, "force", false, forceMedium)
	return cmd
}

func (c *cmdVMEject) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	return changeMedium(ctx, c.app, cl, &c.req)
}

func changeMedium(ctx context.Context, a *kit.App, cl *client.Client, r *apipb.VmMediumRequest) error {
	res, err := cl.Cluster.VmMedium(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	iso := res.Msg.Iso
	if a.WantsJSON() {
		return a.PrintJSON(mediumJSON{r.Name, iso, res.Msg.Running})
	}
	what := "No ISO image is"
	if iso != "" {
		what = kit.Sanitize(iso) + " is"
	}
	when := " now"
	if !res.Msg.Running {
		when = ", which is off"
	}
	a.Printf("%s in the drive of %s%s.\n", what, kit.Sanitize(r.Name), when)
	return nil
}

// mediumJSON is the JSON output of `vm insert` and `vm eject`. Medium is the image's path, or its name as
// given.
type mediumJSON struct {
	Name    string `json:"name"`
	Medium  string `json:"medium"` // empty: none
	Running bool   `json:"running"`
}
