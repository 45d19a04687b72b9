// Package scsi implements the SCSI commands that a LUN needs (SPC-4, SBC-3) over any transport that can carry
// a CDB. It builds the commands, parses the responses, and converts status and sense data to the errors of
// package disk. Unit turns a Transport into a disk.LUN.
//
// Only host/disk/iscsi and host/disk/block call it. It opens no devices or connections. It does not trust the target:
// every length in a response is checked against the bytes received.
//
// Caveats: a UNIT ATTENTION that may concern reservations (29/xx, 2a/xx) is never retried here, because the
// gate (disk.Guard) decides how to handle it.
package scsi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quorate/host/disk"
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
	// Direction is the direction in which Data is transferred.
	Direction Direction
	// Data is filled or sent. It belongs to the transport until Do returns.
	Data []byte
	// Patience is the minimum timeout for the response; 0 uses the transport's timeout. The path is still
	// monitored meanwhile.
	Patience time.Duration
	// Batch is that of a disk.Transfer. Only a Starter's Start uses it.
	Batch *disk.Batch
}

// Result is a command's outcome as the target reported it.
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
	// Do executes one command. An error concerns the path (wrapping disk.ErrPathLost, disk.ErrClosed or the
	// context's error), or is a *disk.AttentionError for a new session. The target's own status is in the
	// Result.
	Do(ctx context.Context, c Command) (Result, error)
	// ResetUnit sends LOGICAL UNIT RESET; nil means that the target acknowledged it.
	ResetUnit(ctx context.Context) error
	// Close closes the path.
	Close() error
}

// Bounds of the retries inside Run.
const (
	maxAttentions = 8   // unit attentions that callers need not see
	maxAborts     = 5   // ABORTED COMMAND: a transient failure, the command was not executed
	maxBusy       = 50  // BUSY, TASK SET FULL, or a path that is about to be ready
	busyWait      = 4   // milliseconds after the first BUSY, doubled each time
	busyWaitMax   = 250 // milliseconds
)

// Run executes a command and returns the number of bytes received. It retries after BUSY, during a controller
// takeover, after ABORTED COMMAND, and after unit attentions that callers need not see. name identifies the
// command in errors.
func Run(ctx context.Context, t Transport, name string, c Command) (int, error) {
	attentions := 0
	aborts := 0
	busy := 0
	wait := time.Duration(busyWait) * time.Millisecond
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
		case (r.Status == statusBusy || r.Status == statusTaskSetFull || r.transientNotReady()) && busy < maxBusy:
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

// surfaced reports whether the caller must see a unit attention.
func surfaced(r Result) bool { return r.ASC == 0x29 || r.ASC == 0x2a }

// transientNotReady reports whether the unit is temporarily busy: becoming ready (01), changing its path
// states as during a controller takeover (0a, SPC-4 5.15.2.7), allocating space for a thin unit (14, SBC-3
// 4.7.3.6), or being formatted, rebuilt, checked or the like. The list is that of scsi_io_completion_action
// in Linux's drivers/scsi/scsi_lib.c.
func (r Result) transientNotReady() bool {
	return r.notReady(0x01, 0x04, 0x05, 0x06, 0x07, 0x08, 0x09, 0x0a, 0x11, 0x14, 0x1a, 0x1b, 0x1d, 0x24)
}

// notReady reports whether the result is NOT READY with ASC 04 and one of the given ASCQs.
func (r Result) notReady(ascqs ...byte) bool {
	return r.Status == statusCheck && r.Key == 2 && r.ASC == 0x04 && slices.Contains(ascqs, r.ASCQ)
}

// err returns the error for a status other than GOOD.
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
		case r.transientNotReady() || r.notReady(0x0b, 0x0c):
			// Busy for long, in standby or unavailable: the path is unusable, not the unit, so another path
			// may work.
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
	return fmt.Errorf("the target responded with status %#02x", r.Status)
}
