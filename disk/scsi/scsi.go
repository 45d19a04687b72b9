// Package scsi speaks the SCSI commands that a LUN needs (SPC-4, SBC-3) over
// any transport that can carry a CDB: it builds them, reads their answers and
// turns status and sense data into the errors of package disk. Unit makes a
// disk.LUN of a Transport.
//
// It is called by disk/iscsi and disk/block and by nobody else. It opens
// nothing and knows no network. It trusts no target: every length in an answer
// is checked against what was received.
//
// Traps: UNIT ATTENTION that may concern reservations (29/xx, 2a/xx) is never
// retried here, because what to do about it is the gate's decision (disk.Guard).
package scsi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quorate/disk"
)

// Direction is where a command's data goes.
type Direction int

// Directions.
const (
	None Direction = iota
	In             // from the target
	Out            // to the target
)

// Command is one SCSI command.
type Command struct {
	// CDB is 6 to 16 bytes.
	CDB []byte
	// Direction tells what Data is for.
	Direction Direction
	// Data is filled or sent. It belongs to the transport until Do returns.
	Data []byte
	// Patience is for how long its answer is waited for at least; 0 is the transport's own
	// limit. The path is looked after all the same.
	Patience time.Duration
	// Batch is that of a disk.Transfer. Only a Starter's Start uses it.
	Batch *disk.Batch
}

// Result is a command's outcome as the target gave it.
type Result struct {
	// Status is the SCSI status byte (SAM-5 5.3.1).
	Status byte
	// Key, ASC and ASCQ are from the sense data of a CHECK CONDITION.
	Key, ASC, ASCQ byte
	// Moved is how many bytes were received into Data.
	Moved int
}

// SCSI status codes (SAM-5 table 33).
const (
	statusGood         = 0x00
	statusCheck        = 0x02
	statusConditionMet = 0x04
	statusBusy         = 0x08
	statusConflict     = 0x18
	statusTaskSetFull  = 0x28
	statusTaskAborted  = 0x40
)

// Transport carries commands to one logical unit.
type Transport interface {
	// Do carries out one command. Its error is about the path (wrapping
	// disk.ErrPathLost, disk.ErrClosed or the context's), or a
	// *disk.AttentionError for a new session; the target's own verdict is in
	// the Result.
	Do(ctx context.Context, c Command) (Result, error)
	// ResetUnit is LOGICAL UNIT RESET; nil means that it was answered.
	ResetUnit(ctx context.Context) error
	// Close ends the path.
	Close() error
}

// Bounds of the retries inside Run.
const (
	maxAttentions = 8   // unit attentions of no concern to anybody
	maxAborts     = 5   // ABORTED COMMAND: it was not carried out, through no fault of its own
	maxBusy       = 50  // BUSY, TASK SET FULL, or a path that is about to be ready
	busyWait      = 4   // milliseconds after the first BUSY, doubled each time
	busyWaitMax   = 250 // milliseconds
)

// Run carries out a command, again after BUSY, while another controller takes the unit
// over, after ABORTED COMMAND and after unit attentions that concern nobody, and returns
// how many bytes were received. name is what the command is called in errors.
func Run(ctx context.Context, t Transport, name string, c Command) (int, error) {
	attentions, aborts, busy, wait := 0, 0, 0, time.Duration(busyWait)*time.Millisecond
	for {
		r, err := t.Do(ctx, c)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
		switch {
		case r.Status == statusGood || r.Status == statusConditionMet:
			if r.Moved < 0 || r.Moved > len(c.Data) {
				return 0, fmt.Errorf("%s: the target reports that it sent %d bytes, but %d were requested", name, r.Moved, len(c.Data))
			}
			return r.Moved, nil
		case (r.Status == statusBusy || r.Status == statusTaskSetFull || r.soon()) && busy < maxBusy:
			busy++
			if err := sleep(ctx, wait); err != nil {
				return 0, fmt.Errorf("%s: the target is busy: %w", name, err)
			}
			wait = min(2*wait, busyWaitMax*time.Millisecond)
			continue
		case r.Status == statusCheck && r.Key == 6 && !surfaced(r) && attentions < maxAttentions:
			attentions++
			continue
		case r.Status == statusCheck && r.Key == 0xb && !surfaced(r) && aborts < maxAborts:
			aborts++
			continue
		}
		return 0, fmt.Errorf("%s: %w", name, r.err())
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

// surfaced tells which unit attentions the caller must see.
func surfaced(r Result) bool { return r.ASC == 0x29 || r.ASC == 0x2a }

// soon tells whether the unit says that it is busy with something that comes to its end: that it
// is becoming ready (01), changes the state of its paths as while a controller takes over from
// another (0a, SPC-4 5.15.2.7), gets space for a thin unit (14, SBC-3 4.7.3.6), or is formatted,
// rebuilt, checked or the like. The list is that of scsi_io_completion_action in Linux's
// drivers/scsi/scsi_lib.c.
func (r Result) soon() bool {
	return r.notReady(0x01, 0x04, 0x05, 0x06, 0x07, 0x08, 0x09, 0x0a, 0x11, 0x14, 0x1a, 0x1b, 0x1d, 0x24)
}

// notReady tells whether the answer is NOT READY, 04 and one of these.
func (r Result) notReady(ascqs ...byte) bool {
	return r.Status == statusCheck && r.Key == 2 && r.ASC == 0x04 && slices.Contains(ascqs, r.ASCQ)
}

// err is the error of a status that is not good.
func (r Result) err() error {
	switch r.Status {
	case statusConflict:
		return disk.ErrConflict
	case statusTaskAborted:
		// Another initiator's reset or preempt ended the command: the
		// same as the unit attention that follows it.
		return &disk.AttentionError{ASC: 0x29, ASCQ: 0x03}
	case statusCheck:
		sense := &disk.SenseError{Key: r.Key, ASC: r.ASC, ASCQ: r.ASCQ}
		switch {
		case r.Key == 6, r.Key == 0xb && r.ASC == 0x29:
			return &disk.AttentionError{ASC: r.ASC, ASCQ: r.ASCQ}
		case r.soon() || r.notReady(0x0b, 0x0c):
			// Busy for long, in standby or unavailable: it is the path that is of no
			// use, not the unit, and another may do.
			return fmt.Errorf("%w (%s)", disk.ErrNotReady, sense.Error())
		case sense.Unmapped():
			return fmt.Errorf("%w (%s)", disk.ErrNoUnit, sense.Error())
		case r.Key == 7 && r.ASC == 0x27 && r.ASCQ == 0x07: // SPACE ALLOCATION FAILED WRITE PROTECT
			return fmt.Errorf("%w (%w)", disk.ErrNoSpace, sense)
		case r.Key == 5 && r.ASC == 0x20:
			return fmt.Errorf("%w (%w)", disk.ErrUnsupported, sense)
		}
		return sense
	}
	return fmt.Errorf("the target answered with status %#02x", r.Status)
}
