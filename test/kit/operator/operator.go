// Package operator plays the user of an appliance's dialogue, on an emulated serial terminal.
package operator

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gdamore/tcell/v2"

	"quorate/test/kit/terminal"
	"quorate/test/kit/wait"
	"quorate/ui/appliance/dialog"
)

// line is the program's end of the connection.
type line struct{ net.Conn }

func (l line) Start() error      { return l.SetReadDeadline(time.Time{}) }
func (l line) Drain() error      { return l.SetReadDeadline(time.Now()) }
func (line) Stop() error         { return nil }
func (line) NotifyResize(func()) {}

func (line) WindowSize() (tcell.WindowSize, error) {
	return tcell.WindowSize{Width: 80, Height: 24}, nil
}

// Operator is the user's end.
type Operator struct {
	*terminal.Terminal
	t *testing.T
}

// Start runs a dialogue on a VT220 until the test ends.
func Start(t *testing.T, run func(context.Context, *dialog.Terminal) error) Operator {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	near, far := net.Pipe()
	user := Operator{terminal.Attach(near), t}
	info, err := tcell.LookupTerminfo("vt220")
	must(err)
	screen, err := tcell.NewTerminfoScreenFromTtyTerminfo(line{far}, info)
	must(err)
	display, err := dialog.On(screen)
	must(err)
	result := make(chan error, 1)
	go func() { result <- run(t.Context(), display) }()
	t.Cleanup(func() {
		defer display.Close()
		must(<-result)
	})
	return user
}

// Do types keys, and waits until the screen has all texts, however they are wrapped. It logs the screen.
func (o Operator) Do(keys string, texts ...string) {
	o.t.Helper()
	o.Type(keys)
	for _, text := range texts {
		if !wait.True(wait.Limit, func() bool { return strings.Contains(strings.Join(strings.Fields(o.Text()), " "), text) }) {
			o.t.Fatalf("after %q the screen lacks %q:\n%s", keys, text, o.Text())
		}
	}
	o.t.Logf("after %q:\n%s", keys, o.Text())
}
