// Package nbd reads an export of QEMU's NBD server (doc/proto.md of the NBD project).
//
// protection/capture calls it. It exists because no Go library supports block status requests. It validates
// every length that the server sends.
//
// Caveats: QEMU before 9.2 aborts if two reads of a snapshot overlap. The reads of one Client never overlap.
package nbd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// Values of the protocol ("Values").
const (
	greeting        = "NBDMAGICIHAVEOPT"
	optionMagic     = 0x49484156454f5054
	optionReply     = 0x3e889045565a9
	requestMagic    = 0x25609513
	simpleMagic     = 0x67446698
	structuredMagic = 0x668e33ef

	fixedNewstyle = 1

	optGo, optStructured, optSetContext = 7, 8, 10
	repAck, repInfo, repContext         = 1, 3, 4
	repError                            = 1 << 31

	cmdRead, cmdTrim, cmdStatus = 0, 4, 7
	dontFragment                = 1 << 2

	chunkDone                                    = 1
	chunkNone, chunkData, chunkHole, chunkStatus = 0, 1, 2, 5
	chunkError                                   = 1 << 15
)

// Contexts of block status, and their flags.
const (
	// Allocation has the flag Zero.
	Allocation = "base:allocation"
	Zero       = 2
	// Bitmap is followed by the name of a dirty bitmap, and has the flag Dirty (docs/interop/nbd.txt of QEMU).
	Bitmap = "qemu:dirty-bitmap:"
	Dirty  = 1
)

// Limits of messages, in bytes.
const (
	// MaxRequest is the maximum length of one Status or Trim request.
	MaxRequest = 1 << 30
	maxText    = 8 << 10
	// maxStatus is the largest block status: 2^20 descriptors ("Structured reply types").
	maxStatus = 4 + 8<<20
)

// maxRequests is how many requests QEMU works on at once (MAX_NBD_REQUESTS in its nbd/server.c).
const maxRequests = 16

var be = binary.BigEndian

// ErrProtocol means that the server violated the protocol.
var ErrProtocol = errors.New("QEMU's NBD server breaks the protocol")

// Refusal is the server's error for one request. The connection can still be used.
type Refusal struct {
	Code uint32
	Text string
}

// Error implements error.
func (r *Refusal) Error() string { return fmt.Sprintf("QEMU reports error %d: %q", r.Code, r.Text) }

// Client is a connection to one export, for one goroutine at a time.
type Client struct {
	// Size is the size of the export, in bytes.
	Size   int64
	conn   net.Conn
	in     *bufio.Reader
	cookie uint64
}

// Open chooses an export and the context of Status. The caller closes conn.
func Open(ctx context.Context, conn net.Conn, export, status string) (*Client, error) {
	c := &Client{conn: conn, in: bufio.NewReader(conn)}
	return c, c.within(ctx, func() error { return c.negotiate(export, status) })
}

// within closes the connection when ctx is done, or after an error that leaves a reply half read.
func (c *Client) within(ctx context.Context, do func() error) error {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })()
	err := do()
	if refusal := (*Refusal)(nil); err != nil && !errors.As(err, &refusal) {
		_ = c.conn.Close()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return err
}

func (c *Client) next(n uint32) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(c.in, b)
	return b, err
}

func appendText(b []byte, s string) []byte { return append(be.AppendUint32(b, uint32(len(s))), s...) }

func (c *Client) negotiate(export, status string) error {
	hello, err := c.next(uint32(len(greeting)) + 2)
	if err != nil {
		return err
	}
	if string(hello[:len(greeting)]) != greeting {
		return fmt.Errorf("%w: it greets with %q", ErrProtocol, hello)
	}
	if _, err := c.conn.Write(be.AppendUint32(nil, fixedNewstyle)); err != nil {
		return err
	}
	if err := c.option(optStructured, nil, func(uint32, []byte) {}); err != nil {
		return err
	}
	offered := false
	err = c.option(optSetContext, appendText(be.AppendUint32(appendText(nil, export), 1), status), func(kind uint32, b []byte) {
		offered = offered || kind == repContext && len(b) > 4 && string(b[4:]) == status
	})
	if err != nil {
		return err
	}
	if !offered {
		return fmt.Errorf("%w: it does not offer %s", ErrProtocol, status)
	}
	return c.option(optGo, be.AppendUint16(appendText(nil, export), 0), func(kind uint32, b []byte) {
		if kind == repInfo && len(b) == 12 && be.Uint16(b) == 0 { // NBD_INFO_EXPORT
			c.Size = int64(be.Uint64(b[2:]))
		}
	})
}

// option sends an option, and passes on its replies until the last one.
func (c *Client) option(option uint32, data []byte, take func(kind uint32, b []byte)) error {
	if _, err := c.conn.Write(appendText(be.AppendUint32(be.AppendUint64(nil, optionMagic), option), string(data))); err != nil {
		return err
	}
	for {
		head, err := c.next(20)
		if err != nil {
			return err
		}
		kind, length := be.Uint32(head[12:]), be.Uint32(head[16:])
		if be.Uint64(head) != optionReply || be.Uint32(head[8:]) != option || length > maxText {
			return fmt.Errorf("%w: it answers option %d with %x", ErrProtocol, option, head)
		}
		b, err := c.next(length)
		switch {
		case err != nil || kind == repAck:
			return err
		case kind&repError != 0:
			return &Refusal{kind &^ repError, string(b)}
		}
		take(kind, b)
	}
}

