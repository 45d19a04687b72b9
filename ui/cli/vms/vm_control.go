package vms

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// cmdVMControl restarts, resets, pauses or resumes VMs.
type cmdVMControl struct {
	app                                *kit.App
	operation, participle, short, long string
	noWait                             bool
	kit.Selection
}

func restartCommand(a *kit.App) kit.Maker {
	return &cmdVMControl{
		app: a, operation: "restart", participle: "restarted", short: "Shut a VM down and start it again",
		long: `Asks the VM's operating system to shut down, and starts the VM again with its current settings, so
that pending changes take effect. If the guest is not off after its stop_timeout, one minute by
default, its power is cut. The restart continues if this command is interrupted or the node fails.`,
	}
}

func resetCommand(a *kit.App) kit.Maker {
	return &cmdVMControl{
		app: a, operation: "reset", participle: "reset", short: "Press the reset button of a VM",
		long: `Reboots a VM without asking its operating system: data that the VM has not written is lost.
Pending changes do not take effect; use vm restart for those.`,
	}
}

func pauseCommand(a *kit.App) kit.Maker {
	return &cmdVMControl{
		app: a, operation: "pause", participle: "paused", short: "Stop the vCPUs of a VM",
		long: `Stops a VM's vCPUs until vm resume. The VM keeps its memory. A paused VM is not backed up and does
not migrate, and it boots if its node fails. vm stop and vm save resume it first.`,
	}
}

func resumeCommand(a *kit.App) kit.Maker {
	return &cmdVMControl{
		app: a, operation: "resume", participle: "resumed", short: "Continue a paused VM",
		long: `Continues a VM that vm pause has paused. Its guest agent then sets the guest's clock. For a saved
VM, use vm start.`,
	}
}

func (c *cmdVMControl) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: c.operation + " NAME...", Short: c.short, Long: c.long, Args: c.Args,
		Example:           "  clusterctl vm " + c.operation + " vWS08-SQL01",
		ValidArgsFunction: c.app.CompleteFromStatus(kit.VMNames),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			do := func(a *kit.App, name string) error { return c.control(ctx, a, cl, name) }
			return c.ForEach(ctx, c.app, cl, args, kit.Batch{Skip: skipIfOff, Do: do})
		}),
	}
	c.AddTagFlag(c.app, cmd)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it is "+c.participle)
	return cmd
}

func (c *cmdVMControl) control(ctx context.Context, a *kit.App, cl *client.Client, name string) error {
	res, err := cl.Cluster.VmControl(ctx, connect.NewRequest(&apipb.VmControlRequest{Name: name, Operation: c.operation, Wait: !c.noWait}))
	switch {
	case err != nil:
		return err
	case c.noWait:
		return printVM(a, res.Msg.Group, "%s is being "+c.participle+" on %s.")
	case a.WantsJSON() && c.operation == "restart":
		return a.PrintJSON(kit.MergedJSON{kit.VMJSON(res.Msg.Group), map[string]bool{"power_was_cut": res.Msg.PowerWasCut}})
	case res.Msg.PowerWasCut:
		return printVM(a, res.Msg.Group, "%s was restarted on %s. Its power was cut, because its guest had not shut down in time.")
	}
	return printVM(a, res.Msg.Group, "%s was "+c.participle+" on %s.")
}
