package nvme

import (
	"errors"
	"fmt"
	"time"

	"quorate/host/disk"
)

// Operation codes: of the I/O commands (7, and 3.3 of the NVM Command Set Specification), and of the
// admin command Identify (5.1.13).
const (
	opFlush    = 0x00
	opWrite    = 0x01
	opRead     = 0x02
	opRegister = 0x0d
	opReport   = 0x0e
	opAcquire  = 0x11
	opRelease  = 0x15

	opIdentify = 0x06
)

// effect classifies how a command can change the namespace.
type effect int

const (
	harmless     effect = iota // no effect, however late the command arrives
	writing                    // the command changes data
	registration               // the command changes this host's key
	reserving                  // the command changes the reservation, or other hosts' keys
)

// command is one command to the namespace.
type command struct {
	name   string // for errors
	admin  bool
	opcode uint8
	// dwords are the command's dwords 10, 11 and 12.
	dwords [3]uint32
	// data is sent if the opcode is odd, and received otherwise (4.1.1).
	data   []byte
	effect effect
	// patient means that the command may take long even on a healthy path.
	patient bool
}

// guarded reports whether the command is subject to reservations.
func (c command) guarded() bool { return c.effect != harmless || !c.admin && c.opcode == opFlush }

// status is the status field of a completion (4.2.3): the code in bits 7:0, its type in bits 10:8, and
// Do Not Retry in bit 14.
type status uint16

// Status codes with their types (4.2.3.1 to 4.2.3.4).
const (
	success          = 0x000
	invalidOpcode    = 0x001
	invalidField     = 0x002
	abortRequested   = 0x007
	queueDeleted     = 0x008
	invalidNamespace = 0x00b
	preemptAborted   = 0x01b
	capacityExceeded = 0x081
	notReady         = 0x082
	conflict         = 0x083
	typeMedia        = 0x200
	typePath         = 0x300
	accessLost       = 0x301 // the first of the three states of asymmetric access that allow no command
	accessChanging   = 0x303 // and the last
	doNotRetry       = 0x4000
)

func (s status) code() int { return int(s) & 0x7ff }

// answered reports whether the controller has completed the command. The other codes come from the kernel
// when it abandons a command, or from a path component that does not know the command's outcome.
func (s status) answered() bool {
	c := s.code()
	return c != abortRequested && c != queueDeleted && (c&0x700 != typePath || c >= accessLost && c <= accessChanging)
}

// errAgain marks a status after which a retry may succeed.
var errAgain = errors.New("the controller requests a retry")

// err returns the equivalent error of package disk. A permanent rejection wraps the corresponding SCSI
// SenseError, which tells callers that the command can no longer take effect.
func (s status) err() error {
	c := s.code()
	var err error
	switch {
	case c == success:
		return nil
	case c == conflict:
		return disk.ErrConflict
	case c == preemptAborted:
		return &disk.AttentionError{ASC: 0x2a, ASCQ: 0x05}
	case !s.answered():
		err = disk.ErrPathLost
	case c == invalidNamespace:
		err = disk.ErrNoUnit
	case c == capacityExceeded:
		err = fmt.Errorf("%w (%w)", disk.ErrNoSpace, &disk.SenseError{Key: 7, ASC: 0x27, ASCQ: 0x07})
	case c == invalidOpcode:
		err = fmt.Errorf("%w (%w)", disk.ErrUnsupported, &disk.SenseError{Key: 5, ASC: 0x20})
	case c == invalidField:
		err = &disk.SenseError{Key: 5, ASC: 0x24}
	case c&0x700 == typeMedia:
		err = &disk.SenseError{Key: 3}
	case s&doNotRetry == 0:
		err = fmt.Errorf("%w: %w", errAgain, disk.ErrNotReady)
	case c == notReady || c&0x700 == typePath:
		err = disk.ErrNotReady
	default:
		err = &disk.SenseError{Key: 4, ASC: 0x44}
	}
	return fmt.Errorf("NVMe status %#03x: %w", c, err)
}

// connection is an opened device.
type connection interface {
	// pass blocks until the kernel has finished the command. An error that wraps disk.ErrNotReady or
	// disk.ErrUnsupported means that it was not sent.
	pass(c command, timeout time.Duration) (status, error)
	// close may be called while commands are in the kernel.
	close()
}

// attachment is the kernel's information about a namespace.
type attachment struct {
	info disk.Info
	host string // the host identifier
	// keepAlive is the longest keep alive timeout of its controllers.
	keepAlive time.Duration
	transfer  int64 // the most bytes of one command
}
