package kit

import (
	"encoding/json"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster/client"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// StatusError is an error that carries the program's exit status.
type StatusError struct {
	status int
	text   string
}

func (e *StatusError) Error() string { return e.text }

// NewStatusError returns an error that ends the program with an exit status of the package client.
func NewStatusError(status int, text string) error { return &StatusError{status, text} }

// UsageError reports wrong usage that cobra does not detect.
func UsageError(format string, args ...any) error {
	return NewStatusError(client.ExitUsage, fmt.Sprintf(format, args...))
}

// NotFoundError returns a not-found error for name that lists the existing names.
func NotFoundError(what, name string, have []string) error {
	text := fmt.Sprintf("there is no %s %q", what, name)
	if len(have) > 0 {
		text += "; available: " + CommaList(have)
	}
	return NewStatusError(client.ExitNotFound, text)
}

// CheckStreamComplete returns an error if a stream ended before the command was complete.
func CheckStreamComplete(done bool) error {
	if !done {
		return NewStatusError(
			client.ExitFailed, "the connection to clusterd ended before the command was complete: see `clusterctl status` for what was done",
		)
	}
	return nil
}

// IsTransient reports whether a call may succeed later: the connection broke, clusterd was stopped, or the cluster is busy with a
// failover. The caller checks its own context.
func IsTransient(err error) bool {
	if _, isCall := errors.AsType[*connect.Error](err); !isCall {
		return false
	}
	switch connect.CodeOf(err) {
	case connect.CodeUnavailable, connect.CodeAborted, connect.CodeDeadlineExceeded, connect.CodeCanceled:
		return true
	}
	return !connect.IsWireError(err)
}

// RewordError changes the text of an error of the API, and keeps its code.
func RewordError(err error, change func(string) string) error {
	if answer, ok := errors.AsType[*connect.Error](err); ok {
		return connect.NewError(answer.Code(), errors.New(change(answer.Message())))
	}
	return err
}

// errorJSON follows the sentence of an error that has a code, on a line of its own.
type errorJSON struct {
	Error     string             `json:"error"`
	CodedText *messagepb.Message `json:"coded_error"`
	Field     string             `json:"field,omitempty"`
	Action    string             `json:"action,omitempty"`
}

// printErrorCode writes to stderr, because a script may read stdout without checking the exit status.
func (a *App) printErrorCode(err error) {
	text := rpcerr.TextOf(err)
	if !text.IsCoded() {
		return
	}
	out := errorJSON{Error: text.String(), CodedText: messagepb.Of(text), Field: text.Field()}
	if actions := catalog.English().Actions(text.Message()); len(actions) > 0 {
		out.Action = actions[0].Command
	}
	line, _ := json.Marshal(out) // it has only texts and numbers
	_ = PrintText(a.Err, string(line)+"\n")
}

// PrintError prints a line to standard error, after the program's name.
func (a *App) PrintError(text string) { _ = PrintText(a.Err, "clusterctl: "+text+"\n") }

// Warn prints a warning to the standard error, which leaves JSON intact.
func (a *App) Warn(format string, args ...any) {
	_ = PrintText(a.Err, "Warning: "+fmt.Sprintf(format, args...)+"\n") // there is no other place to report that
}
