package kit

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

// VNCProxy forwards the connections of VNC viewers from a local port to a VM's screen.
type VNCProxy struct{ listen string }

// AddFlag adds the flag --listen to a command.
func (p *VNCProxy) AddFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.listen, "listen", "127.0.0.1:0", "`address:port` to listen on; port 0 chooses a free one")
	CompleteFlag(cmd, "listen", cobra.NoFileCompletions)
}

// Serve forwards viewers to the screen that find returns, until ctx is done.
func (p *VNCProxy) Serve(ctx context.Context, a *App, find func() (VNCTarget, error)) error {
	addr, err := netip.ParseAddrPort(p.listen)
	if err != nil || !addr.Addr().IsLoopback() {
		return UsageError("--listen %q: use a loopback address with a port, as in 127.0.0.1:5901, because the screen has no password", p.listen)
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
	if a.WantsJSON() {
		if err := a.PrintJSONLine(map[string]string{"vm": to.Name, "address": l.Addr().String()}); err != nil {
			return err
		}
	} else {
		a.Printf("The screen of %s is available at %s; press Ctrl-C to stop.\n", Sanitize(to.Name), l.Addr())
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
				a.PrintError(text)
			}
		})
	}
}

// VNCTarget is the screen of a VM.
type VNCTarget struct {
	Name  string
	Open  func(context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]
	First *apipb.Chunk // identifies the VM in the stream
}

// forward relays data between a viewer and the VM's screen until either side closes.
func (to VNCTarget) forward(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer conn.Close()
	stream := to.Open(ctx)
	defer CloseOnCancel(ctx, stream)()
	if err := SendChunk(stream, to.First); err != nil {
		return err
	}
	var viewer sync.WaitGroup
	defer viewer.Wait()
	defer conn.Close()
	gone := make(chan struct{})
	viewer.Go(func() {
		defer cancel()
		defer close(gone)
		buf := make([]byte, MaxInputChunk)
		for {
			n, err := conn.Read(buf)
			if n > 0 && stream.Send(&apipb.Chunk{Data: buf[:n]}) != nil || err != nil {
				return
			}
		}
	})
	err := CopyOutput(conn, stream, func() {})
	select {
	case <-gone:
		return nil
	default:
		return err
	}
}
