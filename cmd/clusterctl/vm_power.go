package main

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdVMStart struct {
	app    *app
	noWait bool
	selection
}

func (c *cmdVMStart) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "start NAME...", Short: "Start a VM", Args: c.args,
		Long: `Starts a highly available VM on its owner and waits until it is running. From then on the cluster
keeps it running.`,
		Example:           "  clusterctl vm start vWS08-SQL01\n  clusterctl vm start --tag shop",
		ValidArgsFunction: c.app.names(machineNames),
		RunE:              c.app.once(c.run),
	}
	c.addTagFlag(c.app, cmd)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it runs")
	return cmd
}

func (c *cmdVMStart) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.forEach(ctx, c.app, cl, args, batch{
		// A VM waits for one that it starts after only if that one's start has been requested.
		request: func(name string) error {
			_, err := cl.Cluster.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name}))
			return err
		},
		do: func(a *app, name string) error { return a.start(ctx, cl, name, !c.noWait) },
	})
}

// start starts a VM or a resource group.
func (a *app) start(ctx context.Context, cl *client.Client, name string, wait bool) error {
	res, err := cl.Cluster.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: wait}))
	if err != nil {
		return err
	}
	if !wait {
		return a.printVM(res.Msg.Group, "%s is starting on %s.")
	}
	return a.printVM(res.Msg.Group, "%s runs on %s.")
}

// printVM prints the new state of a VM. text is a format for the VM's name and owner.
func (a *app) printVM(g *apipb.GroupInfo, text string) error {
	if a.asJSON() {
		return a.printJSON(machine(g))
	}
	a.printf(text+"\n", g.GetName(), g.GetOwner())
	return nil
}
