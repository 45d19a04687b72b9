package tgttest

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// PDU is an iSCSI protocol data unit without digests (RFC 7143 section 11.2).
type PDU []byte

// Opcodes (RFC 7143 section 11.2.1.2).
const (
	OpNopOut        = 0x00
	OpCommand       = opCommand
	OpLogin         = opLogin
	OpDataOut       = 0x05
	OpNopIn         = 0x20
	OpResponse      = opResponse
	OpLoginResponse = 0x23
	OpText          = 0x24
	OpDataIn        = opDataIn
	OpR2T           = 0x31
	OpAsync         = 0x32
	OpReject        = 0x3f
)

// Offsets of fields that most PDUs have, and the tag that means none.
const (
	AtTaskTag     = 16
	AtTransferTag = 20
	AtStatSN      = 24
	AtExpCmdSN    = 28
	NoTag         = 0xffffffff
	headerSize    = 48
)

// Opcode returns the kind of the PDU.
func (p PDU) Opcode() byte { return p[0] & 0x3f }

// Word returns the 32-bit field at an offset of the header.
func (p PDU) Word(at int) uint32 { return binary.BigEndian.Uint32(p[at:]) }

// SetWord sets the 32-bit field at an offset of the header.
func (p PDU) SetWord(at int, v uint32) { binary.BigEndian.PutUint32(p[at:], v) }

// Data returns the data segment.
func (p PDU) Data() []byte { return p[headerSize:][:p.Word(4)&0xffffff] }

// WithData returns a copy of the header with another data segment.
func (p PDU) WithData(data []byte) PDU {
	q := PDU(bytes.Join([][]byte{p[:headerSize], data, make([]byte, -len(data)&3)}, nil))
	q.SetWord(4, uint32(len(data)))
	return q
}

// Key returns the value of a key of a login, or "" (RFC 7143 section 6.1).
func (p PDU) Key(name string) string {
	for pair := range strings.SplitSeq(string(p.Data()), "\x00") {
		if value, is := strings.CutPrefix(pair, name+"="); is {
			return value
		}
	}
	return ""
}

// WithKey replaces the value of a key, if the PDU has the key.
func (p PDU) WithKey(name, value string) PDU {
	return p.WithData(bytes.Replace(p.Data(), []byte(name+"="+p.Key(name)+"\x00"), []byte(name+"="+value+"\x00"), 1))
}

// Unsolicited returns a PDU of the target that responds to nothing, with the sequence numbers of p, which is an R2T or
// a SCSI Response.
func (p PDU) Unsolicited(opcode byte) PDU {
	q := make(PDU, headerSize)
	q[0], q[1] = opcode, 0x80
	q.SetWord(AtTaskTag, NoTag)
	copy(q[AtStatSN:AtStatSN+12], p[AtStatSN:])
	if p.Opcode() == OpResponse {
		q.SetWord(AtStatSN, p.Word(AtStatSN)+1)
	}
	return q
}

// loginResponse returns the response with a status other than success to a Login Request (RFC 7143 section 11.13).
func (p PDU) loginResponse(class, detail byte, text string) PDU {
	q := make(PDU, headerSize)
	q[0] = OpLoginResponse
	q[1] = p[1] & 0x0c
	q[36] = class
	q[37] = detail
	copy(q[8:20], p[8:]) // ISID, TSIH and task tag
	return q.WithData([]byte(text))
}

// Filter changes the PDUs of one connection. A nil function changes nothing. The two functions run at the same time.
type Filter struct {
	// ToTarget returns what the target gets, and what the initiator gets instead of the target's response.
	ToTarget func(PDU) (forward, reply PDU)
	// ToInitiator returns what the initiator gets, which may be several PDUs or none.
	ToInitiator func(PDU) PDU
	// Piece, if not 0, is the size of the pieces in which the beginning of each PDU is sent to the initiator.
	Piece int
}

// Relay returns the address of a relay to a portal, which gives each connection a new filter.
func Relay(t testing.TB, portal string, newFilter func() Filter) string {
	t.Helper()
	l, err := net.Listen("tcp", freePortal(t))
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	over := make(chan struct{})
	work.Go(func() {
		for {
			initiator, err := l.Accept()
			if err != nil {
				return
			}
			work.Go(func() { newFilter().serve(initiator, portal, over) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		close(over)
		work.Wait()
	})
	return l.Addr().String()
}

func (f Filter) serve(initiator net.Conn, portal string, over <-chan struct{}) {
	var directions sync.WaitGroup
	defer directions.Wait()
	defer initiator.Close()
	target, err := net.Dial("tcp", portal)
	if err != nil {
		return
	}
	defer target.Close()
	back, ended := &pieceWriter{w: initiator, piece: f.Piece}, make(chan struct{}, 2)
	directions.Go(func() {
		pass(target, initiator, func(pdu []byte) []byte {
			if f.ToTarget == nil {
				return pdu
			}
			forward, reply := f.ToTarget(pdu)
			if reply != nil {
				_, _ = back.Write(reply) // the other direction detects a closed connection
			}
			return forward
		})
		ended <- struct{}{}
	})
	directions.Go(func() {
		pass(back, target, func(pdu []byte) []byte {
			if f.ToInitiator == nil {
				return pdu
			}
			return f.ToInitiator(pdu)
		})
		ended <- struct{}{}
	})
	select {
	case <-ended:
	case <-over:
	}
}

// pieceWriter writes in pieces, and keeps the writes of several goroutines apart.
type pieceWriter struct {
	mu    sync.Mutex
	w     io.Writer
	piece int
}

func (w *pieceWriter) Write(p []byte) (written int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n := 0; written < len(p) && err == nil; written += n {
		rest := p[written:]
		if w.piece > 0 && written < 2*headerSize { // pieces of the whole data would only take time
			rest = rest[:min(len(rest), w.piece)]
		}
		n, err = w.w.Write(rest)
	}
	return written, err
}
