package block

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"quorate/disk"
)

func TestHeaderLayout(t *testing.T) {
	if size := unsafe.Sizeof(sgHeader{}); size != 88 {
		t.Fatalf("size of sg_io_hdr = %d bytes, want 88 on a 64-bit system", size)
	}
}

func TestParseSense(t *testing.T) {
	fixed := make([]byte, 18)
	fixed[0], fixed[2], fixed[12], fixed[13] = 0x70, 6, 0x29, 0x01
	for name, b := range map[string][]byte{"fixed": fixed, "descriptor": {0x72, 6, 0x29, 0x01, 0, 0, 0, 0}} {
		if k, a, q := parseSense(b); k != 6 || a != 0x29 || q != 1 {
			t.Errorf("parseSense(%s) = %x %x %x, want 6 29 1", name, k, a, q)
		}
	}
	for n := range 18 {
		parseSense(fixed[:n])
	}
	parseSense([]byte{0xff})
}

func TestResult(t *testing.T) {
	h := sgHeader{hostStatus: 1}
	if _, err := h.result(nil, 0); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("result with a host error = %v, want ErrPathLost", err)
	}
	h = sgHeader{status: 2, senseLen: 200, residual: 5}
	if r, err := h.result(make([]byte, 64), 10); err != nil || r.Moved != 5 {
		t.Errorf("result = %+v, %v; want 5 bytes moved", r, err)
	}
}

func TestNotADisk(t *testing.T) {
	ctx := context.Background()
	for _, path := range []string{"/dev/null", t.TempDir(), "/nonexistent"} {
		if l, err := Open(ctx, path, Options{}); err == nil {
			l.Close()
			t.Errorf("Open(%s) succeeded, want an error because it is not a SCSI disk", path)
		}
	}
	if _, err := Open(ctx, "/dev/null", Options{Timeout: 1}); err == nil {
		t.Error("Open with a timeout of 1 ns succeeded, want an error")
	}
}

// TestTransferFitsTheAdapter checks that no command has more segments than the adapter supports.
func TestTransferFitsTheAdapter(t *testing.T) {
	page := int64(os.Getpagesize())
	for segments, want := range map[string]int64{
		"": safeTransfer, "32\n": min(safeTransfer, 31*page), "17\n": min(safeTransfer, 16*page), "256\n": safeTransfer,
	} {
		sys := t.TempDir()
		if segments != "" {
			must(t, os.MkdirAll(filepath.Join(sys, "queue"), 0o700))
			must(t, os.WriteFile(filepath.Join(sys, "queue", "max_segments"), []byte(segments), 0o600))
		}
		if got := maxTransfer(-1, false, sys); got != want {
			t.Errorf("%q segments: %d bytes, want %d", segments, got, want)
		}
	}
}
