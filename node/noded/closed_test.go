package noded

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

// keysOn returns the keys that are registered on a LUN.
func keysOn(t *testing.T, lun disk.LUN) []disk.Key {
	t.Helper()
	got, err := lun.Reservations(background)
	for err != nil { // each change causes one unit attention
		if _, ok := errors.AsType[*disk.AttentionError](err); !ok {
			t.Fatalf("Reservations = %v, want nil or a unit attention", err)
		}
		got, err = lun.Reservations(background)
	}
	return got.Keys
}

// TestClosedVolumeIsCheckedAndAdopted checks that a detached volume leaves no key, and can be checked,
// repaired and adopted under another name. A volume of another cluster needs force.
func TestClosedVolumeIsCheckedAndAdopted(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	path := r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("kept"), 0o600))
	check := func(repair bool) (*keeperpb.CheckResponse, error) {
		res, err := a.api.Check(background,
			connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1", Lun: r.at(), Key: 0x101, Epoch: 2, Repair: repair}))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	if _, err := check(false); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("check of an attached volume = %v, want FailedPrecondition", err)
	}
	_, err := a.api.Detach(background, connect.NewRequest(&keeperpb.DetachRequest{Volume: "Volume1"}))
	must(t, err)
	other := r.lun.Nexus("other")
	if k := keysOn(t, other); len(k) > 0 {
		t.Fatalf("keys on the LUN after Detach = %v, want none", k)
	}
	got, err := check(false)
	must(t, err)
	if got.Files != 1 || len(got.Findings) > 0 {
		t.Fatalf("Check of the offline volume = %v, want 1 file and no findings", got)
	}
	must(t, r.lun.WriteAt(background, make([]byte, 4096), 0)) // the first label
	for _, repair := range []bool{true, false} {
		got, err = check(repair)
		must(t, err)
		if want := map[bool]int{true: 1}[repair]; len(got.Findings) != want {
			t.Fatalf("Check with repair=%v = %v, want %d findings", repair, got, want)
		}
	}

	adopt := func(cluster string, force bool) (*keeperpb.AdoptResponse, error) {
		res, err := a.api.Adopt(background,
			connect.NewRequest(&keeperpb.AdoptRequest{Lun: r.at(), Volume: "Archive", ClusterId: cluster, Force: force, Key: 0x101}))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	if _, err := adopt("cluster2", false); connect.CodeOf(err) != connect.CodeAlreadyExists {
		t.Fatalf("adopting another cluster's volume = %v, want AlreadyExists", err)
	}
	must(t, reserve(background, other, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0x777}))
	if _, err := adopt("cluster1", false); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("adopting a volume with a registered key = %v, want FailedPrecondition", err)
	}
	res, err := adopt("cluster1", true)
	must(t, err)
	if k := keysOn(t, other); len(k) > 0 || res.Volume != "Archive" || res.Cluster != "cluster1" || res.Epoch < 3 {
		t.Fatalf("Adopt = %v with the keys %v left, want volume Archive of cluster1, epoch >= 3 and no keys", res, k)
	}
	at, err := a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Archive", Lun: r.at(), Key: 0x101, Epoch: res.Epoch + 1,
		Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{a.addr()}},
	}))
	must(t, err)
	_, err = a.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Archive", Epoch: res.Epoch + 1}))
	must(t, err)
	pollOnce(t, at.Msg.Path)
	reads(t, filepath.Join(at.Msg.Path, "x"), "kept")
}
