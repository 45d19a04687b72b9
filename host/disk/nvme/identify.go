package nvme

import (
	"encoding/binary"
	"fmt"
	"time"

	"quorate/host/disk"
)

// The CNS values of Identify, and the size of its response in bytes (5.1.13).
const (
	ofNamespace  = 0
	ofController = 1
	identifySize = 4096
)

func identify(of uint32) command {
	return command{name: "Identify", admin: true, opcode: opIdentify, dwords: [3]uint32{of}, data: make([]byte, identifySize)}
}

// controller is from the Identify Controller data structure (5.1.13.2.1).
type controller struct {
	reservations bool          // ONCS, bit 5
	cache        bool          // VWC, bit 0
	granularity  time.Duration // KAS, of the keep alive timer
	quiesce      time.Duration // CQT; zero if it is not reported
}

func parseController(b *[identifySize]byte) controller {
	return controller{
		reservations: b[520]&0x20 != 0,
		cache:        b[525]&1 != 0,
		granularity:  time.Duration(binary.LittleEndian.Uint16(b[320:])) * 100 * time.Millisecond,
		quiesce:      time.Duration(binary.LittleEndian.Uint16(b[386:])) * time.Millisecond,
	}
}

// assumedQuiesce is how long a controller that reports no CQT is given to end its commands. 9.6.2
// suggests 10 s; this is how long Linux gives any command (nvme_core.io_timeout).
const assumedQuiesce = 30 * time.Second

// afterlife returns how long a command may still take effect after the kernel has dropped its connection
// (9.6.2). The controller detects the loss within three times its keep alive timeout, rounded up to its
// granularity, and then needs its command quiesce time.
func (c controller) afterlife(keepAlive time.Duration) time.Duration {
	if g := c.granularity; g > 0 {
		keepAlive = (keepAlive + g - 1) / g * g
	}
	if c.quiesce == 0 {
		return 3*keepAlive + assumedQuiesce
	}
	return 3*keepAlive + c.quiesce
}

// format is from the Identify Namespace data structure (NVM Command Set Specification, 4.1.5.1).
type format struct {
	size      int64 // bytes
	blockSize int
	abilities byte // RESCAP: bit 0 is persistence through a loss of power, bit n the reservation type n
}

func parseNamespace(b *[identifySize]byte) (format, error) {
	blocks := binary.LittleEndian.Uint64(b[0:])
	if blocks == 0 {
		return format{}, disk.ErrNoUnit // all is zero for a namespace that is not attached
	}
	index := int(b[26] & 0xf) // FLBAS, whose bits 6:5 count only with more than 16 formats
	if b[25] >= 16 {
		index |= int(b[26] >> 5 & 3 << 4)
	}
	metadata, shift := binary.LittleEndian.Uint16(b[128+4*index:]), b[130+4*index]
	switch {
	case shift != 9 && shift != 12:
		return format{}, fmt.Errorf("the namespace has blocks of 2^%d bytes; only 512 and 4096 are supported: %w", shift, disk.ErrUnsupported)
	case metadata != 0:
		return format{}, fmt.Errorf("the namespace has %d bytes of metadata with each block; format it without: %w",
			metadata, disk.ErrUnsupported)
	case blocks >= 1<<62>>shift:
		return format{}, fmt.Errorf("the namespace reports the impossible number of %d blocks", blocks)
	}
	return format{int64(blocks << shift), 1 << shift, b[31]}, nil
}
