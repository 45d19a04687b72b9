package mount

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

// server reads the kernel's requests and writes the responses; go-fuse decodes and encodes them.
//
// go-fuse's own Server starts a goroutine for almost every request, whose stack then has to grow, and keeps
// several threads blocked in read. Here one goroutine waits in Go's network poller, where the SAN's responses
// arrive too, and starts small transfers itself. It hands other requests to long-lived workers. Further readers help it with a backlog.
type server struct {
	protocol *fuse.ProtocolServer
	fs       *fileSystem
	starter  Starter // nil if the volume does not implement Starter
	log      *zap.Logger
	// dev is a duplicate of the /dev/fuse descriptor. It must stay in blocking mode, because that flag is
	// shared with the next process that serves the mount. So poller, an epoll instance, signals when to read.
	dev    int
	poller *os.File

	policy  *pollPolicy   // the first reader's; nil if the process must not poll
	reading sync.Mutex    // held from the test that dev is readable until the read
	helpers chan struct{} // has a token for each further reader
	readers sync.WaitGroup

	inFlight atomic.Int32 // number of started transfers

	work    chan message
	idle    atomic.Int32 // number of idle workers
	workers sync.WaitGroup
}

// Sizes of buffers for messages, in bytes.
const (
	// smallSize fits the largest extended attribute (XATTR_SIZE_MAX), including headers.
	smallSize = 64<<10 + 4<<10
	// readSize is the buffer size that the kernel requires for a read (fuse_dev_do_read).
	readSize = maxWrite + 64<<10
)

// maxIdle is the maximum number of idle workers. Excess workers exit.
const maxIdle = 64

// Offsets in struct fuse_in_header and struct fuse_out_header, and the offset of the size field in the
// fuse_read_in that follows a fuse_in_header (include/uapi/linux/fuse.h).
const (
	inOpcode, inUnique, inReadSize = 4, 8, 40 + 16
	outError, outUnique, outHeader = 4, 8, 16
)

// Operations (enum fuse_opcode).
const (
	opForget, opBatchForget  = 2, 42
	opRead, opWrite, opFsync = 15, 16, 20
	opReadDir, opReadDirPlus = 28, 44
	opInterrupt              = 36
)

// interruptPause is the wait before an interrupt is returned to the kernel, which repeats it at once (Documentation/filesystems/fuse.rst,
// "Interrupting filesystem operations"). go-fuse returns it for a started transfer, and that of a held VM waits for the whole outage.
const interruptPause = 100 * time.Millisecond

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

func getBuffer(size int) *[]byte { return buffersFor(size).Get().(*[]byte) }
func putBuffer(b *[]byte)        { buffersFor(len(*b)).Put(b) }

// newServer prepares to serve dev. Either serve or close must follow.
func newServer(dev *os.File, fs *fileSystem, o Options) (*server, error) {
	s := &server{fs: fs, log: o.Log, work: make(chan message), helpers: make(chan struct{}, maxHelpers())}
	if canPoll() {
		s.policy = &pollPolicy{hasSpareCPU: hasSpareCPU}
	}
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

// serve handles requests until the file system is unmounted and all requests have finished.
func (s *server) serve() {
	if err := s.receive(); !errors.Is(err, unix.ENODEV) {
		s.log.Error("failed to read the kernel's requests for a volume", zap.Error(err))
	}
	s.readers.Wait()
	close(s.fs.gone)
	close(s.work)
	s.workers.Wait()
	_ = s.close() // an error no longer matters
}

// worker handles m, and then further requests from the work channel.
func (s *server) worker(m message) {
	for more := true; more; {
		s.logSendError(s.handleRequest((*m.buffer)[:m.n], true))
		putBuffer(m.buffer)
		if more = s.idle.Add(1) <= maxIdle; more {
			m, more = <-s.work
		}
		s.idle.Add(-1)
	}
}

// handleRequest executes a request. If send is set and the request has a response, it sends the response.
func (s *server) handleRequest(request []byte, send bool) error {
	size, op := smallSize, binary.NativeEndian.Uint32(request[inOpcode:])
	if op == opRead || op == opReadDir || op == opReadDirPlus {
		size = outHeader + int(binary.NativeEndian.Uint32(request[inReadSize:]))
	}
	buffer := getBuffer(size)
	defer putBuffer(buffer)
	out := *buffer
	n, failure := s.protocol.HandleRequest([][]byte{request}, [][]byte{out})
	switch {
	case !send:
		return nil
	case !failure.Ok():
		return s.send(fillHeader(out[:outHeader], request, failure))
	case op == opInterrupt && n > 0:
		time.Sleep(interruptPause)
	}
	return s.send(out[:n])
}

// fillHeader fills in the header of the response to a request.
func fillHeader(answer, request []byte, status fuse.Status) []byte {
	binary.NativeEndian.PutUint32(answer, uint32(len(answer)))
	binary.NativeEndian.PutUint32(answer[outError:], uint32(-status))
	copy(answer[outUnique:outHeader], request[inUnique:])
	return answer
}

// send writes a response to the kernel, unless the response is empty.
func (s *server) send(answer []byte) error {
	for len(answer) > 0 {
		if _, err := unix.Write(s.dev, answer); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
	return nil
}

// logSendError logs why a response was not sent. It ignores ENOENT, which means that the kernel has abandoned
// the request.
func (s *server) logSendError(err error) {
	if err != nil && !errors.Is(err, unix.ENOENT) {
		s.log.Debug("failed to send a response to the kernel", zap.Error(err))
	}
}

// serve starts a server and passes it the FUSE_INIT message. The response is sent only if the mount is new.
func (m *Mount) serve(o Options) error {
	s, err := newServer(m.dev, newFileSystem(o, &m.traffic), o)
	if err == nil {
		if err = s.handleRequest(m.init, o.Inherited == nil); err != nil {
			err = errors.Join(err, s.close())
		}
	}
	if err != nil {
		return fmt.Errorf("start serving the mount: %w", err)
	}
	m.served.Go(s.serve)
	return nil
}
