package mount

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Inherited is the state of a mount whose serving process has exited, or is about to.
type Inherited struct {
	// Dev is the /dev/fuse descriptor that was opened for the mount.
	Dev *os.File
	// Init is the kernel's first message, as Mount.Init returned it.
	Init []byte
	// Turn numbers the processes that have served the mount, starting at 0.
	Turn uint32
	// Handles are the files that were open.
	Handles map[uint64]Opened
}

// Opened is a file that was opened through an earlier process.
type Opened struct {
	Ino    uint64
	Origin uint64 // the number of the kernel request that opened the file
	Owners map[uint64]bool
}

// Keep stores handles that must outlive the process.
type Keep interface {
	Opened(fh, ino, origin uint64)
	Closed(fh uint64)
	// Owner records that an owner's locks must be released when the handle is closed.
	Owner(fh, owner uint64)
}

// noKeep is the no-op default for Options.Keep.
type noKeep struct{}

func (noKeep) Opened(uint64, uint64, uint64) {}
func (noKeep) Closed(uint64)                 {}
func (noKeep) Owner(uint64, uint64)          {}

// mountFUSE mounts the file system, and reads the kernel's first message, which must be FUSE_INIT.
func mountFUSE(o Options) (*os.File, []byte, error) {
	if err := os.MkdirAll(o.Path, 0o755); err != nil {
		return nil, nil, err
	}
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("open /dev/fuse: %w", err)
	}
	dev := os.NewFile(uintptr(fd), "/dev/fuse")
	options := strings.Join([]string{
		fmt.Sprintf("fd=%d", fd), fmt.Sprintf("rootmode=%o", syscall.S_IFDIR), fmt.Sprintf("user_id=%d", os.Geteuid()),
		fmt.Sprintf("group_id=%d", os.Getegid()), fmt.Sprintf("max_read=%d", maxWrite), "default_permissions", "allow_other",
	}, ",")
	if err := unix.Mount(o.Name, o.Path, "fuse.quorate", unix.MS_NOSUID|unix.MS_NODEV, options); err != nil {
		return nil, nil, errors.Join(err, dev.Close())
	}
	b := make([]byte, readSize)
	n, err := unix.Read(fd, b)
	for errors.Is(err, unix.EINTR) {
		n, err = unix.Read(fd, b)
	}
	if err != nil {
		_ = unix.Unmount(o.Path, unix.MNT_DETACH|unix.MNT_FORCE)
		return nil, nil, errors.Join(fmt.Errorf("read the kernel's first request: %w", err), dev.Close())
	}
	return dev, b[:n], nil
}

// Dev returns the mount's /dev/fuse descriptor, so that another process can keep it open.
func (m *Mount) Dev() *os.File { return m.dev }

// Init returns the kernel's FUSE_INIT message.
func (m *Mount) Init() []byte { return m.init }

// Offsets in FUSE_INIT (struct fuse_in_header, then struct fuse_init_in).
const (
	initFlags  = 40 + 12
	initFlags2 = 40 + 16
)

// CanResend reports whether the kernel can resend the requests that were in progress when a process was
// killed (FUSE_NOTIFY_RESEND, Linux 6.9).
func (m *Mount) CanResend() bool {
	if len(m.init) < initFlags2+4 {
		return false
	}
	flags := uint64(binary.NativeEndian.Uint32(m.init[initFlags:])) | uint64(binary.NativeEndian.Uint32(m.init[initFlags2:]))<<32
	return flags&fuse.CAP_HAS_RESEND != 0
}

// notifyResend is FUSE_NOTIFY_RESEND.
const notifyResend = 7

// Resend makes the kernel resend its outstanding requests. The previous process must have exited, and its
// writes must have finished.
func (m *Mount) Resend() error {
	b := make([]byte, 16) // struct fuse_out_header
	binary.NativeEndian.PutUint32(b, uint32(len(b)))
	binary.NativeEndian.PutUint32(b[4:], notifyResend)
	if _, err := m.dev.Write(b); err != nil {
		return fmt.Errorf("ask the kernel to resend its requests: %w", err)
	}
	return nil
}
