package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quorate/cluster/client"
)

// maxTypedLine limits an answer to a prompt, in bytes.
const maxTypedLine = 4096

// promptLine asks a question on standard error, and reads one line from standard input. A hidden answer is not
// echoed by a terminal.
func (a *app) promptLine(ctx context.Context, question string, hidden bool) (string, error) {
	_ = printText(a.err, question)
	read := func() ([]byte, error) { return readLine(a.in) }
	if fd, isTerminal := terminal(a.in); isTerminal && hidden {
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer func() { // an interrupt must not leave the echo off
			_ = term.Restore(fd, state)
			_ = printText(a.err, "\n")
		}()
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	} else if !isTerminal {
		defer func() { _ = printText(a.err, "\n") }()
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", errors.New("interrupted, and nothing was done")
	case err := <-done:
		if errors.Is(err, io.EOF) {
			return "", usage("nothing was typed, so nothing was done: --help shows the flags for scripts")
		}
		// Windows PowerShell can begin piped text with a byte order mark.
		return strings.TrimPrefix(strings.TrimSuffix(string(line), "\r"), "\ufeff"), err
	}
}

// readLine reads single bytes, so that it consumes nothing of the next answer.
func readLine(in io.Reader) (line []byte, err error) {
	for next := make([]byte, 1); len(line) <= maxTypedLine; line = append(line, next[0]) {
		if _, err := io.ReadFull(in, next); errors.Is(err, io.EOF) && len(line) > 0 || err == nil && next[0] == '\n' {
			return line, nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("the answer has more than %d bytes", maxTypedLine)
}

// askNewPassword asks for a password twice.
func (a *app) askNewPassword(ctx context.Context) (string, error) {
	password, err := a.promptLine(ctx, "New password: ", true)
	if err != nil {
		return "", err
	}
	again, err := a.promptLine(ctx, "Repeat the password: ", true)
	if err == nil && again != password {
		err = usage("the two passwords differ, so nothing was done")
	}
	return password, err
}

// confirmOwner asks for an owner's credentials if --as-owner is given. Root on a node needs none.
func (a *app) confirmOwner(ctx context.Context, c *client.Client) error {
	if !a.asOwner || a.access == nil {
		return nil
	}
	password, err := a.promptLine(ctx, "Your password: ", true)
	if err != nil {
		return err
	}
	code, err := a.promptLine(ctx, "Code of your second factor: ", false)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return c.ConfirmOwner(ctx, password, code)
}

// passwordFlags are the ways to give a new password. It is never an argument, which other users could see.
type passwordFlags struct {
	ask  bool
	file string
}

func (p *passwordFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.ask, "ask-password", false, "ask for the user's password")
	cmd.Flags().StringVar(&p.file, "password-file", "", "`file` with the user's password, or - for standard input")
	cmd.MarkFlagsMutuallyExclusive("ask-password", "password-file")
}

func (p *passwordFlags) given() bool { return p.ask || p.file != "" }

func (p *passwordFlags) read(ctx context.Context, a *app) (string, error) {
	if p.ask {
		return a.askNewPassword(ctx)
	}
	return secretIn(p.file, a.in)
}
