package export

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/protection"
)

// Values of the handshake (doc/proto.md of the NBD project, "Values").
const (
	optionMagic = "IHAVEOPT"
	optionReply = 0x3e889045565a9

	fixedNewstyle, noZeroes = 1, 2

	optExportName, optAbort, optList, optInfo, optGo = 1, 2, 3, 6, 7
	optStructured, optListContext, optSetContext     = 8, 9, 10

	repAck, repServer, repInfo, repContext = 1, 2, 3, 4
	repUnsupported, repInvalid, repUnknown = 1<<31 + 1, 1<<31 + 3, 1<<31 + 6

	// exportFlags are HAS_FLAGS, READ_ONLY and CAN_MULTI_CONN.
	exportFlags = 1 | 1<<1 | 1<<8

	allocation   = "base:allocation"
	bitmapPrefix = "qemu:dirty-bitmap:" // docs/interop/nbd.txt of QEMU
)

// Limits of clients.
const (
	maxClients = 32
	// maxOption is the size of the largest option, in bytes.
	maxOption = 64 << 10
	// handshakeTimeout keeps a silent client from occupying a connection slot forever.
	handshakeTimeout = 30 * time.Second
)

var (
	be          = binary.BigEndian
	errProtocol = errors.New("the client breaks the protocol")
)

// ServeNBD serves images by name until ctx is done, and then closes the listener and returns nil. The empty
// name selects the first image.
func ServeNBD(ctx context.Context, l net.Listener, images []protection.Image) error {
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(serving, func() { _ = l.Close() })
	places := make(chan struct{}, maxClients)
	for {
		conn, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		select {
		case places <- struct{}{}:
		default:
			_ = conn.Close()
			continue
		}
		// This goroutine is not awaited, because it may hang in a read from the target.
		go func() {
			defer func() { <-places }()
			ServeClient(serving, conn, images)
		}()
	}
}

// ServeClient serves one connection until ctx is done or an error occurs, and closes it.
func ServeClient(ctx context.Context, conn net.Conn, images []protection.Image) {
	end := sync.OnceFunc(func() { _ = conn.Close() })
	defer end()
	defer context.AfterFunc(ctx, end)()
	c := &client{in: bufio.NewReader(conn), out: bufio.NewWriter(conn), images: images, hangUp: end}
	if conn.SetDeadline(time.Now().Add(handshakeTimeout)) == nil && c.handshake() == nil && conn.SetDeadline(time.Time{}) == nil {
		_ = c.serve(ctx) // an error affects only this client
	}
}

// client is one NBD connection. Write errors of out are reported when it is flushed.
type client struct {
	in     io.Reader
	images []protection.Image
	hangUp func()

	// outMu guards out after the handshake.
	outMu sync.Mutex
	out   *bufio.Writer

	noZeroes, structured bool
	// contexts are the metadata contexts selected for the export contextsOf; their IDs are their indexes.
	contexts   []string
	contextsOf *protection.Image
	image      *protection.Image
}

// next flushes pending output of the handshake, and then reads from the client.
func (c *client) next(n uint32) ([]byte, error) {
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	b := make([]byte, n)
	_, err := io.ReadFull(c.in, b)
	return b, err
}

// send writes numbers of fixed sizes and bytes.
func (c *client) send(fields ...any) {
	for _, f := range fields {
		if b, is := f.([]byte); is {
			_, _ = c.out.Write(b)
		} else {
			_ = binary.Write(c.out, be, f)
		}
	}
}

func (c *client) reply(option, kind uint32, data []byte) {
	c.send(uint64(optionReply), option, kind, uint32(len(data)), data)
}

func (c *client) find(name string) *protection.Image {
	for i := range c.images {
		if c.images[i].Name == name || name == "" {
			return &c.images[i]
		}
	}
	return nil
}

