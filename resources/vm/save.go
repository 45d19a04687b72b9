package vm

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"quorate/host/files/beneath"
	"quorate/host/qemu/qmp"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v4"
	"golang.org/x/sync/errgroup"
)

// Limits of saving and restoring.
const (
	// stateBuffer is how much of a state is written at once, in bytes.
	stateBuffer = 1 << 20
	// stateStall is the longest time without data from QEMU.
	stateStall = 60 * time.Second
	// maxStateHeader limits the part before QEMU's data in a state, in bytes.
	maxStateHeader = 1 << 20
	// statePoll is how often QEMU is asked whether it has finished.
	statePoll = 20 * time.Millisecond
	// stateBandwidth replaces QEMU's own limit of 128 MiB per second, in bytes per second.
	stateBandwidth = int64(1) << 40
)

// Save pauses the VM and writes its memory and devices to path, durably. The VM stays
// paused: the caller resumes or ends it. If Save fails, there is no file.
func (m *Machine) Save(ctx context.Context, path string) (StateInfo, error) {
	return m.saveTo(path, func(f io.Writer) (StateInfo, error) { return m.save(ctx, f) })
}

// openState opens the file of a saved state or of a checkpoint's memory. It follows no link within the VM's directory.
func openState(path string, flags int) (*os.File, error) {
	folder, sub := filepath.Dir(path), "."
	if filepath.Base(folder) == CheckpointFolder {
		folder, sub = filepath.Dir(folder), CheckpointFolder
	}
	dir, err := beneath.Subdir(folder, sub, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return beneath.Entry(dir, filepath.Base(path), flags, 0o600)
}

// saveTo makes the file of a state, durably. After an error there is none.
func (m *Machine) saveTo(path string, save func(io.Writer) (StateInfo, error)) (StateInfo, error) {
	began := time.Now()
	f, err := openState(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return StateInfo{}, fmt.Errorf("vm: save %s: %w", m.Name(), err)
	}
	info, err := save(f)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = syncPath(filepath.Dir(path))
	}
	if err != nil {
		return StateInfo{}, errors.Join(fmt.Errorf("vm: save %s: %w", m.Name(), err), os.Remove(path))
	}
	m.host.o.Log.Info("VM saved", zap.String("vm", m.Name()), zap.Int64("bytes", info.Size), zap.Duration("took", time.Since(began)))
	return info, nil
}

func (m *Machine) save(ctx context.Context, f io.Writer) (StateInfo, error) {
	mon, err := m.Monitor(ctx)
	if err != nil {
		return StateInfo{}, err
	}
	if err := m.Pause(ctx); err != nil {
		return StateInfo{}, err
	}
	// A VM that a disk error has paused still has writes to retry, and cannot be saved.
	if s, err := m.Status(ctx); err != nil || s.Status != qmp.RunStatePaused {
		return StateInfo{}, errors.Join(fmt.Errorf("it is %q instead of paused", s.Status), err)
	}
	return m.send(ctx, mon, f, nil)
}

// send writes the VM's state. If beside is not nil, it runs concurrently, and QEMU pauses before the
// switchover.
func (m *Machine) send(ctx context.Context, mon *qmp.Monitor, f io.Writer, beside func(context.Context) error) (StateInfo, error) {
	out := &summed{w: bufio.NewWriterSize(f, stateBuffer)}
	if err := m.writeHeader(ctx, out, mon); err != nil {
		return StateInfo{}, err
	}
	// Settings of an earlier migration must not apply here.
	err := mon.MigrateSetCapabilities(ctx, map[string]bool{
		"return-path": false, "multifd": false, "pause-before-switchover": beside != nil, "auto-converge": false, "dirty-bitmaps": false,
	})
	if err == nil {
		err = mon.MigrateSetParameters(ctx,
			map[string]any{"tls-creds": "", "tls-hostname": "", "max-bandwidth": stateBandwidth, "downtime-limit": savePause.Milliseconds()})
	}
	if err != nil {
		return StateInfo{}, err
	}
	if err := m.receiveState(ctx, mon, out, beside); err != nil {
		return StateInfo{}, err
	}
	if err := out.w.Flush(); err != nil {
		return StateInfo{}, err
	}
	return StateInfo{Size: out.n, CRC32C: out.crc}, nil
}

func (m *Machine) writeHeader(ctx context.Context, out io.Writer, mon *qmp.Monitor) error {
	kvm, err := mon.QueryKVM(ctx)
	if err != nil {
		return err
	}
	now, err := m.Now(ctx)
	if err != nil {
		return err
	}
	text, err := yaml.Marshal(stateHeader{Settings: now, Accel: Acceleration{KVM: kvm.Enabled}.accel(), QEMU: mon.Version().String()})
	if err != nil {
		return err
	}
	head := binary.BigEndian.AppendUint32([]byte(stateMagic), uint32(len(text)))
	_, err = out.Write(append(head, text...))
	return err
}

// receiveState makes QEMU send its state, and copies all of it to out.
func (m *Machine) receiveState(ctx context.Context, mon *qmp.Monitor, out io.Writer, beside func(context.Context) error) error {
	l, uri, err := m.ListenRelay()
	if err != nil {
		return err
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	if err := mon.Migrate(ctx, uri); err != nil {
		return err
	}
	if err := l.(*net.UnixListener).SetDeadline(time.Now().Add(stateStall)); err != nil {
		return err
	}
	conn, err := l.Accept()
	if err != nil {
		return fmt.Errorf("QEMU sends no data: %w", err)
	}
	both, bothCtx := errgroup.WithContext(ctx)
	defer context.AfterFunc(bothCtx, func() { _ = conn.Close() })()
	both.Go(func() error { return copyWithDeadline(out, conn, conn) })
	if beside != nil {
		both.Go(func() error { return beside(bothCtx) })
	}
	copied := both.Wait()
	if copied != nil && beside != nil {
		_ = mon.MigrateCancel(ctx) // QEMU would wait before sending the last part
	}
	_ = conn.Close() // if data was missing, QEMU reports an error
	if err := awaitMigrationEnd(ctx, mon); err != nil || copied != nil {
		return errors.Join(copied, err)
	}
	return nil
}

// copyWithDeadline copies src to dst until EOF. It fails if conn, which is one of the two, stalls.
func copyWithDeadline(dst io.Writer, src io.Reader, conn net.Conn) error {
	buf := make([]byte, stateBuffer)
	for {
		if err := conn.SetDeadline(time.Now().Add(stateStall)); err != nil {
			return err
		}
		n, err := src.Read(buf)
		if n > 0 {
			if _, err := dst.Write(buf[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// awaitMigrationEnd waits until QEMU has finished sending or loading.
func awaitMigrationEnd(ctx context.Context, mon *qmp.Monitor) error {
	for until := time.Now().Add(stateStall); ; {
		i, err := mon.QueryMigrate(ctx)
		switch {
		case err != nil:
			return err
		case i.Status == qmp.MigrationCompleted:
			return nil
		case i.Status == qmp.MigrationFailed, i.Status == qmp.MigrationCancelled:
			return fmt.Errorf("QEMU aborted it (%s) %s", i.Status, i.ErrorDesc)
		case time.Now().After(until):
			return fmt.Errorf("QEMU did not finish it within %v: %s", stateStall, i.Status)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(statePoll):
		}
	}
}

// summed counts the bytes written through it, and calculates their checksum.
type summed struct {
	w *bufio.Writer
	sum
}

// Write implements io.Writer.
func (s *summed) Write(b []byte) (int, error) {
	n, err := s.w.Write(b)
	s.add(b[:n])
	return n, err
}
