package export

import (
	"context"
	"io"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Values of the transmission (doc/proto.md of the NBD project, "Values").
const (
	requestMagic    = 0x25609513
	simpleMagic     = 0x67446698
	structuredMagic = 0x668e33ef

	cmdRead, cmdWrite, cmdDisconnect, cmdTrim, cmdZero, cmdStatus = 0, 1, 2, 4, 6, 7
	onlyOneExtent                                                 = 1 << 3

	chunkDone                          = 1
	chunkData, chunkStatus, chunkError = 1, 5, 1<<15 + 1

	errPermission, errIO, errInvalid = 1, 5, 22

	stateHoleAndZero, stateDirty = 3, 1
)

// Limits of requests.
const (
	// maxRead is in bytes ("Size constraints").
	maxRead = 32 << 20
	// readsAtOnce is how many reads of a connection are executed at once. QEMU sends that many (MAX_NBD_REQUESTS in block/nbd.c).
	// Their buffers have at most maxRead bytes together.
	readsAtOnce = 16
	// maxDescriptors is the maximum number of extents in one response.
	maxDescriptors = 1 << 16
	maxErrorText   = 4096
)

// serve executes reads concurrently, and replies to each when it has finished ("Transmission": replies may be out of order). It
// returns after the last reply, as NBD_CMD_DISC demands.
func (c *client) serve(ctx context.Context) error {
	if err := c.out.Flush(); err != nil {
		return err
	}
	var reads sync.WaitGroup
	defer reads.Wait()
	memory := semaphore.NewWeighted(maxRead)
	for {
		head := make([]byte, 28)
		if _, err := io.ReadFull(c.in, head); err != nil || be.Uint32(head) != requestMagic {
			return err
		}
		command := be.Uint16(head[6:])
		cookie := head[8:16]
		offset := int64(be.Uint64(head[16:]))
		length := int64(be.Uint32(head[24:]))
		if command == cmdWrite {
			if _, err := io.CopyN(io.Discard, c.in, length); err != nil {
				return err
			}
		}
		switch {
		case command == cmdDisconnect:
			return nil
		case command == cmdWrite || command == cmdTrim || command == cmdZero:
			c.refuse(cookie, errPermission, "a restore point is read-only")
		case offset < 0 || length == 0 || offset > c.image.Size-length:
			c.refuse(cookie, errInvalid, "the range is not within the disk")
		case command == cmdRead && length <= maxRead:
			share := max(length, maxRead/readsAtOnce)
			if err := memory.Acquire(ctx, share); err != nil {
				return err
			}
			reads.Go(func() {
				defer memory.Release(share)
				c.read(cookie, offset, length)
			})
		case command == cmdStatus && len(c.contexts) > 0:
			c.status(cookie, offset, offset+length, be.Uint16(head[4:])&onlyOneExtent != 0)
		default:
			c.refuse(cookie, errInvalid, "the request is not supported")
		}
	}
}

// respond sends a whole reply or chunk. A write error closes the connection, which ends serve.
func (c *client) respond(fields ...any) {
	c.outMu.Lock()
	defer c.outMu.Unlock()
	c.send(fields...)
	if c.out.Flush() != nil {
		c.hangUp()
	}
}

func (c *client) refuse(cookie []byte, code uint32, text string) {
	if !c.structured {
		c.respond(uint32(simpleMagic), code, cookie)
		return
	}
	text = strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "")
	c.respond(uint32(structuredMagic), uint16(chunkDone), uint16(chunkError), cookie, uint32(6+len(text)),
		code, uint16(len(text)), []byte(text))
}

func (c *client) read(cookie []byte, offset, length int64) {
	b := make([]byte, length)
	switch n, err := c.image.Content.ReadAt(b, offset); {
	case n < len(b):
		c.refuse(cookie, errIO, err.Error())
	case c.structured:
		c.respond(uint32(structuredMagic), uint16(chunkDone), uint16(chunkData), cookie, uint32(8+length), offset, b)
	default:
		c.respond(uint32(simpleMagic), uint32(0), cookie, b)
	}
}

func (c *client) status(cookie []byte, from, to int64, one bool) {
	for id, name := range c.contexts {
		list, states := c.image.Data, map[bool]uint32{false: stateHoleAndZero}
		if since, is := strings.CutPrefix(name, bitmapPrefix); is {
			list, states = c.image.Changed[since], map[bool]uint32{true: stateDirty}
		}
		b := be.AppendUint32(nil, uint32(id))
		for at, n := from, 0; at < to && n < maxDescriptors && (n == 0 || !one); n++ {
			within, end := runAt(list, at, to)
			b, at = be.AppendUint32(be.AppendUint32(b, uint32(end-at)), states[within]), end
		}
		flags := uint16(0)
		if id == len(c.contexts)-1 {
			flags = chunkDone
		}
		c.respond(uint32(structuredMagic), flags, uint16(chunkStatus), cookie, uint32(len(b)), b)
	}
}
