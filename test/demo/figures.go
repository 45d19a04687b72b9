package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// failover holds the duration of each failover step after the power cut.
type failover struct {
	// detect is the time until the node was declared dead. arbitrate is the part of it that the witness
	// needed to change hosts, or 0.
	detect, arbitrate time.Duration
	// fence is the time until the node was fenced, place until the VM had a new owner, and start until its
	// process ran.
	fence, place, start time.Duration
}

func (f failover) total() time.Duration { return f.detect + f.fence + f.place + f.start }

// event holds the fields of `clusterctl events -o json` that the demo reads.
type event struct {
	AtMs    int64  `json:"at_ms"`
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// breakDown finds the failover's steps in the events after the cut. The nodes of
// the lab and the demo share one clock.
func breakDown(cut time.Time, lines []byte) (failover, error) {
	var f failover
	last, next := cut, 0
	steps := []struct {
		kind, subject, ends string
		took                *time.Duration
	}{
		{"node-down", second, "", &f.detect},
		{"node-fenced", second, "", &f.fence},
		{"group-moved", machine, "", &f.place},
		{"group-state", machine, " is online on " + first, &f.start},
	}
	for dec := json.NewDecoder(bytes.NewReader(lines)); next < len(steps); {
		var e event
		if err := dec.Decode(&e); errors.Is(err, io.EOF) {
			return failover{}, fmt.Errorf("the events lack %s of %s after the power cut", steps[next].kind, steps[next].subject)
		} else if err != nil {
			return failover{}, fmt.Errorf("read the events: %w", err)
		}
		at := time.UnixMilli(e.AtMs)
		if at.Before(cut.Truncate(time.Millisecond)) {
			continue
		}
		if e.Kind == "witness-hosted" && e.Subject == first && next == 0 {
			f.arbitrate = at.Sub(cut)
		}
		if s := steps[next]; e.Kind == s.kind && e.Subject == s.subject && strings.HasSuffix(e.Text, s.ends) {
			*s.took = at.Sub(last)
			last = at
			next++
		}
	}
	return f, nil
}

func ms(d time.Duration) string { return fmt.Sprintf("%5d ms", d.Milliseconds()) }

// figures prints the measurements.
func (d *demo) figures(m moved, f failover, w writes) {
	arbitrate := "not needed: " + first + " already hosted the witness"
	if f.arbitrate > 0 {
		arbitrate = "finished " + strings.TrimSpace(ms(f.arbitrate)) + " after the power cut, during detection"
	}
	d.title("Results")
	fmt.Fprintf(d.out, `
Live migration        %s in total, paused for %s
Failover, from the power cut to the VM's restart
                      %s in total
    detect            %s   %s stopped responding on every path
    arbitrate         %s
    fence             %s   its key was removed from the volume, and its lease expired
    place             %s   the cluster chose and committed a new owner
    start             %s   QEMU started on %s
Acknowledged writes   %d, up to write %d, across %d boots; none lost
`, m.total, m.pause, ms(f.total()), ms(f.detect), second, arbitrate, ms(f.fence), ms(f.place), ms(f.start), first, w.acknowledged,
		w.last, w.starts)
	fmt.Fprint(d.out, `
About the pause: without KVM, QEMU 7.2 loses changes that a running guest makes
to its memory during a migration (docs/reference/compatibility.md). In that case Quorate pauses
the VM for the whole copy. With KVM, or with QEMU 9.0 or later, the VM keeps running
during the copy and is paused only to transfer the last changes.
`)
}
