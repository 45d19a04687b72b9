//go:build cgo

package iscsi

import (
	"bytes"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt/tgttest"
)

// Bytes of a SCSI Response or Data-In (RFC 7143 sections 11.4, 11.7).
const (
	flagsAt, responseAt, statusAt, offsetAt, residualAt = 1, 2, 3, 40, 44
	final, overflow, underflow, hasStatus               = 0x80, 0x04, 0x02, 0x01
)

// oddEnd is a way in which a target ends a transfer.
type oddEnd struct {
	name string
	read bool
	// change gets each PDU with which the target responds to the transfer.
	change func(p, command tgttest.PDU) tgttest.PDU
	// want is in the error. If it is empty, the transfer succeeds.
	want string
	// certain means that the error says that a write can no longer take effect.
	certain bool
	// endsSession means that the initiator must log in again.
	endsSession bool
}

func onStatus(change func(p, command tgttest.PDU) tgttest.PDU) func(p, command tgttest.PDU) tgttest.PDU {
	return func(p, command tgttest.PDU) tgttest.PDU {
		if p.Opcode() == tgttest.OpResponse || p.Opcode() == tgttest.OpDataIn && p[flagsAt]&hasStatus != 0 {
			return change(p, command)
		}
		return p
	}
}

func setByte(at int, value byte) func(p, command tgttest.PDU) tgttest.PDU {
	return onStatus(func(p, _ tgttest.PDU) tgttest.PDU { p[at] = value; return p })
}

func residual(flag byte) func(p, command tgttest.PDU) tgttest.PDU {
	return onStatus(func(p, _ tgttest.PDU) tgttest.PDU {
		p[flagsAt] |= flag
		p.SetWord(residualAt, 512)
		return p
	})
}

// asResponse turns a PDU of the target into a SCSI Response with the status GOOD.
func asResponse(p tgttest.PDU) tgttest.PDU {
	p = p.WithData(nil)
	p[0] = tgttest.OpResponse
	p[flagsAt] = final
	p[responseAt] = 0
	p[statusAt] = 0
	clear(p[36:48])
	return p
}

func sense(code, key byte) func(p, command tgttest.PDU) tgttest.PDU {
	return onStatus(func(p, _ tgttest.PDU) tgttest.PDU {
		p[statusAt] = 0x02
		return p.WithData([]byte{0, 18, code, 0, key, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0x5d, 0, 0, 0, 0, 0})
	})
}

func reject(counted bool) func(p, command tgttest.PDU) tgttest.PDU {
	return onStatus(func(p, command tgttest.PDU) tgttest.PDU {
		r := p.Unsolicited(tgttest.OpReject).WithData(command[:48])
		r[responseAt] = 0x09
		if !counted {
			r.SetWord(tgttest.AtExpCmdSN, command.Word(24))
		}
		return r
	})
}

func event(code byte) func(p, command tgttest.PDU) tgttest.PDU {
	return onStatus(func(p, _ tgttest.PDU) tgttest.PDU {
		message := p.Unsolicited(tgttest.OpAsync)
		message[36] = code
		return message
	})
}

