package vms

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdVMSave struct {
	app    *kit.App
	noWait bool
	kit.Selection
}

func (c *cmdVMSave) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "save NAME...", Short: "Save a running VM's memory and power it off", Args: c.Args,
		Long: `Pauses a VM, saves its memory and device state to a file in its directory, and stops it.
` + "`vm start`" + ` resumes it from there, on any node that is suitable for a live migration. A saved state
is used only once.

The volume needs as much free space as the VM has memory. If saving fails, the VM keeps running.
` + "`vm start`" + ` cancels a save that is in progress; interrupting this command does not.`,
		Example:           "  clusterctl vm save vWS08-SQL01\n  clusterctl vm start vWS08-SQL01",
		ValidArgsFunction: c.app.CompleteFromStatus(kit.VMNames),
		RunE:              c.app.LongRunning(c.run),
	}
	c.AddTagFlag(c.app, cmd)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it is saved")
	return cmd
}

func (c *cmdVMSave) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.ForEach(ctx, c.app, cl, args, kit.Batch{Skip: skipIfOff, Do: func(a *kit.App, name string) error {
		return c.save(ctx, a, cl, name)
	}})
}

func (c *cmdVMSave) save(ctx context.Context, a *kit.App, cl *client.Client, name string) error {
	res, err := cl.Cluster.VmSave(ctx, connect.NewRequest(&apipb.VmSaveRequest{Name: name, Wait: !c.noWait}))
	if err != nil {
		return err
	}
	g := res.Msg.Group
	switch {
	case c.noWait:
		return printVM(a, g, "%s is being saved; its owner is %s.")
	case a.WantsJSON():
		return printVM(a, g, "")
	}
	a.Printf("%s is saved (%s on %s); its owner is %s.\n",
		kit.Sanitize(g.GetName()), kit.FormatSize(g.GetSavedBytes()), kit.Sanitize(g.GetVolume()),
		kit.Sanitize(g.GetOwner()))
	return nil
}

type cmdVMDiscardState struct {
	app *kit.App
	yes bool
}

func (c *cmdVMDiscardState) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "discard-state NAME", Short: "Delete a VM's saved state", Args: cobra.ExactArgs(1),
		Long: `Deletes a VM's saved state. The VM then boots from its disk, as after a power failure, and the
contents of its memory are lost. The command asks you to type the VM's name.`,
		Example:           "  clusterctl vm discard-state vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func (c *cmdVMDiscardState) run(ctx context.Context, cl *client.Client, args []string) error {
	if !c.yes {
		if err := c.app.ConfirmVMName(args[0], "The saved memory of "+kit.Sanitize(args[0])+" will be lost.\n"); err != nil {
			return err
		}
	}
	res, err := cl.Cluster.VmDiscardState(ctx, connect.NewRequest(&apipb.VmDiscardStateRequest{Name: args[0]}))
	if err != nil {
		return err
	}
	return printVM(c.app, res.Msg.Group, "The saved state of %s was deleted; its owner is %s.")
}

type cmdVMMove struct {
	app *kit.App
	to  string
}

func (c *cmdVMMove) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move NAME", Short: "Move a VM that is off or saved to another owner", Args: cobra.ExactArgs(1),
		Long: `Changes the owner of a VM that is off or saved, which is the node on which it starts. Nothing is
copied. The node must be able to run the VM; for a saved VM the requirements are those of a live
migration. For a running VM, use live-migrate or quick-migrate.`,
		Example:           "  clusterctl vm move vWS08-SQL01 --to s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.to, "to", "", "new owner `node` (default: the best one)")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.NodeNames))
	return cmd
}

func (c *cmdVMMove) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmMove(ctx, connect.NewRequest(&apipb.VmMoveRequest{Name: args[0], To: c.to}))
	if err != nil {
		return err
	}
	return printVM(c.app, res.Msg.Group, "The owner of %s is now %s.")
}
