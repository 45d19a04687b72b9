package block

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"quorate/disk"
	"quorate/disk/scsi"
)

// From scsi/sg.h and linux/fs.h.
const (
	ioctlSG         = 0x2285 // SG_IO
	ioctlSGReset    = 0x2284 // SG_SCSI_RESET
	ioctlMaxSectors = 0x1267 // BLKSECTGET

	sgNone, sgOut, sgIn = -1, -2, -3
	resetDevice         = 1     // SG_SCSI_RESET_DEVICE
	resetNoEscalate     = 0x100 // SG_SCSI_RESET_NO_ESCALATE
)

// sgHeader is struct sg_io_hdr.
type sgHeader struct {
	interfaceID  int32
	direction    int32
	cmdLen       uint8
	senseMax     uint8
	iovecs       uint16
	dataLen      uint32
	data         unsafe.Pointer
	cmd          unsafe.Pointer
	sense        unsafe.Pointer
	timeout      uint32 // milliseconds
	flags        uint32
	packID       int32
	user         unsafe.Pointer
	status       uint8
	maskedStatus uint8
	msgStatus    uint8
	senseLen     uint8
	hostStatus   uint16
	driverStatus uint16
	residual     int32
	duration     uint32
	info         uint32
}

func ioctl(fd int, op uintptr, arg unsafe.Pointer) error {
	for {
		_, _, e := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), op, uintptr(arg))
		switch e {
		case 0:
			return nil
		case unix.EINTR:
			continue
		}
		return e
	}
}

// sgIO executes one command and blocks until the kernel has its result.
func sgIO(fd int, cdb []byte, dir scsi.Direction, data []byte, timeout time.Duration) (scsi.Result, error) {
	var pin runtime.Pinner
	defer pin.Unpin()
	sense := make([]byte, 64)
	h := &sgHeader{
		interfaceID: 'S', direction: sgNone,
		cmdLen: uint8(len(cdb)), cmd: unsafe.Pointer(&cdb[0]),
		senseMax: uint8(len(sense)), sense: unsafe.Pointer(&sense[0]),
		timeout: uint32(timeout.Milliseconds()),
	}
	pin.Pin(&cdb[0])
	pin.Pin(&sense[0])
	if len(data) > 0 {
		h.direction = sgOut
		if dir == scsi.In {
			h.direction = sgIn
		}
		pin.Pin(&data[0])
		h.data, h.dataLen = unsafe.Pointer(&data[0]), uint32(len(data))
	}
	err := ioctl(fd, ioctlSG, unsafe.Pointer(h))
	if errors.Is(err, unix.EINVAL) && len(data) > os.Getpagesize() {
		return scsi.Result{}, fmt.Errorf("SG_IO: the kernel refuses a command with %d bytes of data: %w", len(data), err)
	}
	if err != nil {
		return scsi.Result{}, pathError("SG_IO", err)
	}
	runtime.KeepAlive(h)
	return h.result(sense, len(data))
}

// hostTimeOut is DID_TIME_OUT (scsi/scsi_status.h).
const hostTimeOut = 0x03

// errTimedOut means that the kernel got no response in time, and has aborted the command
// (scmd_eh_abort_handler in Linux's drivers/scsi/scsi_error.c).
var errTimedOut = fmt.Errorf("SG_IO: the kernel aborted the command after a timeout: %w", disk.ErrPathLost)

func (h *sgHeader) result(sense []byte, n int) (scsi.Result, error) {
	r := scsi.Result{Status: h.status, Moved: n - int(h.residual)}
	if h.hostStatus == hostTimeOut {
		return r, errTimedOut
	}
	if h.hostStatus != 0 {
		// The adapter's result: no connection, timeout, reset.
		return r, fmt.Errorf("SG_IO: the host adapter abandoned the command (host status %#x): %w", h.hostStatus, disk.ErrPathLost)
	}
	if h.driverStatus&0xf == 0x6 { // DRIVER_TIMEOUT
		return r, fmt.Errorf("SG_IO: timed out: %w", disk.ErrPathLost)
	}
	r.Key, r.ASC, r.ASCQ = parseSense(sense[:min(int(h.senseLen), len(sense))])
	return r, nil
}

// parseSense reads fixed and descriptor format sense data (SPC-4 4.5).
func parseSense(b []byte) (key, asc, ascq byte) {
	if len(b) < 1 {
		return 0, 0, 0
	}
	switch b[0] & 0x7f {
	case 0x70, 0x71:
		if len(b) >= 14 {
			return b[2] & 0xf, b[12], b[13]
		}
		if len(b) >= 3 {
			return b[2] & 0xf, 0, 0
		}
	case 0x72, 0x73:
		if len(b) >= 4 {
			return b[1] & 0xf, b[2], b[3]
		}
	}
	return 0, 0, 0
}

func sgReset(fd int) error {
	how := int32(resetDevice | resetNoEscalate)
	if err := ioctl(fd, ioctlSGReset, unsafe.Pointer(&how)); err != nil {
		if errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EOPNOTSUPP) {
			return fmt.Errorf("SG_SCSI_RESET: %w", disk.ErrUnsupported)
		}
		return fmt.Errorf("SG_SCSI_RESET was not completed: %w", err)
	}
	return nil
}

// maxBytes is BLKSECTGET: a short with sectors of 512 bytes from a disk, and an integer with bytes
// from its /dev/sg (drivers/scsi/sg.c).
func maxBytes(fd int, char bool) (int64, error) {
	var n struct {
		sectors uint16
		_       uint16
	}
	err := ioctl(fd, ioctlMaxSectors, unsafe.Pointer(&n))
	limit := int64(n.sectors) * 512
	if char {
		limit = int64(*(*int32)(unsafe.Pointer(&n)))
	}
	if err == nil && limit <= 0 {
		err = errors.New("the device does not accept any data")
	}
	return limit, err
}

// pathError distinguishes a device that is not a SCSI device from one that is gone.
func pathError(what string, err error) error {
	if errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("%s: the device does not accept SCSI commands: %w: %w", what, err, disk.ErrUnsupported)
	}
	return fmt.Errorf("%s: %w: %w", what, err, disk.ErrPathLost)
}
