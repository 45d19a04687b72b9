package swtpm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Commands of the control channel (include/swtpm/tpm_ioctl.h of swtpm). Numbers are big-endian, and each response is one result code.
var (
	cmdInit      = []byte{0, 0, 0, 0x02, 0, 0, 0, 0} // without flags
	cmdSetDataFD = []byte{0, 0, 0, 0x10}
)

// startup is TPM2_Startup(TPM_SU_CLEAR): tag, size, command code and argument (TPM 2.0 Library, part 3, 9.3).
var startup = []byte{0x80, 0x01, 0, 0, 0, 12, 0, 0, 0x01, 0x44, 0, 0}

// Probe starts a TPM as for a VM whose directory is in parent, talks to it as QEMU does, and removes it
// again. This detects denials by a security module such as AppArmor. Probe ignores ctx while parent's file
// system hangs.
func Probe(ctx context.Context, parent string, user uint32) error {
	folder, err := os.MkdirTemp(parent, ".tpm-probe-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	dir, _, err := Open(folder, user, false)
	if err != nil {
		return err
	}
	defer dir.Close()
	output, log, err := os.Pipe()
	if err != nil {
		return err
	}
	defer output.Close()
	control, err := Start(dir, log, user)
	_ = log.Close()
	if err != nil {
		return err
	}
	err = exercise(ctx, control)
	_ = control.Close() // swtpm exits when its connection closes, and then closes the pipe
	defer context.AfterFunc(ctx, func() { _ = output.SetReadDeadline(time.Unix(1, 0)) })()
	text, _ := io.ReadAll(io.LimitReader(output, 1<<10))
	if line, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n")); err != nil && len(line) > 0 {
		return fmt.Errorf("%w: %s", err, line)
	} else if err != nil {
		return err
	}
	state, err := State(folder)
	if err == nil && len(state) == 0 {
		return errors.New("it has stored no state")
	}
	return err
}

// exercise passes a data channel to swtpm, initialises the TPM and sends it one command.
func exercise(ctx context.Context, controlFile *os.File) error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	data, theirs := os.NewFile(uintptr(pair[0]), "data channel"), os.NewFile(uintptr(pair[1]), "data channel")
	defer data.Close()
	defer theirs.Close()
	control, err := net.FileConn(controlFile)
	if err != nil {
		return err
	}
	defer control.Close()
	defer context.AfterFunc(ctx, func() { _, _ = control.SetDeadline(time.Unix(1, 0)), data.SetDeadline(time.Unix(1, 0)) })()

	_, _, err = control.(*net.UnixConn).WriteMsgUnix(cmdSetDataFD, unix.UnixRights(pair[1]), nil)
	_ = theirs.Close()
	if err := result("CMD_SET_DATAFD", err, control, 4); err != nil {
		return err
	}
	_, err = control.Write(cmdInit)
	if err := result("CMD_INIT", err, control, 4); err != nil {
		return err
	}
	_, err = data.Write(startup)
	return result("TPM2_Startup", err, data, 10) // tag, size and result code
}

// result reads the response to a command, unless it could not be sent. The response has size bytes, and ends with the result code.
func result(command string, sendErr error, from io.Reader, size int) error {
	response, err := make([]byte, size), sendErr
	if err == nil {
		_, err = io.ReadFull(from, response)
	}
	if err != nil {
		return fmt.Errorf("no response to %s: %w", command, err)
	}
	if code := binary.BigEndian.Uint32(response[size-4:]); code != 0 {
		return fmt.Errorf("%s failed with code %#x", command, code)
	}
	return nil
}
