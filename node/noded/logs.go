package noded

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

// Limits of the logs of one VM: console.log, to which QEMU writes the guest's serial output, and qemu.log.
// The logs are kept in memory (see resources/vm), with links in the run directory. Logs of VMs that an older
// version started are in the run directory itself.
const (
	// maxLog is the memory use at which a log is truncated, in bytes.
	maxLog = 8 << 20
	// keptLog is how much of a log's tail is kept, in bytes. `clusterctl vm show --log` shows up to 1 MiB.
	keptLog = 4 << 20
	// logInterval is how often the logs are checked.
	logInterval = time.Second
)

// boundLogs keeps the logs of this node's VMs within their limits until ctx ends. noded does this because VMs
// keep running while clusterd is stopped.
func (k *Keeper) boundLogs(ctx context.Context) {
	tick := time.NewTicker(logInterval)
	defer tick.Stop()
	failed := false
	for {
		err := shortenLogs(filepath.Join(k.o.RunDir, "machines"))
		if err != nil && !failed {
			k.log.Warn("cannot truncate a VM's log: it may fill the memory shared by all logs", zap.Error(err))
		}
		failed = err != nil
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// shortenLogs truncates each oversized log below the VMs' run directory.
func shortenLogs(machines string) error {
	logs, err := filepath.Glob(filepath.Join(machines, "*", "*.log*"))
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range logs {
		if err := shortenLog(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// shortenLog frees the memory of a large log except for its tail. QEMU has the file open and would not notice
// a new one, so a hole is punched at the beginning. The file size and the write position do not change, so no
// new line is lost.
func shortenLog(path string) error {
	var s unix.Stat_t
	if err := unix.Stat(path, &s); err != nil {
		return &os.PathError{Op: "stat", Path: path, Err: err}
	}
	const block = 512 // bytes, the unit of st_blocks (stat(2))
	if s.Mode&unix.S_IFMT != unix.S_IFREG || s.Blocks*block <= maxLog || s.Size <= keptLog {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, s.Size-keptLog); err != nil {
		return &os.PathError{Op: "fallocate", Path: path, Err: err}
	}
	return nil
}
