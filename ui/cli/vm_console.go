package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

const (
	// endKey is Ctrl-], which closes the console.
	endKey = 0x1d
	// pieceSize limits how much input is sent at once.
	pieceSize = 16 << 10
)

type cmdVMConsole struct{ app *app }

func (c *cmdVMConsole) command() *cobra.Command {
	return &cobra.Command{
		Use: "console NAME", Short: "Connect to a VM's serial console", Args: cobra.ExactArgs(1),
		Long: `Connects this terminal to a VM's serial console, on whichever node the VM runs. Ctrl-] closes it.

Input can also come from a pipe. The console then stays open after the end of the input, until
--timeout expires, you interrupt the command, or the VM closes the console.`,
		Example:           "  clusterctl vm console vWS08-SQL01\n  echo uptime | clusterctl vm console web1 --timeout 5s",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
}

func (c *cmdVMConsole) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.app.asJSON() {
		return usage("console has no JSON output: use `clusterctl vm show --log -o json` for the console log")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := cl.Cluster.VmConsole(ctx)
	defer closeOnCancel(ctx, stream)()
	if err := send(stream, &apipb.Chunk{Name: args[0]}); err != nil {
		return err
	}
	if fd, is := terminal(c.app.in); is {
		fmt.Fprintf(c.app.err, "Console of %s; press Ctrl-] to close it.\n", args[0])
		old, err := term.MakeRaw(fd)
		if err != nil {
			return fmt.Errorf("switch the terminal to raw mode: %w", err)
		}
		defer func() { _ = term.Restore(fd, old) }()
	}
	ended := make(chan struct{})
	// This goroutine may block for ever in a read from the terminal. The process exits before that matters.
	go func() {
		if sendKeys(c.app.in, stream) {
			close(ended)
			cancel()
		}
	}()
	err := copyOut(c.app.out, stream, func() {
		fmt.Fprintf(c.app.err, "Another program has the console of %s open. You will be connected when that program closes it.\r\n", args[0])
	})
	select {
	case <-ended:
		return nil
	default:
		return err
	}
}

// closeOnCancel closes a stream when its context is done, because HTTP/2 does not notice the cancellation
// while it waits for more request data. The returned function stops the watch.
func closeOnCancel(ctx context.Context, stream *piecesStream) func() bool {
	return context.AfterFunc(ctx, func() { _ = stream.CloseRequest() })
}

// send sends one piece of input. If the other side has closed the stream, it returns its error.
func send(stream *piecesStream, p *apipb.Chunk) error {
	err := stream.Send(p)
	if errors.Is(err, io.EOF) {
		_, err = stream.Receive()
	}
	return err
}

type piecesStream = connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]

// sendKeys forwards typed keys and reports whether endKey was pressed.
func sendKeys(in io.Reader, stream *piecesStream) bool {
	buf := make([]byte, pieceSize)
	for {
		n, err := in.Read(buf)
		data := buf[:n]
		i := bytes.IndexByte(data, endKey)
		if i >= 0 {
			data = data[:i]
		}
		if len(data) > 0 && stream.Send(&apipb.Chunk{Data: data}) != nil {
			return false
		}
		if i >= 0 {
			return true
		}
		if err != nil {
			return false
		}
	}
}

// copyOut writes the VM's output until the stream ends. It calls held if another program has the console
// open.
func copyOut(out io.Writer, stream *piecesStream, held func()) error {
	for {
		p, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case p.Held:
			held()
		}
		if _, err := out.Write(p.Data); err != nil {
			return err
		}
	}
}
