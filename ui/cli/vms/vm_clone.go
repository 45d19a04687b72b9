package vms

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

type cmdVMClone struct {
	app       *kit.App
	req       apipb.VmCloneRequest
	cloudInit cloudInitFlags
}

func (c *cmdVMClone) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clone NAME NEW", Short: "Clone a VM or a template", Args: cobra.ExactArgs(2),
		Long: `Creates a new VM with the settings of another VM and copies of its disks. The new VM has its own
UUID and MAC addresses. The source VM must be off, and cannot start until the copy is complete. It
can be a template (see vm template). With --from-checkpoint it may be running. The new VM has no
checkpoints.

Everything on the guest's disks is copied, including a static address or SSH host keys. So the
NICs of the clone are disconnected, unless the source is a template or you give --connected. Cloud
images reconfigure themselves, and stay connected: the clone gets a new cloud-init ISO image with
its own host name, and with the user data and keys of the source VM unless you give others.`,
		Example: `  clusterctl vm clone web1 web2
  clusterctl vm clone web1 web1-test --from-checkpoint before-update
  clusterctl vm clone debian13 db1 --address 192.0.2.11/24 --gateway 192.0.2.1`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		PreRunE: func(*cobra.Command, []string) (err error) {
			c.req.CloudInit, err = c.cloudInit.request(1) // only clusterd knows how many NICs the VM has
			return err
		},
		RunE: c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "shared `volume` for the new VM (default: that of the source VM)")
	cmd.Flags().StringVar(&c.req.Checkpoint, "from-checkpoint", "", "copy the disks as they were at this `checkpoint`")
	kit.CompleteFlag(cmd, "from-checkpoint", completeCheckpoints(c.app))
	cmd.Flags().BoolVar(&c.req.Connected, "connected", false, "leave the NICs connected, although the clone has the addresses of its source")
	c.cloudInit.add(cmd)
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	return cmd
}

func (c *cmdVMClone) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name, c.req.NewName = args[0], args[1]
	end := showCopyProgress(ctx, c.app, cl, args[1], args[0])
	res, err := cl.Cluster.VmClone(ctx, connect.NewRequest(&c.req))
	end()
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"name": args[1], "volume": res.Msg.Volume, "folder": res.Msg.Folder})
	}
	c.app.Printf("%s was created in %s; make it highly available with `clusterctl vm add %s`.\n",
		kit.Sanitize(args[1]), kit.Sanitize(res.Msg.Folder), shell.Quote(args[1]))
	if res.Msg.Disconnected {
		c.app.PrintDisconnectedCopy(args[1])
	}
	return nil
}

// showCopyProgress shows the progress of copying a new VM's disks on a terminal, until end is called.
func showCopyProgress(ctx context.Context, a *kit.App, cl *client.Client, machine, what string) (end func()) {
	p := a.NewTransferProgress(what, 0)
	if !p.Line.OnTerminal {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var shown sync.WaitGroup
	shown.Go(func() {
		defer p.Line.Clear()
		tick := time.NewTicker(kit.CopyPollInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			res, err := cl.Cluster.VmCreateProgress(ctx, connect.NewRequest(&apipb.VmCreateProgressRequest{Name: machine}))
			if err != nil {
				return // the copy does not depend on its progress line
			}
			if p.Size = res.Msg.Total; p.Size > 0 {
				p.Update(res.Msg.Copied)
			}
		}
	})
	return func() { cancel(); shown.Wait() }
}

type cmdVMTemplate struct {
	app *kit.App
	req apipb.VmTemplateRequest
}

func (c *cmdVMTemplate) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "template NAME", Short: "Convert a VM to a template", Args: cobra.ExactArgs(1),
		Long: `Converts a VM that is off to a template. A template is not in the cluster and cannot be started.
Create VMs from it with ` + "`clusterctl vm clone`" + `.`,
		Example:           "  clusterctl vm template debian13\n  clusterctl vm template debian13 --undo",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Undo, "undo", false, "convert the template back to a VM")
	return cmd
}

func (c *cmdVMTemplate) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	res, err := cl.Cluster.VmTemplate(ctx, connect.NewRequest(&c.req))
	switch {
	case err != nil:
		return err
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.MergedJSON{map[string]any{"name": args[0], "template": !c.req.Undo}, kit.MessageJSON(res.Msg)})
	case c.req.Undo:
		c.app.Printf("%s is a VM again; make it highly available with `clusterctl vm add %s`.\n", kit.Sanitize(args[0]), shell.Quote(args[0]))
	default:
		c.app.Printf("%s is a template; create a VM from it with `clusterctl vm clone %s NEW`.\n", kit.Sanitize(args[0]), shell.Quote(args[0]))
	}
	return nil
}
