package noded

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/host/files/durable"
)

const (
	// diskInterval is how often noded checks the file system of its state directory.
	diskInterval = 2 * time.Second
	// The file system is considered full below diskFullBelow free bytes, and stays so until diskFreeFrom
	// bytes are free.
	diskFullBelow, diskFreeFrom = 1 << 20, 4 << 20
	// spareSuffix names the file that reserves space for the next version of the configuration file.
	spareSuffix = ".spare"
	// configPadding is the multiple of bytes to which both files are padded with spaces, so that the configuration can grow.
	configPadding = 16 << 10
)

// watchSystemDisk keeps the system disk's fault up to date; each lease request reports it. It has its own
// goroutine because a broken disk may hang.
func (k *Keeper) watchSystemDisk(ctx context.Context) {
	for was := ""; ; {
		fault := diskFault(k.o.StateDir, was != "")
		if fault != was && fault != "" {
			k.log.Error("the system disk cannot be written", zap.String("fault", fault))
		}
		k.mu.Lock()
		k.diskFault, was = fault, fault
		k.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(diskInterval):
		}
	}
}

// diskFault returns why files in the state directory cannot be written, or an empty string. It writes nothing itself.
func diskFault(dir string, hadFault bool) string {
	if readOnly(dir) {
		return "the file system of " + dir + " is read-only"
	}
	need := uint64(diskFullBelow)
	if hadFault {
		need = diskFreeFrom
	}
	var st unix.Statfs_t
	switch err := unix.Statfs(dir, &st); {
	case err != nil:
		return dir + ": " + err.Error()
	case st.Blocks > 0 && st.Bavail*uint64(st.Bsize) < need:
		return "the file system of " + dir + " is full"
	case st.Files > 0 && st.Ffree == 0:
		return "the file system of " + dir + " has no free inodes"
	}
	return ""
}

// readOnly reports whether the configuration file in a directory is on a read-only file system.
func readOnly(dir string) bool {
	f, err := os.OpenFile(filepath.Join(dir, configFile), os.O_WRONLY, 0)
	if err == nil {
		f.Close()
	}
	return errors.Is(err, unix.EROFS)
}

// writeConfig durably replaces the configuration file with a JSON text. It also succeeds on a full file system, and on a read-only
// one if the file already has this text, which lets a new noded take over running VMs there.
func writeConfig(path string, text []byte) error {
	data := padded(text, (len(text)/configPadding+1)*configPadding)
	err := durable.Write(path, data, 0o600)
	switch {
	case err == nil:
		if spare, err := os.Stat(path + spareSuffix); err != nil || spare.Size() < int64(len(data)) {
			_ = durable.Write(path+spareSuffix, padded(nil, len(data)), 0o600) // the next write retries
		}
	case errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT):
		if writeToSpare(path, text) == nil {
			return nil
		}
	}
	if err != nil && readOnly(filepath.Dir(path)) {
		if have, _ := os.ReadFile(path); bytes.Equal(bytes.TrimSpace(have), text) {
			return nil
		}
	}
	return err
}

// writeToSpare overwrites the spare file in place, and atomically exchanges it with the file at path. That needs no new blocks,
// except on a copy-on-write file system.
func writeToSpare(path string, text []byte) error {
	f, err := os.OpenFile(path+spareSuffix, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := f.Write(padded(text, int(info.Size()))); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := unix.Renameat2(unix.AT_FDCWD, f.Name(), unix.AT_FDCWD, path, unix.RENAME_EXCHANGE); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// padded returns the text followed by spaces, with at least this size.
func padded(text []byte, size int) []byte {
	return append(bytes.Clone(text), bytes.Repeat([]byte{' '}, max(size-len(text), 0))...)
}