func (c *client) handshake() error {
	c.send([]byte("NBDMAGIC"+optionMagic), uint16(fixedNewstyle|noZeroes))
	flags, err := c.next(4)
	if err != nil || be.Uint32(flags)&^(fixedNewstyle|noZeroes) != 0 {
		return errors.Join(errProtocol, err)
	}
	c.noZeroes = be.Uint32(flags)&noZeroes != 0
	for c.image == nil {
		head, err := c.next(16)
		if err != nil || string(head[:8]) != optionMagic || be.Uint32(head[12:]) > maxOption {
			return errors.Join(errProtocol, err)
		}
		data, err := c.next(be.Uint32(head[12:]))
		if err == nil {
			err = c.option(be.Uint32(head[8:]), data)
		}
		if err != nil {
			return err
		}
	}
	if c.contextsOf != c.image {
		c.contexts = nil
	}
	return nil
}

func (c *client) option(option uint32, data []byte) error {
	last := uint32(repAck)
	switch option {
	case optExportName:
		if c.image = c.find(string(data)); c.image == nil {
			return errProtocol
		}
		c.send(c.image.Size, uint16(exportFlags))
		if !c.noZeroes {
			c.send(make([]byte, 124))
		}
		return nil
	case optAbort:
		c.reply(option, repAck, nil)
		return errors.Join(io.EOF, c.out.Flush())
	case optList:
		for _, m := range c.images {
			c.reply(option, repServer, append(be.AppendUint32(nil, uint32(len(m.Name))), m.Name+m.Disk...)) // its name and a description
		}
	case optStructured:
		c.structured = true
	case optInfo, optGo, optListContext, optSetContext:
		last = c.optionOfExport(option, data)
	default:
		last = repUnsupported
	}
	c.reply(option, last, nil)
	return nil
}

// cutText splits a length-prefixed string off the beginning of data.
func cutText(data []byte) (text string, rest []byte, ok bool) {
	if len(data) < 4 || int64(be.Uint32(data)) > int64(len(data)-4) {
		return "", nil, false
	}
	end := 4 + be.Uint32(data)
	return string(data[4:end]), data[end:], true
}

// optionOfExport returns the last reply.
func (c *client) optionOfExport(option uint32, data []byte) uint32 {
	name, data, ok := cutText(data)
	image := c.find(name)
	switch {
	case !ok:
		return repInvalid
	case image == nil:
		return repUnknown
	case option == optListContext || option == optSetContext:
		return c.chooseContexts(option, image, data)
	}
	const infoExport, infoBlockSize = 0, 3
	c.reply(option, repInfo, be.AppendUint16(be.AppendUint64(be.AppendUint16(nil, infoExport), uint64(image.Size)), exportFlags))
	c.reply(option, repInfo,
		be.AppendUint32(be.AppendUint32(be.AppendUint32(be.AppendUint16(nil, infoBlockSize), 1), protection.BlockSize), maxRead))
	if option == optGo {
		c.image = image
	}
	return repAck
}

func (c *client) chooseContexts(option uint32, image *protection.Image, data []byte) uint32 {
	if len(data) < 4 || option == optSetContext && !c.structured {
		return repInvalid
	}
	var queries []string
	for data = data[4:]; len(data) > 0; {
		query, rest, ok := cutText(data)
		if !ok {
			return repInvalid
		}
		queries, data = append(queries, query), rest
	}
	all := []string{allocation}
	for _, since := range slices.Sorted(maps.Keys(image.Changed)) {
		all = append(all, bitmapPrefix+since)
	}
	all = slices.DeleteFunc(all, func(name string) bool {
		listed := len(queries) == 0 ||
			slices.ContainsFunc(queries, func(q string) bool { return strings.HasSuffix(q, ":") && strings.HasPrefix(name, q) })
		return !slices.Contains(queries, name) && (option == optSetContext || !listed)
	})
	for i, name := range all {
		if option == optListContext {
			i = 0
		}
		c.reply(option, repContext, append(be.AppendUint32(nil, uint32(i)), name...))
	}
	if option == optSetContext {
		c.contexts, c.contextsOf = all, image
	}
	return repAck
}
