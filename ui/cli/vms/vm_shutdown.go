package vms

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdVMShutdown struct {
	app    *kit.App
	noWait bool
	kit.Selection
}

func (c *cmdVMShutdown) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "shutdown NAME...", Short: "Shut down a VM, and never cut its power", Args: c.Args,
		Long: `Asks the VM's operating system to shut down, and waits until the VM is off, however long that
takes. The request is repeated every 10 seconds.

The shutdown is a task, which continues if the command is interrupted or reaches its --timeout.
To end it, cancel the task, or cut the power with ` + "`clusterctl vm stop NAME --hard`" + `.`,
		Example:           "  clusterctl vm shutdown vWS08-SQL01\n  clusterctl vm shutdown --tag shop --no-wait",
		ValidArgsFunction: c.app.CompleteFromStatus(kit.VMNames),
		RunE:              c.app.LongRunning(c.run),
	}
	c.AddTagFlag(c.app, cmd)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it is off")
	return cmd
}

func (c *cmdVMShutdown) run(ctx context.Context, cl *client.Client, args []string) error {
	request := func(name string, wait bool) *apipb.VmStopRequest {
		return &apipb.VmStopRequest{Name: name, Wait: wait, NeverCut: true}
	}
	return c.ForEach(ctx, c.app, cl, args, kit.Batch{
		// Otherwise guests that never shut down would keep the remaining ones from being asked.
		Request: func(name string) error {
			_, err := stopVM(ctx, c.app, cl, request(name, false))
			return err
		},
		Do: func(a *kit.App, name string) error {
			res, err := stopVM(ctx, a, cl, request(name, !c.noWait))
			if err != nil {
				return err
			}
			return printStopped(a, res.Msg.Group, c.noWait)
		},
	})
}

// printStopped prints the result of a stop or shutdown.
func printStopped(a *kit.App, g *apipb.GroupInfo, noWait bool) error {
	if noWait {
		return printVM(a, g, "%s is stopping; its owner is %s.")
	}
	return printVM(a, g, "%s is off"+strings.ReplaceAll(endedText(g), "%", "%%")+"; its owner is %s.")
}
