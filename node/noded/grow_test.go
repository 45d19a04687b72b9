package noded

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
)

// TestVolumeGrows checks that the coordinator extends a volume to a grown LUN, and that a node that knew the
// old size can write beyond it and become the coordinator.
func TestVolumeGrows(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	grow := func(n *testNode, look bool) (*keeperpb.GrowResponse, error) {
		res, err := n.api.Grow(background, connect.NewRequest(&keeperpb.GrowRequest{Volume: "Volume1", Look: look}))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	if _, err := grow(a, false); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("Grow on a LUN that has not grown = %v, want FailedPrecondition", err)
	}
	const was, is = 256 << 20, 320 << 20
	r.lun.Resize(is)
	if res, err := grow(a, true); err != nil || res.LunSize != is || res.To != 0 {
		t.Fatalf("Grow in look-only mode = %v, %v; want LUN size %d and no extension", res, err, is)
	}
	if _, err := grow(b, false); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("Grow on a node that is not the coordinator = %v, want FailedPrecondition", err)
	}
	before := a.fetchStatus().Volumes[0].Size
	res, err := grow(a, false)
	must(t, err)
	if res.From != was || res.To != is {
		t.Fatalf("Grow = %v, want from %d to %d", res, was, is)
	}
	if got := a.fetchStatus().Volumes[0].Size - before; got != is-was {
		t.Fatalf("the volume grew by %d bytes, want %d", got, is-was)
	}
	data := bytes.Repeat([]byte("behind the old end"), 1<<20)
	must(t, os.WriteFile(filepath.Join(pb, "x"), data, 0o600))
	_, err = a.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1", Epoch: 1}))
	must(t, err)
	r.coordinate(b, 2)
	r.attach(a, 0x101, b, 2)
	r.attach(b, 0x102, b, 2)
	got, err := os.ReadFile(filepath.Join(pa, "x"))
	must(t, err)
	if !bytes.Equal(got, data) {
		t.Fatal("the data read differs from the data written")
	}
	if size := b.fetchStatus().Volumes[0].Size - before; size != is-was {
		t.Fatalf("growth of the volume at the next coordinator = %d bytes, want %d", size, is-was)
	}
}
