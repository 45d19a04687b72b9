package kit

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// lineInterval is how often a line of progress is printed if the output is not a terminal.
const lineInterval = time.Second

// ProgressLine is a line of progress. On a terminal it is updated in place; elsewhere a new line is
// printed when the topic changes, and every lineInterval.
type ProgressLine struct {
	w          io.Writer
	OnTerminal bool
	now        func() time.Time
	topic      string
	last       time.Time
	shown      bool
}

// NewProgressLine returns a line of progress that writes to w.
func (a *App) NewProgressLine(w io.Writer) *ProgressLine {
	_, is := TerminalFD(w)
	return &ProgressLine{w: w, OnTerminal: is, now: a.Now}
}

// Update shows text as the current progress.
func (l *ProgressLine) Update(topic, text string) {
	text = strings.TrimRight(Sanitize(text), " ")
	if l.OnTerminal {
		fmt.Fprintf(l.w, "\r\x1b[K%s", text)
		l.shown = true
		return
	}
	if now := l.now(); topic != l.topic || now.Sub(l.last) >= lineInterval {
		l.topic, l.last = topic, now
		fmt.Fprintln(l.w, text)
	}
}

// Clear removes the line from a terminal.
func (l *ProgressLine) Clear() {
	if l.shown {
		fmt.Fprint(l.w, "\r\x1b[K")
		l.shown = false
	}
}

// SyncWriter lets several goroutines write whole lines to one writer.
type SyncWriter struct {
	mu     sync.Mutex
	Writer io.Writer
}

// Write implements io.Writer.
func (l *SyncWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Writer.Write(b)
}

// PrintSteps prints the steps of a long command as they happen.
func (a *App) PrintSteps(stream *connect.ServerStreamForClient[apipb.Progress]) error {
	defer func() { _ = stream.Close() }()
	done := false
	for stream.Receive() {
		p := stream.Msg()
		done = done || p.Done
		if a.WantsJSON() {
			if err := a.PrintJSONLine(MessageJSON(p)); err != nil {
				return err
			}
			continue
		}
		if p.Detail != "" {
			a.Printf("%-8s  %s\n", Sanitize(p.Step), Sanitize(p.Detail))
		}
		if p.Warning != "" {
			a.Printf("%-8s  warning: %s\n", Sanitize(p.Step), Sanitize(p.Warning))
		}
	}
	if err := stream.Err(); err != nil {
		return err
	}
	return CheckStreamComplete(done)
}
