package main

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

type cmdVMClone struct {
	app       *app
	req       apipb.VmCloneRequest
	cloudInit cloudInitFlags
}

func (c *cmdVMClone) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clone NAME NEW", Short: "Make a machine of another one or of a template", Args: cobra.ExactArgs(2),
		Long: `Makes a new machine with the settings of another one and with copies of its disks. The new machine has
its own UUID and MAC addresses. The other one must be off, and cannot start until the copy is
complete. It can be a template (see vm template). With --from-checkpoint it may run. The new machine
has no checkpoints.

What the guest has stored on its disk is copied, such as a static address or SSH host keys. Images
for clouds configure themselves anew: the clone gets a new medium for cloud-init, with its own host
name and with the user data and keys of the other machine, unless you give others.`,
		Example: `  clusterctl vm clone web1 web2
  clusterctl vm clone web1 web1-test --from-checkpoint before-update
  clusterctl vm clone debian13 db1 --address 192.0.2.11/24 --gateway 192.0.2.1`,
		ValidArgsFunction: first(c.app.names(machineNames)),
		PreRunE: func(*cobra.Command, []string) (err error) {
			c.req.CloudInit, err = c.cloudInit.asked(1) // clusterd knows how many cards it has
			return err
		},
		RunE: c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.req.Volume, "volume", "", "shared `volume` for the new machine (default: that of the other one)")
	cmd.Flags().StringVar(&c.req.Checkpoint, "from-checkpoint", "", "copy the disks as they were at this `checkpoint`")
	complete(cmd, "from-checkpoint", c.app.checkpointNames())
	c.cloudInit.add(cmd)
	complete(cmd, "volume", c.app.names(volumeNames))
	return cmd
}

func (c *cmdVMClone) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name, c.req.NewName = args[0], args[1]
	end := c.app.copies(ctx, cl, args[1], args[0])
	res, err := cl.Cluster.VmClone(ctx, connect.NewRequest(&c.req))
	end()
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"name": args[1], "volume": res.Msg.Volume, "folder": res.Msg.Folder})
	}
	c.app.printf("%s was created in %s; make it highly available with `clusterctl vm add %s`.\n", clean(args[1]), clean(res.Msg.Folder), shell.Quote(args[1]))
	return nil
}

// copyShown is how often the progress of copying is requested.
const copyShown = 500 * time.Millisecond

// copies shows on a terminal how what is copied for a new machine progresses, until end is called.
func (a *app) copies(ctx context.Context, cl *client.Client, machine, what string) (end func()) {
	p := progress{line: a.live(a.err), now: a.now, name: what, began: a.now()}
	if !p.line.terminal {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var shown sync.WaitGroup
	shown.Go(func() {
		defer p.line.clear()
		tick := time.NewTicker(copyShown)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			res, err := cl.Cluster.VmCreateProgress(ctx, connect.NewRequest(&apipb.VmCreateProgressRequest{Name: machine}))
			if err != nil {
				return // an older clusterd does not support this request
			}
			if p.size = res.Msg.Total; p.size > 0 {
				p.say(res.Msg.Copied)
			}
		}
	})
	return func() { cancel(); shown.Wait() }
}

type cmdVMTemplate struct {
	app *app
	req apipb.VmTemplateRequest
}

func (c *cmdVMTemplate) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "template NAME", Short: "Make a template of a machine", Args: cobra.ExactArgs(1),
		Long: `Makes a template of a machine that is off. A template is not in the cluster, and does not start. Make
machines of it with ` + "`clusterctl vm clone`" + `.`,
		Example:           "  clusterctl vm template debian13\n  clusterctl vm template debian13 --undo",
		ValidArgsFunction: first(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Undo, "undo", false, "make a machine of the template again")
	return cmd
}

func (c *cmdVMTemplate) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name = args[0]
	res, err := cl.Cluster.VmTemplate(ctx, connect.NewRequest(&c.req))
	switch {
	case err != nil:
		return err
	case c.app.asJSON():
		return c.app.printJSON(joined{map[string]any{"name": args[0], "template": !c.req.Undo}, message(res.Msg)})
	case c.req.Undo:
		c.app.printf("%s is a machine again; make it highly available with `clusterctl vm add %s`.\n", clean(args[0]), shell.Quote(args[0]))
	default:
		c.app.printf("%s is a template; make a machine of it with `clusterctl vm clone %s NEW`.\n", clean(args[0]), shell.Quote(args[0]))
	}
	return nil
}
