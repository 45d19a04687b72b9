package mount

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hanwen/go-fuse/v2/fuse"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/disk"
)

// server reads the kernel's requests and writes the answers; go-fuse decodes and encodes them.
//
// go-fuse's own Server starts a goroutine for almost every request, whose stack then has to grow, and
// keeps several threads waiting in read. Here one goroutine waits in Go's network poller, in which the
// SAN's answers arrive too, and starts small transfers itself. It hands other requests to goroutines that stay.
type server struct {
	protocol *fuse.ProtocolServer
	fs       *fileSystem
	starter  Starter // nil if the volume is none
	log      *zap.Logger
	// dev is a descriptor of our own for the kernel's end. It must block: that flag is shared with the
	// process that serves the mount next. So poller, an epoll instance, tells when to read.
	dev    int
	poller *os.File
	batch  disk.Batch // of the goroutine that reads

	work    chan message
	idle    atomic.Int32 // workers that wait for work
	workers sync.WaitGroup
}

// Sizes of buffers for messages, in bytes.
const (
	// smallSize has room for the largest extended attribute (XATTR_SIZE_MAX), with headers.
	smallSize = 64<<10 + 4<<10
	// readSize is the buffer size that the kernel requires for a read (fuse_dev_do_read).
	readSize = maxWrite + 64<<10
)

// maxBatch is after how many requests the started transfers are sent, although more are waiting:
// the SAN then works while those are read. 8 is faster than 1 and 32 in test/bench/volume.
const maxBatch = 8

// maxIdle is how many workers wait for requests. Others end.
const maxIdle = 64

// Offsets in struct fuse_in_header and fuse_out_header, and that of the size in the fuse_read_in that
// follows the first (include/uapi/linux/fuse.h).
const (
	inOpcode, inUnique, inReadSize = 4, 8, 40 + 16
	outError, outUnique, outHeader = 4, 8, 16
)

// Operations (enum fuse_opcode).
const (
	opForget, opBatchForget  = 2, 42
	opRead, opWrite          = 15, 16
	opReadDir, opReadDirPlus = 28, 44
)

// message is the first n bytes of a buffer.
type message struct {
	buffer *[]byte
	n      int
}

var (
	smallBuffers = sync.Pool{New: func() any { return new(make([]byte, smallSize)) }}
	largeBuffers = sync.Pool{New: func() any { return new(make([]byte, readSize)) }}
)

func buffersFor(size int) *sync.Pool {
	if size <= smallSize {
		return &smallBuffers
	}
	return &largeBuffers
}

func takeBuffer(size int) *[]byte { return buffersFor(size).Get().(*[]byte) }
func giveBuffer(b *[]byte)        { buffersFor(len(*b)).Put(b) }

// newServer prepares to serve dev. Either serve or close must follow.
func newServer(dev *os.File, fs *fileSystem, o Options) (*server, error) {
	s := &server{fs: fs, log: o.Log, work: make(chan message)}
	s.starter, _ = o.Volume.(Starter)
	s.protocol = fuse.NewProtocolServer(fs, &fuse.MountOptions{
		Name: "quorate", FsName: o.Name, MaxWrite: maxWrite, MaxBackground: maxBackground, EnableLocks: true,
		// A process that lists a directory also gets attributes if it has requested some before.
		ExtraCapabilities: fuse.CAP_ASYNC_DIO | fuse.CAP_PARALLEL_DIROPS | fuse.CAP_READDIRPLUS_AUTO, Logger: log.New(zapWriter{o.Log}, "", 0),
	})
	var err error
	if s.dev, err = unix.FcntlInt(dev.Fd(), unix.F_DUPFD_CLOEXEC, 0); err != nil {
		return nil, err
	}
	poller, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, errors.Join(err, unix.Close(s.dev))
	}
	err = errors.Join(unix.SetNonblock(poller, true), unix.EpollCtl(poller, unix.EPOLL_CTL_ADD, s.dev, &unix.EpollEvent{Events: unix.EPOLLIN}))
	s.poller = os.NewFile(uintptr(poller), "epoll")
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *server) close() error { return errors.Join(s.poller.Close(), unix.Close(s.dev)) }

// serve answers requests until the mount is gone, and all of them have ended.
func (s *server) serve() {
	if err := s.receive(); !errors.Is(err, unix.ENODEV) {
		s.log.Error("the kernel's requests for a volume cannot be read", zap.Error(err))
	}
	close(s.fs.gone)
	close(s.work)
	s.workers.Wait()
	_ = s.close() // nothing is left to lose
}

