package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/host/disk/san"
	"quorate/node/localdb"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/nodedtest"
	"quorate/resources"
)

// withLUN returns a node and a group's disk resource that is a LUN.
func withLUN(t *testing.T) (*nodedtest.LUN, *Agent, *pb.Resource) {
	t.Helper()
	s, err := san.Open(san.Options{StateDir: t.TempDir(), Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	k := &nodedtest.LUN{File: filepath.Join(t.TempDir(), "lun")}
	a := &Agent{Server: &Server{SAN: s}, ID: &trust.Identity{NodeID: 2}, DB: localdb.New(), Keeper: k}
	a.DB.View(func(s *pb.State) { // no other goroutine uses the state yet
		s.Cluster = &pb.Cluster{Id: "c", Sensitivity: "normal"}
		s.Nodes = map[uint64]*pb.Node{2: {Id: 2, Epoch: 7}}
		s.Disks = map[string]*pb.Disk{
			"naa.1": {Id: "naa.1", Name: "Cluster Disk 1", Url: "/dev/there", NodeUrls: map[uint64]string{2: "/dev/here"}},
		}
	})
	if err := os.WriteFile(k.File, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return k, a, &pb.Resource{
		Name: "data", Type: resources.TypeDisk, Settings: map[string]string{"lun": "Cluster Disk 1", "mount": filepath.Join(t.TempDir(), "db")},
	}
}

// TestUnusableLUNIsDetached checks that a LUN without a file system is released for other nodes, and that a
// failed LUN is detached without an unmount, which would hang.
func TestUnusableLUNIsDetached(t *testing.T) {
	k, a, res := withLUN(t)
	it := (&roles{a: a}).Runner("shop", res, nil, 7)
	if err := it.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "has no file system") {
		t.Errorf("Start of an empty LUN = %v, want an error that it has no file system", err)
	}
	if q := k.Asked; q.Name != "shop:data" || q.Id != "naa.1" || q.Lun.Url != "/dev/here" || q.NodeEpoch != 7 || q.Key == 0 ||
		q.PatienceMs == 0 || q.Empty || q.Force {
		t.Errorf("request to noded = %v, want shop:data on naa.1 at /dev/here in epoch 7, with a key and a timeout, and neither Empty nor Force",
			q)
	}
	if k.Disk != nil || !k.Forced {
		t.Error("the LUN was not detached by force after the failed start")
	}
	if is, err := it.Check(t.Context(), true); is || err != nil {
		t.Errorf("Check = %v, %v; want false, nil", is, err)
	}
	k.Disk = &keeperpb.DiskStatus{Name: "shop:data", Path: k.File, Fault: "no path"}
	if is, err := it.Check(t.Context(), true); !is || err == nil || !strings.Contains(err.Error(), "no path") {
		t.Errorf("Check without a path = %v, %v, want true and an error that contains \"no path\"", is, err)
	}
	if err := it.Stop(t.Context()); err != nil || k.Disk != nil {
		t.Errorf("Stop = %v, want nil and a detached disk", err)
	}
}
