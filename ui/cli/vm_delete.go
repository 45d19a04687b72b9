package cli

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// foreignShown limits how many unrelated files in the VM's directory are listed.
const foreignShown = 20

type cmdVMDelete struct {
	app *app
	req apipb.VmDeleteRequest
	yes bool
}

func (c *cmdVMDelete) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a VM with its disks", Args: cobra.ExactArgs(1),
		Long: `Removes a VM from the cluster and deletes its directory, with its disks and all other files there.
The VM must be off. The command shows what will be deleted and asks you to type the VM's name.
Disks that were added on other volumes are deleted too; other disks outside the directory are not.
Everything goes to the trash of its volume: see
` + "`clusterctl trash --help`" + `.

To keep the directory, use ` + "`clusterctl vm remove`" + `.`,
		Example:           "  clusterctl vm delete vWS08-SQL01\n  clusterctl vm delete vWS08-SQL01 --yes",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "`volume` on which the VM is stored (default: search all)")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	complete(cmd, "volume", c.app.names(volumeNames))
	return cmd
}

func (c *cmdVMDelete) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	if !c.yes {
		if c.app.asJSON() {
			return usage("nothing was typed, so nothing was deleted: in scripts, use --yes")
		}
		c.req.Check = true
		res, err := cl.Cluster.VmDelete(ctx, connect.NewRequest(&c.req))
		if err != nil {
			return err
		}
		c.req.Check = false
		c.app.printf("%sType the VM's name to continue: ", deletionText(res.Msg))
		line, err := bufio.NewReader(c.app.in).ReadString('\n')
		if name := strings.TrimSpace(line); !strings.EqualFold(name, args[0]) || err != nil && name == "" {
			return usage("the name does not match, so nothing was deleted: in scripts, use --yes")
		}
	}
	res, err := cl.Cluster.VmDelete(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	m := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(joined{map[string]string{"deleted": args[0]}, message(m)})
	}
	c.app.printf("%s was deleted.\n", clean(args[0]))
	c.app.printUndo(m.Trash)
	if m.Trash == "" && m.TrashKeepMs > 0 {
		c.app.printf("The volume is short of space, so the VM was not kept in the trash.\n")
	}
	if len(m.Stays) > 0 {
		c.app.printf("Disks outside the VM's directory were not deleted: %s.\n", clean(strings.Join(m.Stays, ", ")))
	}
	return nil
}

// deletionText describes the files that are about to be deleted.
func deletionText(m *apipb.VmDeleteResponse) string {
	text := fmt.Sprintf("The directory %s will be deleted with all disks in it", clean(m.Folder))
	if m.Saved {
		text += ", and with the VM's saved memory"
	}
	text += ".\n"
	if len(m.Disks) > 0 {
		text += fmt.Sprintf("So will its disks on other volumes: %s.\n", clean(strings.Join(m.Disks, ", ")))
	}
	if n := len(m.Foreign); n > 0 {
		text += "It also contains files that do not belong to the VM:\n"
		for _, name := range m.Foreign[:min(n, foreignShown)] {
			text += "  " + clean(name) + "\n"
		}
		if n > foreignShown {
			text += fmt.Sprintf("  and %d more\n", n-foreignShown)
		}
	}
	if m.TrashKeepMs > 0 {
		text += trashPromise(m.TrashKeepMs)
		if m.Saved {
			text += "The trash does not keep the saved memory.\n"
		}
	}
	return text
}
