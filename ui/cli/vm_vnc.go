package cli

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdVMVnc struct {
	app    *app
	listen string
}

func (c *cmdVMVnc) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vnc NAME", Short: "Connect to a VM's screen with a VNC viewer", Args: cobra.ExactArgs(1),
		Long: `Listens on a local port and forwards VNC connections to a VM's screen, on whichever node the VM
runs, until you interrupt the command. The connection has no password, so the port is available
only on this computer. From elsewhere use a tunnel, such as ssh -L.`,
		Example:           "  clusterctl vm vnc vWS08-SQL01 --listen 127.0.0.1:5901",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
	c.addFlag(cmd)
	return cmd
}

func (c *cmdVMVnc) addFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.listen, "listen", "127.0.0.1:0", "`address:port` to listen on; port 0 chooses a free one")
	complete(cmd, "listen", cobra.NoFileCompletions)
}

// vncTarget is the screen of a VM.
type vncTarget struct {
	name  string
	open  func(context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]
	first *apipb.Chunk // identifies the VM in the stream
}

func (c *cmdVMVnc) run(ctx context.Context, cl *client.Client, args []string) error {
	return c.serve(ctx, func() (vncTarget, error) {
		_, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0]}))
		return vncTarget{args[0], cl.Cluster.VmVnc, &apipb.Chunk{Name: args[0]}}, err
	})
}

// serve forwards viewers to the screen that find returns, until ctx is done.
func (c *cmdVMVnc) serve(ctx context.Context, find func() (vncTarget, error)) error {
	addr, err := netip.ParseAddrPort(c.listen)
	if err != nil || !addr.Addr().IsLoopback() {
		return usage("--listen %q: use a loopback address with a port, as in 127.0.0.1:5901, because the screen has no password", c.listen)
	}
	to, err := find()
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr.String())
	if err != nil {
		return fmt.Errorf("listen for VNC viewers: %w", err)
	}
	defer context.AfterFunc(ctx, func() { l.Close() })()
	defer l.Close()
	if c.app.asJSON() {
		if err := c.app.lineJSON(map[string]string{"vm": to.name, "address": l.Addr().String()}); err != nil {
			return err
		}
	} else {
		c.app.printf("The screen of %s is available at %s; press Ctrl-C to stop.\n", clean(to.name), l.Addr())
	}
	var viewers sync.WaitGroup
	defer viewers.Wait()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("accept a VNC viewer: %w", err)
		}
		viewers.Go(func() {
			if err := to.forward(ctx, conn); err != nil && ctx.Err() == nil {
				_, text := client.Explain(err)
				c.app.printError(text)
			}
		})
	}
}

// forward relays data between a viewer and the VM's screen until either side closes.
func (to vncTarget) forward(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer conn.Close()
	stream := to.open(ctx)
	defer closeOnCancel(ctx, stream)()
	if err := send(stream, to.first); err != nil {
		return err
	}
	var viewer sync.WaitGroup
	defer viewer.Wait()
	defer conn.Close()
	gone := make(chan struct{})
	viewer.Go(func() {
		defer cancel()
		defer close(gone)
		buf := make([]byte, pieceSize)
		for {
			n, err := conn.Read(buf)
			if n > 0 && stream.Send(&apipb.Chunk{Data: buf[:n]}) != nil || err != nil {
				return
			}
		}
	})
	err := copyOut(conn, stream, func() {})
	select {
	case <-gone:
		return nil
	default:
		return err
	}
}