var oddEnds = []oddEnd{
	{name: "target failure", change: setByte(responseAt, 0x01), want: "failure of its own (iSCSI response 0x01)"},
	{name: "vendor's response", change: setByte(responseAt, 0x80), want: "iSCSI response 0x80"},
	{name: "target failure of a read", read: true, want: "iSCSI response 0x01", change: onStatus(func(p, _ tgttest.PDU) tgttest.PDU {
		p = asResponse(p)
		p[responseAt] = 0x01
		return p
	})},
	{name: "write with an underflow", change: residual(underflow), want: "another amount of data"},
	{name: "write with an overflow", change: residual(overflow), want: "another amount of data"},
	{name: "read with an underflow", read: true, change: residual(underflow), want: "another amount of data"},
	{name: "read with an overflow", read: true, change: residual(overflow), want: "another amount of data"},
	{name: "success before the data of a write", want: "another amount of data", change: func(p, _ tgttest.PDU) tgttest.PDU {
		return asResponse(p) // instead of the R2T
	}},
	{name: "success without some data of a read", read: true, want: "another amount of data", change: onStatus(
		func(p, _ tgttest.PDU) tgttest.PDU { return asResponse(p) })},
	{name: "data of a read twice", read: true, want: "another amount of data", change: func(p, _ tgttest.PDU) tgttest.PDU {
		if p.Opcode() == tgttest.OpDataIn {
			p.SetWord(offsetAt, 0)
		}
		return p
	}},
	{name: "check condition without sense data", change: setByte(statusAt, 0x02), want: "sense key 0, 00/00", certain: true},
	{name: "recovered error", change: sense(0x70, 1)},
	{name: "deferred recovered error", change: sense(0x71, 1), want: "sense key 1", certain: true},
	{name: "unknown status", change: setByte(statusAt, 0x7e), want: "no path", endsSession: true},
	{name: "response that is not final", change: setByte(flagsAt, 0), want: "no path", endsSession: true},
	{name: "reject", change: reject(true), want: "rejected the command (iSCSI reason 0x09)"},
	{name: "reject of a command that was not counted", change: reject(false), want: "rejected the command", endsSession: true},
	{name: "request to log out", change: event(1), want: "no path", endsSession: true},
	{name: "request to negotiate again", change: event(4), want: "no path", endsSession: true},
	{name: "unknown event", change: event(0x55), want: "no path", endsSession: true},
}

// relayWith returns a portal at which the first READ or WRITE after armed is set ends in an odd way.
func (e oddEnd) relayWith(t *testing.T, portal string, armed *atomic.Bool) string {
	t.Helper()
	return tgttest.Relay(t, portal, func() tgttest.Filter {
		var command atomic.Pointer[tgttest.PDU]
		return tgttest.Filter{
			ToTarget: func(p tgttest.PDU) (forward, reply tgttest.PDU) {
				if p.Opcode() == tgttest.OpCommand && (p[32] == 0x88 || p[32] == 0x8a) && armed.CompareAndSwap(true, false) {
					command.Store(&p)
				}
				return p, nil
			},
			ToInitiator: func(p tgttest.PDU) tgttest.PDU {
				if c := command.Load(); c != nil && p.Word(tgttest.AtTaskTag) == c.Word(tgttest.AtTaskTag) {
					return e.change(p, *c)
				}
				return p
			},
		}
	})
}

// TestOddEndsOfATransfer checks that only a transfer that the target has completed counts as a success, and that the
// LUN can be used afterwards.
func TestOddEndsOfATransfer(t *testing.T) {
	onlyOnTgt(t)
	_, direct := startTarget(t)
	direct.Timeout = time.Minute / 2
	for _, e := range oddEnds {
		t.Run(e.name, func(t *testing.T) {
			ctx, o := testContext(t), direct
			var armed atomic.Bool
			o.Portal = e.relayWith(t, o.Portal, &armed)
			l, err := Open(ctx, o)
			must(t, err)
			defer l.Close()
			armed.Store(true)
			transfer, data := l.WriteAt, bytes.Repeat([]byte{7}, 512<<10) // two Data-In PDUs, and at least one R2T
			if e.read {
				transfer = l.ReadAt
			}
			switch err := transfer(ctx, data, 0); {
			case e.want == "":
				must(t, err)
			case err == nil || !strings.Contains(err.Error(), e.want) || disk.Uncertain(err) == e.certain:
				t.Fatalf("transfer = %v, uncertain: %v; want an error with %q, uncertain: %v", err, disk.Uncertain(err), e.want, !e.certain)
			}
			if e.endsSession {
				wait.For(t, "there is a new session", func() bool { return l.(disk.Sessioned).Session() == 2 })
				var attention *disk.AttentionError
				if err := l.ReadAt(ctx, data, 0); !errors.As(err, &attention) {
					t.Fatalf("first ReadAt on the new session = %v, want a unit attention", err)
				}
				return
			}
			if err := l.ReadAt(ctx, data, 0); err != nil || l.(disk.Sessioned).Session() != 1 {
				t.Errorf("next ReadAt = %v on session %d, want nil on the first session", err, l.(disk.Sessioned).Session())
			}
		})
	}
}