// receive hands out requests until it fails. ENODEV means that the mount is gone.
func (s *server) receive() (err error) {
	raw, err := s.poller.SyscallConn()
	if err != nil {
		return err
	}
	buffer := takeBuffer(readSize)
	waitErr := raw.Read(func(uintptr) bool {
		defer s.batch.Send()
		for n := 1; err == nil && s.readable(); n++ {
			if buffer, err = s.receiveOne(buffer); n%maxBatch == 0 {
				s.batch.Send()
			}
		}
		return err != nil
	})
	return errors.Join(err, waitErr)
}

// readable tells whether a read may have something to report. If it has not, it waits.
func (s *server) readable() bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(s.dev), Events: unix.POLLIN}}, 0)
	return n > 0 || err != nil
}

// receiveOne reads a request into a large buffer, and returns the buffer for the next one.
func (s *server) receiveOne(buffer *[]byte) (*[]byte, error) {
	n, err := unix.Read(s.dev, *buffer)
	switch {
	case errors.Is(err, unix.EINTR), errors.Is(err, unix.ENOENT): // ENOENT: the request was interrupted
		return buffer, nil
	case err != nil:
		return buffer, err
	}
	if op := binary.NativeEndian.Uint32((*buffer)[inOpcode:]); op == opForget || op == opBatchForget {
		return buffer, nil // node numbers are inode numbers, so there is nothing to forget
	}
	m := message{takeBuffer(n), n}
	if n <= smallSize {
		copy(*m.buffer, (*buffer)[:n])
	} else {
		m.buffer, buffer = buffer, m.buffer
	}
	if s.start(m) {
		return buffer, nil
	}
	select {
	case s.work <- m:
	default:
		s.workers.Go(func() { s.worker(m) })
	}
	return buffer, nil
}

// worker answers a request, and then others.
func (s *server) worker(m message) {
	for more := true; more; {
		s.report(s.answer((*m.buffer)[:m.n], true))
		giveBuffer(m.buffer)
		if more = s.idle.Add(1) <= maxIdle; more {
			m, more = <-s.work
		}
		s.idle.Add(-1)
	}
}

// answer executes a request, and sends its answer if it has one and send is set.
func (s *server) answer(request []byte, send bool) error {
	size := smallSize
	if op := binary.NativeEndian.Uint32(request[inOpcode:]); op == opRead || op == opReadDir || op == opReadDirPlus {
		size = outHeader + int(binary.NativeEndian.Uint32(request[inReadSize:]))
	}
	buffer := takeBuffer(size)
	defer giveBuffer(buffer)
	out := *buffer
	n, failure := s.protocol.HandleRequest([][]byte{request}, [][]byte{out})
	switch {
	case !send:
		return nil
	case !failure.Ok():
		return s.send(headed(out[:outHeader], request, failure))
	}
	return s.send(out[:n])
}

// headed fills in the header of the answer to a request.
func headed(answer, request []byte, status fuse.Status) []byte {
	binary.NativeEndian.PutUint32(answer, uint32(len(answer)))
	binary.NativeEndian.PutUint32(answer[outError:], uint32(-status))
	copy(answer[outUnique:outHeader], request[inUnique:])
	return answer
}

// send gives an answer to the kernel, unless it is empty.
func (s *server) send(answer []byte) error {
	for len(answer) > 0 {
		if _, err := unix.Write(s.dev, answer); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
	return nil
}

// report logs why an answer was not sent. ENOENT means that the kernel has given the request up.
func (s *server) report(err error) {
	if err != nil && !errors.Is(err, unix.ENOENT) {
		s.log.Debug("an answer did not reach the kernel", zap.Error(err))
	}
}

// serve starts a server. It gets the kernel's first message, whose answer is sent only if the mount is new.
func (m *Mount) serve(o Options) error {
	s, err := newServer(m.dev, newFileSystem(o, &m.traffic), o)
	if err == nil {
		if err = s.answer(m.init, o.Inherited == nil); err != nil {
			err = errors.Join(err, s.close())
		}
	}
	if err != nil {
		return fmt.Errorf("start to serve the mount: %w", err)
	}
	m.served.Go(s.serve)
	return nil
}
