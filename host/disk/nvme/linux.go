package nvme

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/kernel"
)

// From linux/nvme_ioctl.h.
const (
	ioctlAdmin = 0xc0484e41 // NVME_IOCTL_ADMIN_CMD
	ioctlIO    = 0xc0484e43 // NVME_IOCTL_IO_CMD
)

// passthrough is struct nvme_passthru_cmd.
type passthrough struct {
	opcode  uint8
	_       [3]uint8
	nsid    uint32
	_       [4]uint32
	data    unsafe.Pointer
	_       uint32
	dataLen uint32
	dwords  [6]uint32 // 10 to 15
	timeout uint32    // milliseconds
	_       uint32
}

// device is a connection by a device of Linux. The file stays open until its last command has ended.
type device struct {
	file *os.File
	nsid uint32
}

// connect opens a device, and reads the sysfs attributes of exactly the device that was opened.
func connect(path string) (connection, attachment, error) {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, attachment{}, err
	}
	file := os.NewFile(uintptr(fd), path)
	var st unix.Stat_t
	err = unix.Fstat(fd, &st)
	d, ok := kernel.Server.DeviceOf(&st)
	if err != nil || !ok || !d.IsNVMe() {
		return nil, attachment{}, errors.Join(errors.New("it is not an NVMe namespace"), err, file.Close())
	}
	a, err := attach(d.Namespace(), d.Controllers())
	if err != nil {
		return nil, a, errors.Join(err, file.Close())
	}
	// Memory that is contiguous here may need a segment for each page, and begin and end within one.
	page := int64(os.Getpagesize())
	a.transfer = min(d.Number("queue/max_hw_sectors_kb")<<10, max(d.Number("queue/max_segments")-1, 1)*page)
	return device{file, uint32(d.Number("nsid"))}, a, nil
}

// attach refuses a namespace that is connected in a way that allows no fence.
func attach(info disk.Info, controllers []kernel.Controller) (attachment, error) {
	a := attachment{info: info}
	if len(controllers) == 0 {
		return a, fmt.Errorf("no controller leads to it: %w", disk.ErrNotReady)
	}
	for _, c := range controllers {
		switch {
		case !c.Fabric():
			return a, errors.New("it is a disk of this server, on PCIe: only NVMe over Fabrics can be shared")
		case c.HostID == "" || c.HostID == "00000000-0000-0000-0000-000000000000":
			return a, errors.New("it is connected without a host ID, to which reservations belong: write one to /etc/nvme/hostid, and connect again")
		case a.host != "" && c.HostID != a.host:
			return a, fmt.Errorf("its paths have different host IDs, %s and %s, so a key would be valid on only some paths: "+
				"connect all paths with the ID in /etc/nvme/hostid", a.host, c.HostID)
		case c.KeepAlive == 0:
			return a, errors.New("it is connected without a keep alive timeout, so an abandoned write could take effect at any time: " +
				"connect with --keep-alive-tmo 5, on Linux 5.13 or later")
		}
		a.host, a.keepAlive = c.HostID, max(a.keepAlive, c.KeepAlive)
	}
	if info.ID == "" {
		return a, errors.New("it has no identity: give the namespace a UUID or an NGUID on the SAN")
	}
	return a, nil
}

func (d device) close() { _ = d.file.Close() }

func (d device) pass(c command, timeout time.Duration) (status, error) {
	p := &passthrough{opcode: c.opcode, nsid: d.nsid, dataLen: uint32(len(c.data)), timeout: uint32(timeout.Milliseconds())}
	copy(p.dwords[:], c.dwords[:])
	request := uintptr(ioctlIO)
	if c.admin {
		request = ioctlAdmin
		if c.dwords[0] == ofController {
			p.nsid = 0
		}
	}
	var pin runtime.Pinner
	defer pin.Unpin()
	if len(c.data) > 0 {
		pin.Pin(&c.data[0])
		p.data = unsafe.Pointer(&c.data[0])
	}
	var result uintptr
	var errno unix.Errno
	raw, err := d.file.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			result, _, errno = unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(p)))
		})
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", err, disk.ErrNotReady) // the device was closed
	}
	return status(result), failure(errno)
}

// failure translates an ioctl error (Linux's drivers/nvme/host/ioctl.c). EINTR does not mean a signal here:
// the kernel has cancelled the command together with its connection, and the command must not be retried.
func failure(errno unix.Errno) error {
	switch errno {
	case 0:
		return nil
	case unix.EWOULDBLOCK, unix.ENODEV:
		return fmt.Errorf("the kernel has no path to it: %w", disk.ErrNotReady)
	case unix.EINVAL, unix.ENOTTY, unix.EACCES, unix.EPERM:
		return fmt.Errorf("the kernel refuses the command: %w: %w", errno, disk.ErrUnsupported)
	}
	return fmt.Errorf("the kernel abandoned the command: %w: %w", errno, disk.ErrPathLost)
}

// uptime is how long ago this kernel started.
func uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // zero is the safe value
	return time.Duration(t.Nano())
}
