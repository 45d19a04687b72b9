package capture

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quorate/host/files/beneath"
	"quorate/host/files/trash"
	"quorate/host/qemu/qmp"
	"quorate/protection"
	"quorate/protection/capture/nbd"
	"quorate/protection/store/qcow2"

	"golang.org/x/sys/unix"
)

// scratchFile is the name prefix of the scratch files in a VM's directory. Each is a qcow2 image, which grows
// at its end. With a sparse raw image, a guest's write to a new offset would wait for the file system to
// allocate space, which on a volume means waiting for the coordinator's journal.
const scratchFile = ".backup-scratch-"

// Limits of the space of scratch files. On a full volume, a guest is paused when its own disk grows.
const (
	// lowSpace is a threshold for a volume's free space, in bytes. Below it, the scratch files must not be
	// larger than the remaining free space.
	lowSpace   = 2 << 30
	spaceEvery = 250 * time.Millisecond
)

// ErrNoSpace means that a snapshot was aborted to leave the volume's remaining space to the guest.
var ErrNoSpace = errors.New("the VM's volume is almost full, and a backup needs space there for the blocks that the guest " +
	"overwrites meanwhile")

func scratchPath(folder string, i int) string {
	return filepath.Join(folder, fmt.Sprint(scratchFile, i))
}

// withVolumeTimeout waits for a volume access, which may hang, until ctx is done or commandsTimeout has
// passed. A file that is opened after that is closed.
func withVolumeTimeout(ctx context.Context, do func() (*os.File, error)) (*os.File, error) {
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	var f *os.File
	done := make(chan error)
	go func() {
		var err error
		f, err = do()
		select {
		case done <- err:
		case <-ctx.Done():
			_ = f.Close()
		}
	}()
	select {
	case err := <-done:
		return f, err
	case <-ctx.Done():
		return nil, fmt.Errorf("the VM's volume does not answer: %w", context.Cause(ctx))
	}
}

// addScratch creates the scratch file of a disk. backing is the name of its backing node, or nil.
func addScratch(ctx context.Context, q *qmp.Monitor, folder string, i int, size int64, backing any) error {
	if size <= 0 || size > protection.MaxDiskSize {
		return fmt.Errorf("QEMU reports a disk of %d bytes; a backup takes between 512 bytes and 64 TiB", size)
	}
	f, err := withVolumeTimeout(ctx, func() (*os.File, error) {
		f, err := beneath.File(scratchPath(folder, i), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return nil, err
		}
		if err := writeEmptyImage(f, size); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return f, nil
	})
	if err != nil {
		return fmt.Errorf("create a scratch file: %w", err)
	}
	defer f.Close()
	set, err := q.AddDescriptor(ctx, f, scratchPrefix)
	if err != nil {
		return err
	}
	// The scratch file is not needed after a crash, so it is never flushed. It ignores discards, for which
	// QEMU would allocate the tables of the whole disk (discard_in_l2_slice in block/qcow2-cluster.c).
	return q.BlockdevAdd(ctx, map[string]any{
		"driver": "qcow2", "node-name": fmt.Sprint(scratchPrefix, i), "backing": backing, "discard": "ignore",
		"cache": map[string]bool{"direct": true, "no-flush": true},
		"file":  map[string]any{"driver": "file", "filename": fmt.Sprint("/dev/fdset/", set), "aio": "threads", "locking": "off"},
	})
}

// writeEmptyImage makes f the image of a disk without data, and switches it to direct I/O.
func writeEmptyImage(f *os.File, size int64) error {
	var tables bytes.Buffer
	w, err := qcow2.NewWriter(&tables, qcow2.Header{Size: size})
	if err != nil {
		return err
	}
	head, err := w.Finish()
	if err != nil {
		return err
	}
	if _, err := f.Write(slices.Concat(head, tables.Bytes())); err != nil {
		return err
	}
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
	return err
}

// withPreserved adds to a list of extents where the export of a scratch file has data.
func withPreserved(ctx context.Context, list []protection.Extent, scratch *nbd.Client) (_ []protection.Extent, err error) {
	var preserved []protection.Extent
	for at := int64(0); at < scratch.Size; {
		at, err = scratch.Status(ctx, at, min(nbd.MaxRequest, scratch.Size-at), func(offset, length int64, flags uint32) {
			if flags&nbd.Zero == 0 {
				preserved = appendBlocks(preserved, offset, offset+length, scratch.Size)
			}
		})
		if len(preserved) >= maxExtents {
			preserved = closeGaps(preserved, maxExtents*3/4)
		}
		if err != nil {
			return nil, err
		}
	}
	return union(list, preserved), nil
}

// union merges two lists of extents.
func union(first, second []protection.Extent) (all []protection.Extent) {
	list := slices.Concat(first, second)
	slices.SortFunc(list, func(a, b protection.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, e := range list {
		all = protection.AppendExtent(all, e)
	}
	return all
}

func closeScratch(ctx context.Context, q *qmp.Monitor) error {
	sets, err := q.QueryDescriptorSets(ctx)
	for _, set := range sets {
		if err == nil && len(set.Descriptors) > 0 && set.Descriptors[0].Note == scratchPrefix {
			err = q.RemoveDescriptorSet(ctx, set.ID)
		}
	}
	return err
}

// CleanFolder removes the leftovers of an interrupted snapshot from the directory of a stopped VM.
func CleanFolder(ctx context.Context, folder string) error {
	_, err := withVolumeTimeout(ctx, func() (*os.File, error) {
		entries, err := os.ReadDir(folder)
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), scratchFile) && ctx.Err() == nil { // after ctx is done, the file may belong to a new snapshot
				err = errors.Join(err, os.Remove(filepath.Join(folder, e.Name())))
			}
		}
		return nil, err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// guardSpace aborts the snapshot before its scratch files fill the volume, or when a job has paused the VM.
func (s *running) guardSpace() {
	look := time.NewTicker(spaceEvery)
	defer look.Stop()
	for !s.endIfHarmful() {
		select {
		case <-s.alive.Done():
			return
		case <-look.C:
		}
	}
	hangUp(s.disks)
	s.cleaning.Lock()
	defer s.cleaning.Unlock()
	if !s.closed {
		ctx, cancel := context.WithTimeout(context.Background(), commandsTimeout)
		defer cancel()
		_ = removeSnapshot(ctx, s.machine) // Close retries, and reports any error
	}
}

// endIfHarmful aborts a snapshot that harms the guest, and reports whether it did.
func (s *running) endIfHarmful() bool {
	folder := s.machine.Folder()
	switch {
	case s.scratchFillsVolume():
		s.end(fmt.Errorf("%w: free up space for %s", ErrNoSpace, folder))
	case s.pausedByJob():
		s.end(fmt.Errorf("a write of the guest failed during the snapshot: check that the volume of %s answers and has free space", folder))
	default:
		return false
	}
	return true
}

// scratchFillsVolume reports whether the volume is almost full and the scratch files are larger than its free space.
func (s *running) scratchFillsVolume() bool {
	folder := s.machine.Folder()
	var volume unix.Statfs_t
	if unix.Statfs(folder, &volume) != nil {
		return false
	}
	free, used := int64(volume.Bavail)*volume.Frsize, int64(0)
	for i := 0; free < lowSpace && i < len(s.disks); i++ {
		var st unix.Stat_t
		if unix.Stat(scratchPath(folder, i), &st) == nil {
			used += st.Blocks * 512 // stat(2)
		}
	}
	return used > free && used > trash.AvailableBeside(folder)
}
