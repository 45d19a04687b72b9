package cli

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return &cmdQuickMigrate{app: a} }) }

// cmdQuickMigrate migrates a running VM by saving and restoring its memory.
type cmdQuickMigrate struct {
	app *app
	to  string
}

func (c *cmdQuickMigrate) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "quick-migrate VM", Short: "Migrate a running VM by saving and restoring its memory", Args: cobra.ExactArgs(1),
		Long: `Migrates a running VM to another node through its volume: the cluster saves the VM's memory, and
the VM resumes on the other node. The VM is paused while its memory is written and read. The
migration needs no network bandwidth between the nodes and always finishes. If the VM cannot
resume on the target node, it resumes on the source node. Interrupting this command does not stop
the migration; migration cancel does, until the memory is saved.

With -o json each line is one object; the last one has the result.`,
		Example:           "  clusterctl quick-migrate vWS08-SQL01 --to s2",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.to, "to", "", "target `node` (default: the best one)")
	complete(cmd, "to", c.app.names(nodeNames))
	return cmd
}

func (c *cmdQuickMigrate) run(ctx context.Context, cl *client.Client, args []string) error {
	stream, err := cl.Cluster.QuickMigrate(ctx, connect.NewRequest(&apipb.QuickMigrateRequest{Vm: args[0], To: c.to}))
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	line := c.app.live(c.app.out)
	defer line.clear()
	for stream.Receive() {
		u := stream.Msg()
		switch {
		case u.Done:
			line.clear()
			return c.result(u)
		case c.app.asJSON():
			if err := c.app.lineJSON(message(u)); err != nil {
				return err
			}
		case u.Bytes > 0:
			line.update(u.Phase, fmt.Sprintf("%-8s  %s saved", u.Phase, formatSize(u.Bytes)))
		default:
			line.update(u.Phase, u.Phase)
		}
	}
	line.clear()
	if err := stream.Err(); err != nil {
		return err
	}
	return checkComplete(false)
}

func (c *cmdQuickMigrate) result(u *apipb.MigrationUpdate) error {
	if c.app.asJSON() {
		if err := c.app.lineJSON(newMovedJSON(u)); err != nil {
			return err
		}
	}
	if u.Result != resultCompleted {
		return &statusError{client.ExitFailed, clean(fmt.Sprintf("%s was not migrated: %s", u.Vm, u.Reason))}
	}
	if !c.app.asJSON() {
		c.app.printf("%s migrated from %s to %s in %s, with %s of saved memory.\n",
			clean(u.Vm), clean(u.From), clean(u.To), time.Duration(u.TotalMs)*time.Millisecond, formatSize(u.Bytes))
	}
	return nil
}
