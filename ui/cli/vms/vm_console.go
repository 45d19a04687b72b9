package vms

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// endKey is Ctrl-], which closes the console.
const endKey = 0x1d

type cmdVMConsole struct{ app *kit.App }

func (c *cmdVMConsole) Command() *cobra.Command {
	return &cobra.Command{
		Use: "console NAME", Short: "Connect to a VM's serial console", Args: cobra.ExactArgs(1),
		Long: `Connects this terminal to a VM's serial console, on whichever node the VM runs. Ctrl-] closes it.

Input can also come from a pipe. The console then stays open after the end of the input, until
--timeout expires, you interrupt the command, or the VM closes the console.`,
		Example:           "  clusterctl vm console vWS08-SQL01\n  echo uptime | clusterctl vm console web1 --timeout 5s",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.LongRunning(c.run),
	}
}

func (c *cmdVMConsole) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.app.WantsJSON() {
		return kit.UsageError("console has no JSON output: use `clusterctl vm show --log -o json` for the console log")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := cl.Cluster.VmConsole(ctx)
	defer kit.CloseOnCancel(ctx, stream)()
	if err := kit.SendChunk(stream, &apipb.Chunk{Name: args[0]}); err != nil {
		return err
	}
	if fd, is := kit.TerminalFD(c.app.In); is {
		fmt.Fprintf(c.app.Err, "Console of %s; press Ctrl-] to close it.\n", args[0])
		old, err := term.MakeRaw(fd)
		if err != nil {
			return fmt.Errorf("switch the terminal to raw mode: %w", err)
		}
		defer func() { _ = term.Restore(fd, old) }()
	}
	ended := make(chan struct{})
	// This goroutine may block for ever in a read from the terminal. The process exits before that matters.
	go func() {
		if sendKeys(c.app.In, stream) {
			close(ended)
			cancel()
		}
	}()
	err := kit.CopyOutput(c.app.Out, stream, func() {
		fmt.Fprintf(c.app.Err, "Another program has the console of %s open. You will be connected when that program closes it.\r\n", args[0])
	})
	select {
	case <-ended:
		return nil
	default:
		return err
	}
}

// sendKeys forwards typed keys and reports whether endKey was pressed.
func sendKeys(in io.Reader, stream *kit.ChunkStream) bool {
	buf := make([]byte, kit.MaxInputChunk)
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
