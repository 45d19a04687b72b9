package vms

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdVMVnc struct {
	app   *kit.App
	proxy kit.VNCProxy
}

func (c *cmdVMVnc) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vnc NAME", Short: "Connect to a VM's screen with a VNC viewer", Args: cobra.ExactArgs(1),
		Long: `Listens on a local port and forwards VNC connections to a VM's screen, on whichever node the VM
runs, until you interrupt the command. The connection has no password, so the port is available
only on this computer. From elsewhere use a tunnel, such as ssh -L.`,
		Example:           "  clusterctl vm vnc vWS08-SQL01 --listen 127.0.0.1:5901",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	c.proxy.AddFlag(cmd)
	return cmd
}

func (c *cmdVMVnc) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.proxy.Serve(ctx, c.app, func() (kit.VNCTarget, error) {
		_, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0]}))
		return kit.VNCTarget{Name: args[0], Open: cl.Cluster.VmVnc, First: &apipb.Chunk{Name: args[0]}}, err
	})
}
