package block

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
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
	r, err := h.result(sense, len(data))
	if err == nil && kindOf(cdb) == write && dir == scsi.Out {
		err = checkWritten(r, len(data))
	}
	return r, err
}

// SCSI status codes (SAM-5 5.3.1).
const (
	statusGood         = 0x00
	statusCheck        = 0x02
	statusConditionMet = 0x04
	statusConflict     = 0x18
)

// The host status (scsi/scsi_status.h) and the driver status (scsi/sg.h).
const (
	hostTimeOut       = 0x03 // DID_TIME_OUT
	hostError         = 0x07 // DID_ERROR
	hostTargetFailure = 0x10 // DID_TARGET_FAILURE
	hostNexusFailure  = 0x11 // DID_NEXUS_FAILURE
	hostAllocFailure  = 0x12 // DID_ALLOC_FAILURE
	hostMediumError   = 0x13 // DID_MEDIUM_ERROR

	driverSense = 0x08 // DRIVER_SENSE: there is sense data
)

// errTimedOut means that the kernel got no response in time, and has aborted the command
// (scmd_eh_abort_handler in Linux's drivers/scsi/scsi_error.c).
var errTimedOut = fmt.Errorf("SG_IO: the kernel aborted the command after a timeout: %w", disk.ErrPathLost)

// fromTarget reports whether the status is the target's response, according to the host status. Some adapters
// add DID_ERROR to a RESERVATION CONFLICT, which transfers no data. Linux before 6.1 also derives a host status
// from the response (scsi_decide_disposition and scsi_check_sense in drivers/scsi/scsi_error.c).
func (h *sgHeader) fromTarget() bool {
	switch h.hostStatus {
	case 0:
		return true
	case hostError:
		return h.status == statusConflict
	case hostTargetFailure, hostNexusFailure, hostAllocFailure, hostMediumError:
		return h.status == statusConflict || h.status == statusCheck
	}
	return false
}

// result interprets a completed header. n is the length of the command's data, in bytes.
func (h *sgHeader) result(sense []byte, n int) (scsi.Result, error) {
	r := scsi.Result{Status: h.status, Moved: n - int(h.residual)}
	sense = sense[:min(int(h.senseLen), len(sense))]
	switch driver := h.driverStatus & 0xf; {
	case h.hostStatus == hostTimeOut:
		return r, errTimedOut
	case !h.fromTarget(): // no connection, a reset of the bus, a transport error
		return r, fmt.Errorf("SG_IO: the host adapter abandoned the command (host status %#x): %w", h.hostStatus, disk.ErrPathLost)
	case h.status == statusConflict:
		return r, nil
	case driver != 0 && driver != driverSense:
		return r, fmt.Errorf("SG_IO: the driver abandoned the command (driver status %#x): %w", h.driverStatus, disk.ErrPathLost)
	}
	r.Key, r.ASC, r.ASCQ = parseSense(sense)
	// Only the keys NO SENSE, RECOVERED ERROR and COMPLETED are consistent with GOOD (SPC-4 4.5.6).
	if r.Status == statusGood && r.Key > 1 && r.Key != 0xf {
		r.Status = statusCheck
	}
	switch {
	case r.Status != statusCheck:
	case len(sense) < 3 || sense[0]&0x7c != 0x70:
		return r, fmt.Errorf("SG_IO: the command failed, and its sense data is missing: %w", disk.ErrPathLost)
	case sense[0]&1 != 0:
		// A deferred error (SPC-4 4.5.7) concerns a write that was acknowledged earlier. A retry of this command,
		// such as the flush of that write, would succeed and hide the loss.
		return r, fmt.Errorf("SG_IO: an earlier write has failed: %w", &disk.SenseError{Key: r.Key, ASC: r.ASC, ASCQ: r.ASCQ})
	}
	return r, nil
}

// checkWritten returns an error if a WRITE of n bytes has a successful status, but was not executed in full.
func checkWritten(r scsi.Result, n int) error {
	if r.Status == statusConditionMet || r.Status == statusGood && r.Moved != n {
		return fmt.Errorf("SG_IO: a write of %d bytes ended with the status %#02x after %d bytes: %w", n, r.Status, r.Moved, disk.ErrPathLost)
	}
	return nil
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
