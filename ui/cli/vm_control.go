package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// cmdVMControl restarts, resets, pauses or resumes VMs.
type cmdVMControl struct {
	app                                *app
	operation, participle, short, long string
	noWait                             bool
	selection
}

func restartCommand(a *app) maker {
	return &cmdVMControl{
		app: a, operation: "restart", participle: "restarted", short: "Shut a VM down and start it again",
		long: `Asks the VM's operating system to shut down, and starts the VM again with its current settings, so
that pending changes take effect. If the guest is not off after its stop_timeout, one minute by
default, its power is cut. The restart continues if this command is interrupted or the node fails.`,
	}
}

func resetCommand(a *app) maker {
	return &cmdVMControl{
		app: a, operation: "reset", participle: "reset", short: "Press the reset button of a VM",
		long: `Reboots a VM without asking its operating system: data that the VM has not written is lost.
Pending changes do not take effect; use vm restart for those.`,
	}
}

func pauseCommand(a *app) maker {
	return &cmdVMControl{
		app: a, operation: "pause", participle: "paused", short: "Stop the vCPUs of a VM",
		long: `Stops a VM's vCPUs until vm resume. The VM keeps its memory. A paused VM is not backed up and does
not migrate, and it boots if its node fails. vm stop and vm save resume it first.`,
	}
}

func resumeCommand(a *app) maker {
	return &cmdVMControl{
		app: a, operation: "resume", participle: "resumed", short: "Continue a paused VM",
		long: `Continues a VM that vm pause has paused. Its guest agent then sets the guest's clock. For a saved
VM, use vm start.`,
	}
}

func (c *cmdVMControl) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: c.operation + " NAME...", Short: c.short, Long: c.long, Args: c.args,
		Example:           "  clusterctl vm " + c.operation + " vWS08-SQL01",
		ValidArgsFunction: c.app.names(machineNames),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			do := func(a *app, name string) error { return c.control(ctx, a, cl, name) }
			return c.forEach(ctx, c.app, cl, args, batch{skip: skipIfOff, do: do})
		}),
	}
	c.addTagFlag(c.app, cmd)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it is "+c.participle)
	return cmd
}

func (c *cmdVMControl) control(ctx context.Context, a *app, cl *client.Client, name string) error {
	res, err := cl.Cluster.VmControl(ctx, connect.NewRequest(&apipb.VmControlRequest{Name: name, Operation: c.operation, Wait: !c.noWait}))
	switch {
	case err != nil:
		return err
	case c.noWait:
		return a.printVM(res.Msg.Group, "%s is being "+c.participle+" on %s.")
	case a.asJSON() && c.operation == "restart":
		return a.printJSON(joined{machine(res.Msg.Group), map[string]bool{"power_was_cut": res.Msg.PowerWasCut}})
	case res.Msg.PowerWasCut:
		return a.printVM(res.Msg.Group, "%s was restarted on %s. Its power was cut, because its guest had not shut down in time.")
	}
	return a.printVM(res.Msg.Group, "%s was "+c.participle+" on %s.")
}
