package vm_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"quorate/resources/vm"
)

// writeAt writes data into a file.
func writeAt(t *testing.T, path string, data []byte, offsets ...int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, at := range offsets {
		if _, err := f.WriteAt(data, at); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCopiesSkipHoles copies a disk whose holes would take hours to read.
func TestCopiesSkipHoles(t *testing.T) {
	const size = 8 << 40
	root := t.TempDir()
	l, data := blankMachine(t, root, size), bytes.Repeat([]byte("data"), 1024)
	offsets := []int64{1 << 20, size / 2, size - int64(len(data))}
	writeAt(t, l.disk(), data, offsets...)
	for name, copyTo := range map[string]func(ctx context.Context, folder string) error{
		"clone": func(ctx context.Context, folder string) error {
			_, err := vm.Clone{From: l.folder, To: folder}.Make(ctx)
			return err
		},
		"move": func(ctx context.Context, folder string) error {
			h, err := vm.NewHome(l.settings, l.folder, folder, 1, false)
			if err != nil {
				return err
			}
			h.Bandwidth = 1 << 20
			return h.Make(ctx, false)
		},
		"import": func(ctx context.Context, folder string) error {
			_, err := vm.Create(ctx, root, vm.Spec{Name: filepath.Base(folder), MemoryMiB: 64, CPUs: 1, Image: l.disk()})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := copyTo(ctx, filepath.Join(root, name)); err != nil {
				t.Fatal(err)
			}
			f, err := os.Open(filepath.Join(root, name, filepath.Base(l.disk())))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			for _, at := range offsets {
				got := make([]byte, len(data))
				if _, err := f.ReadAt(got, at); err != nil || !bytes.Equal(got, data) {
					t.Errorf("the copy lacks the data at %d (%v)", at, err)
				}
			}
			if got := takes(t, f.Name()); got > 1<<20 {
				t.Errorf("the copy of 12 KiB takes %d KiB, want at most 1 MiB", got>>10)
			}
		})
	}
}

// TestSlowCopyIsCancelled checks that a copy can be cancelled while a bandwidth limit delays its next read by
// hours.
func TestSlowCopyIsCancelled(t *testing.T) {
	l := blankMachine(t, t.TempDir(), 4<<20)
	writeAt(t, l.disk(), bytes.Repeat([]byte("data"), 1<<20), 0)
	h, err := vm.NewHome(l.settings, l.folder, filepath.Join(t.TempDir(), "sql01"), 1, false)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h.Bandwidth, h.Copied = 1, func(int64) { time.AfterFunc(50*time.Millisecond, cancel) }
	done := make(chan error, 1)
	go func() { done <- h.Make(ctx, false) }()
	select {
	case err := <-done:
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the cancelled copy returned %v, want %v", err, context.Canceled)
		}
	case <-time.After(time.Minute):
		t.Error("the cancelled copy still waits for its bandwidth")
	}
}
