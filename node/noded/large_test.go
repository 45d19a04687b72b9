package noded

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
)

// TestLargeVolumeWorksOnTwoNodes checks that a volume grows to 17 TiB, and that a file of 62 TiB works through the mounts of two nodes.
func TestLargeVolumeWorksOnTwoNodes(t *testing.T) {
	const lunSize, fileSize = 17 << 40, 62 << 40
	r := newRig(t)
	r.leader.lease.Store(30_000) // long enough for a busy test host
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	f, err := os.Create(filepath.Join(pb, "disk"))
	must(t, err)
	defer f.Close()
	r.lun.Resize(lunSize)
	data := []byte("the end of the disk")
	at := fileSize - int64(len(data))
	_, err = f.WriteAt(data, at)
	must(t, errors.Join(err, f.Sync()))
	grow := connect.NewRequest(&keeperpb.GrowRequest{Volume: "Volume1"})
	if res, err := a.api.Grow(background, grow); err != nil || res.Msg.To != lunSize {
		t.Fatalf("Grow = %v, %v; want 17 TiB", res, err)
	}
	other, err := os.Open(filepath.Join(pa, "disk"))
	must(t, err)
	defer other.Close()
	got := make([]byte, len(data))
	if _, err := other.ReadAt(got, at); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the other node reads %q, %v at the end of the file; want %q", got, err, data)
	}
}
