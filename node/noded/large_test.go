package noded

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
)

// TestLargeVolumesWaitForTheDatabase checks that noded writes no volume of format version 2 until it is
// configured to, and that a file of 62 TiB then works through the mounts of two nodes.
func TestLargeVolumesWaitForTheDatabase(t *testing.T) {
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
	grow := connect.NewRequest(&keeperpb.GrowRequest{Volume: "Volume1"})
	_, growErr := a.api.Grow(background, grow)
	_, formatErr := a.api.Format(background, connect.NewRequest(&keeperpb.FormatRequest{Lun: r.from(a), Volume: "Volume2"}))
	for what, err := range map[string]error{"Grow": growErr, "Format": formatErr} {
		if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "cluster upgrade") {
			t.Errorf("%s with 17 TiB = %v, want a refusal that names `cluster upgrade`", what, err)
		}
	}
	if err := f.Truncate(fileSize); !errors.Is(err, syscall.EFBIG) || !a.fetchStatus().RefusesLargeVolumes {
		t.Errorf("Truncate to 62 TiB = %v with the status %v, want EFBIG and that large volumes are refused", err, a.fetchStatus())
	}

	_, err = a.api.Configure(background, connect.NewRequest(&keeperpb.ConfigureRequest{
		ClusterId: "cluster1", NodeId: 1, NodeName: "s1", NodeEpoch: 1, LeasePeers: []string{r.peer}, LeaseMs: r.leader.lease.Load(),
		HeartbeatMs: heartbeatMs, LargeVolumes: true,
	}))
	must(t, err)
	data := []byte("the end of the disk")
	at := fileSize - int64(len(data))
	_, err = f.WriteAt(data, at)
	must(t, errors.Join(err, f.Sync()))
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
