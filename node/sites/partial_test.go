package sites

import (
	"bytes"
	"context"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"quorate/protection"
)

// lineDisk is a snapshot with one disk, each read of which takes some time.
type lineDisk struct {
	protection.Snapshot
	data []byte
	read time.Duration
}

func (d lineDisk) Name() string             { return "../disk" }
func (d lineDisk) Size() int64              { return int64(len(d.data)) }
func (d lineDisk) Disks() []protection.Disk { return []protection.Disk{d} }

func (d lineDisk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return []protection.Extent{{Length: d.Size()}}, false, nil
}

func (d lineDisk) Read(_ context.Context, b []byte, offset int64) error {
	time.Sleep(d.read) // in the test's own time
	copy(b, d.data[offset:])
	return nil
}

// interrupt receives the first block of a disk, and ends the transfer.
func interrupt(t *testing.T, dir string, d lineDisk) {
	p := newPartial(dir)
	defer p.close(false)
	s, err := p.keeping(func(context.Context, protection.Base) (protection.Snapshot, error) { return d, nil })(t.Context(), protection.Base{})
	if err == nil {
		err = s.Disks()[0].Read(t.Context(), make([]byte, protection.BlockSize), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestSlowTransferContinuesAfterAnInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const block = protection.BlockSize
		dir := partialDir(t.TempDir(), "web")
		now := bytes.Repeat([]byte{2}, 2*block)
		old := bytes.Repeat([]byte{1}, 2*block)
		interrupt(t, dir, lineDisk{data: now, read: time.Millisecond})
		if _, err := os.Stat(dir); err == nil {
			t.Error("an interrupted fast transfer kept its partial data")
		}
		interrupt(t, dir, lineDisk{data: now, read: time.Minute})
		next, got := newPartial(dir), make([]byte, 2*block)
		next.over(func(string) io.ReaderAt { return bytes.NewReader(old) })("../disk").ReadAt(got, 0)
		if !bytes.Equal(got[:block], now[:block]) || !bytes.Equal(got[block:], old[block:]) {
			t.Errorf("the next transfer offers blocks of %d and %d, want the kept one (2) and the earlier one (1)", got[0], got[block])
		}
		next.close(true)
		if _, err := os.Stat(dir); err == nil {
			t.Error("partial data remains after the restore point was stored")
		}
	})
}
