package cli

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
	place  *apipb.StartPlace
	selection
}

func (c *cmdVMStart) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "start NAME...", Short: "Start a VM", Args: c.args,
		Long: `Starts a highly available VM and waits until it is running. From then on the cluster keeps it
running.

The VM starts on its owner if it fits there, and otherwise on the best node that has capacity. If
it fits nowhere, it starts anyway, with a warning. A VM with more memory than any node is refused.`,
		Example:           "  clusterctl vm start vWS08-SQL01\n  clusterctl vm start --tag shop --on best",
		ValidArgsFunction: c.app.names(machineNames),
		RunE:              c.app.long(c.run),
	}
	c.addTagFlag(c.app, cmd)
	c.app.addPlaceFlag(cmd, &c.place, startOnHelp)
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it runs")
	return cmd
}

func (c *cmdVMStart) run(ctx context.Context, cl *client.Client, args []string) error {
	// Only the first request for a VM chooses its node. All of them are made before the first call of do.
	requested := map[string]*apipb.VmStartResponse{}
	return c.forEach(ctx, c.app, cl, args, batch{
		// A VM waits for one that it starts after only if that one's start has been requested.
		request: func(name string) (err error) {
			requested[name], err = c.app.requestStart(ctx, cl, &apipb.VmStartRequest{Name: name, Place: c.place})
			return err
		},
		do: func(a *app, name string) error {
			if first := requested[name]; first != nil {
				a.printChoice(first)
				return a.start(ctx, cl, &apipb.VmStartRequest{Name: name, Wait: !c.noWait})
			}
			return a.start(ctx, cl, &apipb.VmStartRequest{Name: name, Wait: !c.noWait, Place: c.place})
		},
	})
}

// start starts a VM or a resource group.
func (a *app) start(ctx context.Context, cl *client.Client, r *apipb.VmStartRequest) error {
	res, err := a.requestStart(ctx, cl, r)
	if err != nil {
		return err
	}
	a.printChoice(res)
	if !r.Wait {
		return a.printVM(res.Group, "%s is starting on %s.")
	}
	return a.printVM(res.Group, "%s runs on %s.")
}

// requestStart sends a request, and prints the warnings about it.
func (a *app) requestStart(ctx context.Context, cl *client.Client, r *apipb.VmStartRequest) (*apipb.VmStartResponse, error) {
	res, err := cl.Cluster.VmStart(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	if r.Place != nil && res.Msg.Node == "" {
		a.warn("the node has an earlier version, which ignores --on: upgrade it.")
	}
	a.warnOfOvercommit(res.Msg.Warning)
	return res.Msg, nil
}

// printChoice says why a VM starts on another node than its previous owner.
func (a *app) printChoice(res *apipb.VmStartResponse) {
	if res.Why != "" && !a.asJSON() {
		a.printf("%s has a new owner: %s.\n", clean(res.Group.GetName()), clean(res.Why))
	}
}

// printVM prints the new state of a VM. text is a format for the VM's name and owner.
func (a *app) printVM(g *apipb.GroupInfo, text string) error {
	if a.asJSON() {
		return a.printJSON(machine(g))
	}
	a.printf(text+"\n", g.GetName(), g.GetOwner())
	return nil
}
