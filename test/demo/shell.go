package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"quorate/test/lab"
	"quorate/test/lab/box"
)

// demo holds the state of one run of the demo.
type demo struct {
	out      io.Writer
	lab      *lab.Lab
	image    string // the VM's image on this host, which the nodes also see
	begin    time.Time
	consoles *consoles
}

// title prints a section heading.
func (d *demo) title(text string) {
	fmt.Fprintf(d.out, "\n== %s  [%.0f s]\n", text, time.Since(d.begin).Seconds())
}

// say prints a line of the demo's commentary.
func (d *demo) say(format string, a ...any) { fmt.Fprintf(d.out, "   "+format+"\n", a...) }

// typed prints a command as it would be typed at a prompt.
func (d *demo) typed(host string, argv ...string) {
	fmt.Fprintf(d.out, "\n%s# %s\n", host, strings.Join(argv, " "))
}

// ctl shows and runs a clusterctl command on s1, prints its output, and returns its standard output. A
// nonzero exit status is an error.
func (d *demo) ctl(ctx context.Context, args ...string) (string, error) {
	return d.ctlOn(ctx, first, args...)
}

// ctlOn is like ctl for any host of the lab.
func (d *demo) ctlOn(ctx context.Context, host string, args ...string) (string, error) {
	argv := append([]string{"clusterctl"}, args...)
	d.typed(host, argv...)
	var text bytes.Buffer
	both := io.MultiWriter(d.out, &text)
	code, err := d.lab.Exec(ctx, host, argv, box.Stdio{Out: both, Err: d.out})
	if err == nil && code != 0 {
		err = fmt.Errorf("`%s` on %s exited with status %d", strings.Join(argv, " "), host, code)
	}
	return text.String(), err
}

// ask runs a clusterctl command on s1 without showing it. The error includes the command's error output.
func (d *demo) ask(ctx context.Context, args ...string) ([]byte, error) {
	var out, complaint bytes.Buffer
	argv := append([]string{"clusterctl"}, args...)
	code, err := d.lab.Exec(ctx, first, argv, box.Stdio{Out: &out, Err: &complaint})
	if err == nil && code != 0 {
		err = fmt.Errorf("`%s` on %s exited with status %d: %s", strings.Join(argv, " "), first, code, strings.TrimSpace(complaint.String()))
	}
	return out.Bytes(), err
}

// pollInterval is the interval at which conditions are polled.
const pollInterval = 100 * time.Millisecond

// until polls a condition, which returns "" when it holds and otherwise the reason why not.
func until(ctx context.Context, limit time.Duration, what string, holds func(context.Context) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var last string
	for {
		against, err := holds(ctx)
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("waiting until %s: %w", what, err)
		}
		if err == nil && against == "" {
			return nil
		}
		if err == nil {
			last = against
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting up to %v until %s (last status: %s): %w", limit, what, last, ctx.Err())
		case <-poll.C:
		}
	}
}