// span is the range of a request.
type span struct{ offset, length int64 }

// request sends a request for each span, and lets take read the payload of each chunk that is no error.
func (c *Client) request(flags, command uint16, spans []span, take func(i int, kind uint16, length uint32) error) error {
	first, waiting := c.cookie, map[uint64]bool{}
	var b []byte
	for _, s := range spans {
		b = be.AppendUint16(be.AppendUint16(be.AppendUint32(b, requestMagic), flags), command)
		b = be.AppendUint32(be.AppendUint64(be.AppendUint64(b, c.cookie), uint64(s.offset)), uint32(s.length))
		waiting[c.cookie] = true
		c.cookie++
	}
	if _, err := c.conn.Write(b); err != nil {
		return err
	}
	var refusal error
	for len(waiting) > 0 {
		head, err := c.next(16)
		if err != nil {
			return err
		}
		magic, cookie := be.Uint32(head), be.Uint64(head[8:])
		if !waiting[cookie] || magic != simpleMagic && magic != structuredMagic {
			return fmt.Errorf("%w: it answers with %x", ErrProtocol, head)
		}
		if magic == simpleMagic || be.Uint16(head[4:])&chunkDone != 0 {
			delete(waiting, cookie)
		}
		if magic == simpleMagic {
			if code := be.Uint32(head[4:]); code != 0 {
				refusal = &Refusal{Code: code}
			}
			continue
		}
		if b, err = c.next(4); err != nil {
			return err
		}
		switch kind, size := be.Uint16(head[6:]), be.Uint32(b); {
		case kind&chunkError != 0 && size >= 6 && size <= maxText:
			b, err = c.next(size)
			refusal = &Refusal{be.Uint32(b), string(b[6:min(len(b), 6+int(be.Uint16(b[4:])))])}
		case kind != chunkNone || size != 0:
			err = take(int(cookie-first), kind, size)
		}
		if err != nil {
			return err
		}
	}
	return refusal
}

func unexpected(_ int, kind uint16, length uint32) error {
	return fmt.Errorf("%w: it sends a chunk of type %d with %d bytes", ErrProtocol, kind, length)
}

// Read fills b by requests of unit bytes, which is at most 32 MiB.
func (c *Client) Read(ctx context.Context, b []byte, offset int64, unit int) error {
	return c.within(ctx, func() error {
		for batch := range slices.Chunk(b, unit*maxRequests) {
			if err := c.readAll(slices.Collect(slices.Chunk(batch, unit)), offset); err != nil {
				return err
			}
			offset += int64(len(batch))
		}
		return nil
	})
}

// readAll fills buffers with consecutive data from an offset.
func (c *Client) readAll(buffers [][]byte, offset int64) error {
	var spans []span
	for _, b := range buffers {
		spans = append(spans, span{offset, int64(len(b))})
		offset += int64(len(b))
	}
	filled := map[int]bool{}
	err := c.request(dontFragment, cmdRead, spans, func(i int, kind uint16, length uint32) error {
		if filled[i] || (kind != chunkData || int64(length) != 8+spans[i].length) && (kind != chunkHole || length != 12) {
			return unexpected(i, kind, length)
		}
		filled[i] = true
		at, err := c.next(8)
		if err != nil || be.Uint64(at) != uint64(spans[i].offset) {
			return errors.Join(unexpected(i, kind, length), err)
		}
		if kind == chunkData {
			_, err = io.ReadFull(c.in, buffers[i])
			return err
		}
		if hole, err := c.next(4); err != nil || int64(be.Uint32(hole)) != spans[i].length {
			return errors.Join(unexpected(i, kind, length), err)
		}
		clear(buffers[i])
		return nil
	})
	if err == nil && len(filled) < len(spans) {
		err = fmt.Errorf("%w: it answers a read without data", ErrProtocol)
	}
	return err
}

// Status reports the flags of consecutive extents from the start of a range, and returns the offset at which
// they end. That is after offset, but may be before the end of the range.
func (c *Client) Status(ctx context.Context, offset, length int64, take func(offset, length int64, flags uint32)) (end int64, err error) {
	end = offset
	err = c.within(ctx, func() error {
		err := c.request(0, cmdStatus, []span{{offset, length}}, func(i int, kind uint16, size uint32) error {
			if kind != chunkStatus || size > maxStatus || size%8 != 4 || end != offset {
				return unexpected(i, kind, size)
			}
			b, err := c.next(size)
			for b = b[4:]; err == nil && len(b) > 0; b = b[8:] {
				if n := min(int64(be.Uint32(b)), offset+length-end); n > 0 {
					take(end, n, be.Uint32(b[4:]))
					end += n
				}
			}
			return err
		})
		if err == nil && end == offset {
			err = fmt.Errorf("%w: its block status is empty", ErrProtocol)
		}
		return err
	})
	return end, err
}

// Trim tells the server that a range will not be read again.
func (c *Client) Trim(ctx context.Context, offset, length int64) error {
	return c.within(ctx, func() error { return c.request(0, cmdTrim, []span{{offset, length}}, unexpected) })
}
