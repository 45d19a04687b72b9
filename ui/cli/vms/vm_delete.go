package vms

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// foreignShown limits how many unrelated files in the VM's directory are listed.
const foreignShown = 20

type cmdVMDelete struct {
	app *kit.App
	req apipb.VmDeleteRequest
	yes bool
}

func (c *cmdVMDelete) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a VM with its disks", Args: cobra.ExactArgs(1),
		Long: `Removes a VM from the cluster and deletes its directory, with its disks and all other files there.
The VM must be off. The command shows what will be deleted and asks you to type the VM's name.
Disks that were added on other volumes are deleted too; other disks outside the directory are not.
Everything goes to the trash of its volume: see
` + "`clusterctl trash --help`" + `.

To keep the directory, use ` + "`clusterctl vm remove`" + `.`,
		Example:           "  clusterctl vm delete vWS08-SQL01\n  clusterctl vm delete vWS08-SQL01 --yes",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "`volume` on which the VM is stored (default: search all)")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	return cmd
}

func (c *cmdVMDelete) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	if !c.yes {
		if c.app.WantsJSON() {
			return kit.UsageError("nothing was typed, so nothing was deleted: in scripts, use --yes")
		}
		c.req.Check = true
		res, err := cl.Cluster.VmDelete(ctx, connect.NewRequest(&c.req))
		if err != nil {
			return err
		}
		c.req.Check = false
		c.app.Printf("%sType the VM's name to continue: ", deletionText(res.Msg))
		line, err := bufio.NewReader(c.app.In).ReadString('\n')
		if name := strings.TrimSpace(line); !strings.EqualFold(name, args[0]) || err != nil && name == "" {
			return kit.UsageError("the name does not match, so nothing was deleted: in scripts, use --yes")
		}
	}
	res, err := cl.Cluster.VmDelete(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	m := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{map[string]string{"deleted": args[0]}, kit.MessageJSON(m)})
	}
	c.app.Printf("%s was deleted.\n", kit.Sanitize(args[0]))
	c.app.PrintUndo(m.Trash)
	if m.Trash == "" && m.TrashKeepMs > 0 {
		c.app.Printf("The volume is short of space, so the VM was not kept in the trash.\n")
	}
	if len(m.Stays) > 0 {
		c.app.Printf("Disks outside the VM's directory were not deleted: %s.\n", kit.Sanitize(strings.Join(m.Stays, ", ")))
	}
	return nil
}

// deletionText describes the files that are about to be deleted.
func deletionText(m *apipb.VmDeleteResponse) string {
	var text strings.Builder
	fmt.Fprintf(&text, "The directory %s will be deleted with all disks in it", kit.Sanitize(m.Folder))
	if m.Saved {
		text.WriteString(", and with the VM's saved memory")
	}
	text.WriteString(".\n")
	if len(m.Disks) > 0 {
		fmt.Fprintf(&text, "So will its disks on other volumes: %s.\n", kit.Sanitize(strings.Join(m.Disks, ", ")))
	}
	if n := len(m.Foreign); n > 0 {
		text.WriteString("It also contains files that do not belong to the VM:\n")
		for _, name := range m.Foreign[:min(n, foreignShown)] {
			text.WriteString("  " + kit.Sanitize(name) + "\n")
		}
		if n > foreignShown {
			fmt.Fprintf(&text, "  and %d more\n", n-foreignShown)
		}
	}
	if m.TrashKeepMs > 0 {
		text.WriteString(kit.TrashPromise(m.TrashKeepMs))
		if m.Saved {
			text.WriteString("The trash does not keep the saved memory.\n")
		}
	}
	return text.String()
}
