package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// lineInterval is how often a line of progress is printed if the output is not a terminal.
const lineInterval = time.Second

// live is a line of progress. On a terminal it is updated in place; elsewhere a new line is
// printed when the topic changes, and every lineInterval.
type live struct {
	w        io.Writer
	terminal bool
	now      func() time.Time
	topic    string
	last     time.Time
	shown    bool
}

func (a *app) live(w io.Writer) *live {
	_, is := terminal(w)
	return &live{w: w, terminal: is, now: a.now}
}

// update shows text as the current progress.
func (l *live) update(topic, text string) {
	text = strings.TrimRight(clean(text), " ")
	if l.terminal {
		fmt.Fprintf(l.w, "\r\x1b[K%s", text)
		l.shown = true
		return
	}
	if now := l.now(); topic != l.topic || now.Sub(l.last) >= lineInterval {
		l.topic, l.last = topic, now
		fmt.Fprintln(l.w, text)
	}
}

// clear removes the line from a terminal.
func (l *live) clear() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
		l.shown = false
	}
}
