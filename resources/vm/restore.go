package vm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"quorate/host/files/socket"
	"quorate/host/qemu/qmp"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v4"
)

// Restore starts a process for the VM in folder and loads a saved state. The VM is paused
// and has written nothing: the caller marks the state as used and resumes the VM, or ends it.
// The file is not changed. ErrState means that the file is not the expected state, or cannot be
// loaded on this node; ErrRunning means that there already is a process.
func (h *Host) Restore(ctx context.Context, folder, path string, want StateInfo) (*Machine, error) {
	f, err := openState(path, os.O_RDONLY)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() != want.Size {
		return nil, errors.Join(fmt.Errorf("%w: %s does not have %d bytes", ErrState, path, want.Size), err)
	}
	in := &summing{r: f}
	head, err := readHeader(in)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrState, path, err)
	}
	a, err := h.Probe(ctx)
	if err != nil {
		return nil, err
	}
	if a.accel() != head.Accel {
		return nil, fmt.Errorf("%w: it was saved with %s, but this node runs VMs with %s: start it on a node like the one that saved it",
			ErrState, head.Accel, a.accel())
	}
	head.Settings = head.Settings.withMovedFiles(ctx, folder)
	if head.Settings, err = head.Settings.withOverlays(ctx, folder); err != nil { // the overlays may have been merged since
		return nil, err
	}
	if head.Settings.GenerationID, err = generationFor(ctx, folder, path, head.Settings.GenerationID); err != nil {
		return nil, err
	}
	head.Settings.Name = filepath.Base(folder) // a checkpoint may be older than the VM's name
	m, started, err := h.launch(ctx, head.Settings.withCurrentLimits(ctx, folder), folder, true)
	if err != nil {
		return nil, err
	}
	if !started {
		return nil, fmt.Errorf("%w: %s, process %d: %w", ErrRunning, head.Settings.Name, m.PID(), m.Close())
	}
	if err := m.load(ctx, in, want); err != nil {
		err = m.withQEMUMessage(err)
		if ctx.Err() == nil && !matchesState(path, want) {
			err = fmt.Errorf("%w: %s is damaged: its checksum differs", ErrState, path)
		} else if ctx.Err() == nil {
			err = fmt.Errorf("%w: it was saved by QEMU %s, and QEMU on this node reports: %w", ErrState, head.QEMU, err)
		}
		return nil, errors.Join(err, m.Kill(context.WithoutCancel(ctx)))
	}
	h.o.Log.Info("VM restored", zap.String("vm", m.Name()), zap.Int("pid", m.PID()))
	return m, nil
}

// matchesState reports whether a file has the expected size and checksum.
func matchesState(path string, want StateInfo) bool {
	f, err := openState(path, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer f.Close()
	in := &summing{r: f}
	_, err = io.CopyBuffer(io.Discard, in, make([]byte, stateBuffer))
	return err == nil && in.crc == want.CRC32C && in.n == want.Size
}

// load passes the rest of a state to QEMU, and waits until QEMU has read it.
func (m *Machine) load(ctx context.Context, in *summing, want StateInfo) error {
	mon, err := m.Monitor(ctx)
	if err != nil {
		return err
	}
	if err := m.AwaitRelay(ctx); err != nil {
		return err
	}
	conn, err := socket.Dial(ctx, m.RelayPath())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	copied := copyWithDeadline(conn, in, conn)
	if copied == nil {
		copied = conn.Close()
	}
	if err := awaitMigrationEnd(ctx, mon); err != nil || copied != nil {
		return errors.Join(copied, err)
	}
	if in.crc != want.CRC32C || in.n != want.Size {
		return errors.New("its checksum differs")
	}
	if s, err := m.Status(ctx); err != nil || s.Status != qmp.RunStatePaused {
		return errors.Join(fmt.Errorf("it is %q instead of paused", s.Status), err)
	}
	return nil
}

// withQEMUMessage adds QEMU's last log message to an error.
func (m *Machine) withQEMUMessage(err error) error {
	log, openErr := os.Open(m.paths.log())
	if openErr != nil {
		return err
	}
	defer log.Close()
	return startError(m.Name(), err, log, &passedFiles{})
}

func readHeader(in io.Reader) (stateHeader, error) {
	var h stateHeader
	head := make([]byte, len(stateMagic)+4)
	if _, err := io.ReadFull(in, head); err != nil {
		return h, err
	}
	n := binary.BigEndian.Uint32(head[len(stateMagic):])
	if string(head[:len(stateMagic)]) != stateMagic || n > maxStateHeader {
		return h, errors.New("it does not have the header of a saved state")
	}
	text := make([]byte, n)
	if _, err := io.ReadFull(in, text); err != nil {
		return h, err
	}
	if err := yaml.Unmarshal(text, &h); err != nil {
		return h, err
	}
	return h, h.Settings.Validate()
}

// summing counts the bytes read through it, and calculates their checksum.
type summing struct {
	r io.Reader
	sum
}

// Read implements io.Reader.
func (s *summing) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	s.add(b[:n])
	return n, err
}
