// Package dialog shows one page at a time on a server's screen or serial console, and returns the user's answer.
//
// A dialogue is a sequence of calls, so keys that are typed ahead reach the next page. Pages fit 80 by 24 characters, use only ASCII,
// and need no colours. No key ends the program.
package dialog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/gdamore/tcell/v2"
)

const (
	refreshInterval = 500 * time.Millisecond
	// redrawAfter is the pause after which a key redraws the screen, because its user may only now have connected.
	redrawAfter = 20 * time.Second
)

var (
	// ErrBack means that the user has pressed Escape.
	ErrBack = errors.New("back")
	// ErrInterrupted means that Terminal.Interrupt has ended a page.
	ErrInterrupted = errors.New("interrupted")
)

// Terminal is the display and keyboard of a dialogue. Only one goroutine may use it.
type Terminal struct {
	// Heading is at the top of each page.
	Heading string
	// Interrupt is polled with the time since the last key. It may be nil.
	Interrupt func(idle time.Duration) bool

	screen    tcell.Screen
	events    chan tcell.Event
	title     string
	lastKey   tcell.Key
	lastInput time.Time
}

// Open takes over the controlling terminal.
func Open() (*Terminal, error) {
	// tcell assumes 25 lines if the kernel knows no size, as with a serial port.
	if os.Getenv("TERM") != "linux" {
		if err := os.Setenv("LINES", "24"); err != nil {
			return nil, err
		}
	}
	screen, err := tcell.NewScreen()
	if err != nil {
		return nil, fmt.Errorf("open the terminal: %w", err)
	}
	return On(screen)
}

// On takes over a screen.
func On(screen tcell.Screen) (*Terminal, error) {
	if err := screen.Init(); err != nil {
		return nil, fmt.Errorf("open the terminal: %w", err)
	}
	const typeAhead = 4096
	t := &Terminal{screen: screen, events: make(chan tcell.Event, typeAhead), lastInput: time.Now()}
	go screen.ChannelEvents(t.events, nil)
	return t, nil
}

// Close restores the terminal's mode.
func (t *Terminal) Close() { t.screen.Fini() }

// Lend gives the terminal to another program while run is in progress.
func (t *Terminal) Lend(run func() error) error {
	if err := t.screen.Suspend(); err != nil {
		return err
	}
	err := run()
	t.title = ""
	return errors.Join(err, t.screen.Resume())
}

// Busy shows a text and returns at once.
func (t *Terminal) Busy(title, text string) {
	t.draw(&Page{Title: title, Text: text, Help: "Please wait"})
}

// Tell shows a text until the user presses Enter or Escape.
func (t *Terminal) Tell(ctx context.Context, title, text string) error {
	err := t.Show(ctx, &Page{Title: title, Text: text, Help: "Enter: continue"})
	if errors.Is(err, ErrBack) {
		return nil
	}
	return err
}

// Confirm returns ErrBack unless the user chooses the action, which is not the default.
func (t *Terminal) Confirm(ctx context.Context, title, text, action string) error {
	page := &Page{Title: title, Text: text, Items: []string{"Back", action}}
	err := t.Show(ctx, page)
	if err == nil && page.Selected == 0 {
		return ErrBack
	}
	return err
}

// Show returns nil when the user has submitted the page, and its Check has passed.
func (t *Terminal) Show(ctx context.Context, p *Page) error {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	p.refresh()
	for hasChanged := true; ; {
		if hasChanged {
			t.draw(p)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
			if len(t.events) == 0 && t.Interrupt != nil && t.Interrupt(time.Since(t.lastInput)) {
				return ErrInterrupted
			}
			hasChanged = p.refresh()
		case event := <-t.events:
			if done, err := t.handle(event, p); done {
				return err
			}
			hasChanged = true
		}
	}
}

func (t *Terminal) handle(event tcell.Event, p *Page) (done bool, err error) {
	switch event := event.(type) {
	case nil:
		return true, io.EOF
	case *tcell.EventError:
		return true, fmt.Errorf("read the terminal: %w", event)
	case *tcell.EventKey:
		key, previous := event.Key(), t.lastKey
		if key == tcell.KeyCtrlL || time.Since(t.lastInput) > redrawAfter {
			t.title = ""
		}
		t.lastKey, t.lastInput = key, time.Now()
		switch key {
		case tcell.KeyCtrlL:
		case tcell.KeyEscape:
			return true, ErrBack
		case tcell.KeyCtrlJ, tcell.KeyLF: // terminals send CR, LF or both for Enter
			return previous != tcell.KeyEnter && p.submit(), nil
		case tcell.KeyEnter:
			return p.submit(), nil
		default:
			p.press(event)
		}
	}
	return false, nil
}

// ErrSkipped is returned by a step that has nothing to ask.
var ErrSkipped = errors.New("skipped")

// Steps runs steps in order. After ErrBack it repeats the last step that has asked something, or returns ErrBack if there is none.
func Steps(ctx context.Context, steps ...func(context.Context) error) error {
	for at, direction := 0, 1; at < len(steps); at += direction {
		if at < 0 {
			return ErrBack
		}
		switch err := steps[at](ctx); {
		case err == nil:
			direction = 1
		case errors.Is(err, ErrBack):
			direction = -1
		case !errors.Is(err, ErrSkipped):
			return err
		}
	}
	return nil
}
