package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quorate/cluster/client"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// callTimeout limits one request to clusterd when --timeout is not given. Commands that show
// progress have no limit.
const callTimeout = 4 * time.Minute

// app is one run of clusterctl: its input and output, and the values of the global flags.
type app struct {
	in       io.Reader
	out, err io.Writer
	now      func() time.Time
	zone     *time.Location
	system   string // as in runtime.GOOS

	output outputFormat
	socket string
	// clusterName is the name or address of a remote cluster.
	clusterName string
	access      *client.Config // access file of the remote cluster; nil on a node
	timeout     time.Duration
	asOwner     bool
	// started is set once the command runs. It distinguishes command failures from usage errors.
	started bool
}

func newApp(in io.Reader, out, err io.Writer) *app {
	return &app{in: in, out: out, err: err, now: time.Now, zone: time.Local, system: runtime.GOOS, output: formatTable}
}

// execute runs one command line and returns the exit status.
func (a *app) execute(ctx context.Context, args []string) int {
	root := a.root()
	root.SetArgs(args)
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	called, err := root.ExecuteContextC(ctx)
	if err == nil {
		return client.ExitDone
	}
	var status *statusError
	switch {
	case errors.As(err, &status):
		a.printError(status.text)
		return status.status
	case !a.started:
		a.printError(err.Error())
		fmt.Fprintf(a.err, "Usage: %s\nSee `%s --help`.\n", called.UseLine(), called.CommandPath())
		return client.ExitUsage
	}
	code, text := client.Explain(err)
	a.printError(text)
	if a.asJSON() {
		a.printErrorCode(err)
	}
	return code
}

// errorJSON follows the sentence of an error that has a code, on a line of its own.
type errorJSON struct {
	Error     string             `json:"error"`
	CodedText *messagepb.Message `json:"coded_error"`
	Field     string             `json:"field,omitempty"`
	Action    string             `json:"action,omitempty"`
}

// printErrorCode writes to stderr, because a script may read stdout without checking the exit status.
func (a *app) printErrorCode(err error) {
	text := rpcerr.TextOf(err)
	if !text.IsCoded() {
		return
	}
	out := errorJSON{Error: text.String(), CodedText: messagepb.Of(text), Field: text.Field()}
	if actions := catalog.English().Actions(text.Message()); len(actions) > 0 {
		out.Action = actions[0].Command
	}
	line, _ := json.Marshal(out) // it has only texts and numbers
	_ = printText(a.err, string(line)+"\n")
}

func (a *app) printError(text string) { _ = printText(a.err, "clusterctl: "+text+"\n") }

// statusError is an error that carries the program's exit status.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// usage reports wrong usage that cobra does not detect.
func usage(format string, args ...any) error {
	return &statusError{client.ExitUsage, fmt.Sprintf(format, args...)}
}

// runner is the part of a command that runs once there is a connection to clusterd.
type runner func(ctx context.Context, c *client.Client, args []string) error

// once returns a cobra RunE for a runner that sends a single request, with the default timeout.
func (a *app) once(run runner) func(*cobra.Command, []string) error {
	return a.with(callTimeout, run)
}

// long returns a cobra RunE for a runner that shows progress and therefore has no default timeout.
func (a *app) long(run runner) func(*cobra.Command, []string) error { return a.with(0, run) }

func (a *app) with(limit time.Duration, run runner) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.started = true
		if a.timeout > 0 {
			limit = a.timeout
		}
		c, err := a.connect()
		if err != nil {
			return err
		}
		defer c.Close()
		ctx := cmd.Context()
		if err := a.confirmOwner(ctx, c); err != nil { // the time limit begins after the typing
			return err
		}
		if limit > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, limit)
			defer cancel()
		}
		err = run(ctx, c, args)
		switch {
		case a.access == nil:
			return err
		case err != nil:
			return c.Diagnose(ctx, err)
		}
		a.renew(cmd.Context(), c)
		return nil
	}
}

// terminal returns the file descriptor of x and reports whether x is a terminal.
func terminal(x any) (int, bool) {
	if l, ok := x.(*lines); ok {
		return terminal(l.w)
	}
	f, ok := x.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0, false
	}
	return int(f.Fd()), true
}
