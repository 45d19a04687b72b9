package tgttest

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
)

// dropping is a relay to tgt that makes a LOGICAL UNIT RESET silently drop the commands of other nodes, as
// SPC-4 7.5.8 specifies for TAS=0, by withholding the responses.
func dropping(t testing.TB, portal string) string {
	t.Helper()
	return relayTo(t, portal, true)
}

// AnotherPortal is another address by which a target is reached.
func AnotherPortal(t testing.TB, portal string) string {
	t.Helper()
	return relayTo(t, portal, false)
}

func relayTo(t testing.TB, portal string, drops bool) string {
	t.Helper()
	l, err := net.Listen("tcp", freePortal(t))
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{portal: portal, drops: drops, ways: map[*way]bool{}}
	r.work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			r.work.Go(func() { r.serve(c) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		r.mu.Lock()
		r.over = true
		for w := range r.ways {
			w.close()
		}
		r.mu.Unlock()
		r.work.Wait()
	})
	return l.Addr().String()
}

type relay struct {
	portal string
	drops  bool
	work   sync.WaitGroup

	mu sync.Mutex
	// All below is guarded by mu.
	ways map[*way]bool
	over bool
}

// way is one initiator connection. All fields except its two ends are guarded by the relay's mu.
type way struct {
	initiator, target net.Conn
	commands          map[uint32]*command // outstanding commands, by Initiator Task Tag
}

type command struct {
	unit uint64
	sn   uint32 // CmdSN: their order
	// reset means that a reset was sent after this command. Its response is held until it is known which
	// reached the target first.
	reset bool
	held  []byte
}

func (w *way) close() {
	_ = w.initiator.Close()
	_ = w.target.Close()
}

func (r *relay) serve(initiator net.Conn) {
	target, err := net.Dial("tcp", r.portal)
	if err != nil {
		_ = initiator.Close()
		return
	}
	w := &way{initiator: initiator, target: target, commands: map[uint32]*command{}}
	r.mu.Lock()
	r.ways[w] = true
	if r.over {
		w.close()
	}
	r.mu.Unlock()
	r.work.Go(func() {
		defer w.close()
		pass(target, initiator, func(pdu []byte) []byte { return r.asked(w, pdu) })
	})
	pass(initiator, target, func(pdu []byte) []byte { return r.answered(w, pdu) })
	w.close()
	r.mu.Lock()
	delete(r.ways, w)
	r.mu.Unlock()
}

// Operation codes, the function LOGICAL UNIT RESET (RFC 7143 sections 11.2.1.2, 11.5.1), and the
// status that unit attentions come with (SAM-5 5.3.1).
const (
	opCommand, opManage, opResponse, opDataIn = 0x01, 0x02, 0x21, 0x25
	functionReset                             = 5
	checkCondition                            = 0x02
)

// asked records a PDU from an initiator, and returns the data to forward to the target.
func (r *relay) asked(w *way, pdu []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	unit := binary.BigEndian.Uint64(pdu[8:])
	switch op := pdu[0] & 0x3f; {
	case op == opCommand:
		w.commands[binary.BigEndian.Uint32(pdu[16:])] = &command{unit: unit, sn: binary.BigEndian.Uint32(pdu[24:])}
	case op == opManage && r.drops && pdu[1]&0x7f == functionReset:
		for other := range r.ways {
			for _, c := range other.commands {
				c.reset = c.reset || other != w && c.unit == unit
			}
		}
	}
	return pdu
}

// answered records a PDU from the target, and returns the data to forward to the initiator. The first command
// that the target received after the reset gets the unit attention; it and all later ones were not dropped.
func (r *relay) answered(w *way, pdu []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	op, tag := pdu[0]&0x3f, binary.BigEndian.Uint32(pdu[16:])
	c := w.commands[tag]
	if c == nil || op != opResponse && op != opDataIn {
		return pdu
	}
	if c.reset && (op == opDataIn || pdu[3] != checkCondition) {
		c.held = append(c.held, pdu...)
		return nil
	}
	for _, behind := range w.commands {
		if c.reset && int32(behind.sn-c.sn) > 0 {
			pdu = append(pdu, behind.held...)
			behind.reset, behind.held = false, nil
		}
	}
	if op == opResponse || pdu[1]&1 != 0 { // with the status
		delete(w.commands, tag)
	}
	return pdu
}

// pass copies PDUs (RFC 7143 section 11.2), as change returns them.
func pass(to io.Writer, from io.Reader, change func(pdu []byte) []byte) {
	for {
		pdu := make([]byte, 48)
		if _, err := io.ReadFull(from, pdu); err != nil {
			return
		}
		length := int(binary.BigEndian.Uint32(pdu[4:]) & 0xffffff)
		rest := make([]byte, int(pdu[4])*4+(length+3)/4*4)
		if _, err := io.ReadFull(from, rest); err != nil {
			return
		}
		if _, err := to.Write(change(append(pdu, rest...))); err != nil {
			return
		}
	}
}
