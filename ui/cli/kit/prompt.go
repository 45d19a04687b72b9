package kit

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"quorate/internal/input/edited"

	"golang.org/x/term"
)

// maxTypedLine limits an answer to a prompt, in bytes.
const maxTypedLine = 4096

// PromptLine asks a question on standard error, and reads one line from standard input. A hidden answer is not
// echoed by a terminal.
func (a *App) PromptLine(ctx context.Context, question string, hidden bool) (string, error) {
	_ = PrintText(a.Err, question)
	read := func() ([]byte, error) { return readLine(a.In) }
	if fd, isTerminal := TerminalFD(a.In); isTerminal && hidden {
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer func() { // an interrupt must not leave the echo off
			_ = term.Restore(fd, state)
			_ = PrintText(a.Err, "\n")
		}()
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	} else if !isTerminal {
		defer func() { _ = PrintText(a.Err, "\n") }()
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
			return "", UsageError("nothing was typed, so nothing was done: --help shows the flags for scripts")
		}
		// Windows PowerShell can begin piped text with a byte order mark.
		return strings.TrimSuffix(string(edited.Text(line)), "\r"), err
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

// ConfirmVMName prints a warning and requires the user to type the VM's name.
func (a *App) ConfirmVMName(machine, warning string) error {
	if a.WantsJSON() {
		return UsageError("nothing was typed, so nothing was done: in scripts, use --yes")
	}
	a.Printf("%sType the VM's name to continue: ", warning)
	line, err := bufio.NewReader(a.In).ReadString('\n')
	if name := strings.TrimSpace(line); !strings.EqualFold(name, machine) || err != nil && name == "" {
		return UsageError("the name does not match, so nothing was done: in scripts, use --yes")
	}
	return nil
}
