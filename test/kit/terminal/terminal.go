// Package terminal emulates the terminal at the other end of a serial line, for tests of full-screen programs.
package terminal

import (
	"bufio"
	"io"
	"strings"

	"github.com/hinshun/vt10x"
)

// Keys for Type. The program takes Escape for the start of a sequence if another key follows at once, so wait for its effect.
const (
	Enter     = "\r"
	Escape    = "\x1b"
	Up        = "\x1b[A"
	Down      = "\x1b[B"
	Redraw    = "\x0c"
	ClearLine = "\x15"
)

// Terminal has 80 columns and 24 lines.
type Terminal struct {
	conn   io.Writer
	screen vt10x.Terminal
}

// Attach displays the output of conn until conn is closed.
func Attach(conn io.ReadWriter) *Terminal {
	t := &Terminal{conn, vt10x.New(vt10x.WithSize(80, 24))}
	go func() {
		output := bufio.NewReader(conn)
		for {
			if t.screen.Parse(output) != nil {
				return
			}
		}
	}()
	return t
}

// Text returns the lines on the screen, without trailing spaces.
func (t *Terminal) Text() string {
	var text strings.Builder
	for line := range strings.Lines(t.screen.String()) {
		text.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	return text.String()
}

// Type sends keys. As on a real line, they are lost if the other end is gone.
func (t *Terminal) Type(keys string) { _, _ = io.WriteString(t.conn, keys) }
