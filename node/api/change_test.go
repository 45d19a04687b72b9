package api

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/vms"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
)

// change changes the VM web.
func (r *mediaRig) change(t *testing.T, c *apipb.VmChangeRequest) (*apipb.VmChangeResponse, error) {
	t.Helper()
	c.Name = "WEB"
	res, err := r.admin.VmChange(t.Context(), connect.NewRequest(c))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

func addDisk(d *apipb.VmDiskAdd) *apipb.VmChangeRequest {
	return &apipb.VmChangeRequest{Change: &apipb.VmChangeRequest_AddDisk{AddDisk: d}}
}

// TestMachineIsChangedWhileItIsOff checks that an administrator can change a stopped VM, and sees the changes
// afterwards.
func TestMachineIsChangedWhileItIsOff(t *testing.T) {
	r := newMediaRig(t)
	r.state(func(s *pb.State) { s.Cluster = &pb.Cluster{Format: cluster.Format} })
	if err := r.create(t, "web", "", ""); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(r.storage, "Volume2/web")
	if err := os.WriteFile(filepath.Join(folder, "old.raw"), make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*apipb.VmChangeRequest{
		{
			Change: &apipb.VmChangeRequest_Set{
				Set: &apipb.VmSet{MemoryMib: proto.Int64(96), OnShutdown: new("Stay Off"), StopTimeoutMs: proto.Int64(90_000)},
			},
		},
		addDisk(&apipb.VmDiskAdd{Size: 1<<30 + 1}), addDisk(&apipb.VmDiskAdd{Path: "old.raw", Bus: "SATA"}),
		addDisk(&apipb.VmDiskAdd{Size: 1 << 20}),
		{Change: &apipb.VmChangeRequest_GrowDisk{GrowDisk: &apipb.VmDiskGrow{Disk: "Disk0", Size: 2 << 20}}},
		{Change: &apipb.VmChangeRequest_SetDisk{SetDisk: &apipb.VmDiskSet{Disk: "disk0", Bus: "scsi"}}},
		{Change: &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: "disk2.raw", Delete: true}}},
	} {
		if res, err := r.change(t, c); err != nil || res.Running || len(res.Waits) != 0 {
			t.Fatalf("VmChange(%v) = %v, %v; want success with nothing pending", c, res, err)
		}
	}
	res, err := r.admin.VmShow(t.Context(), connect.NewRequest(&apipb.VmShowRequest{Name: "web"}))
	if err != nil {
		t.Fatal(err)
	}
	want := []*apipb.VmDiskInfo{
		{Path: "disk0.raw", Format: "raw", Size: 2 << 20, Bus: "scsi", Volume: "Volume2"},
		{Path: "disk1.raw", Format: "raw", Size: 1<<30 + 4096, Bus: "virtio", Volume: "Volume2"},
		{Path: "old.raw", Format: "raw", Size: 1 << 20, Bus: "sata", Volume: "Volume2"},
	}
	if !proto.Equal(&apipb.VmShowResponse{Disks: res.Msg.Disks}, &apipb.VmShowResponse{Disks: want}) {
		t.Errorf("disks from VmShow = %v, want %v", res.Msg.Disks, want)
	}
	for _, d := range want {
		if info, err := os.Stat(filepath.Join(folder, d.Path)); err != nil || info.Size() != d.Size {
			t.Errorf("Stat(%s) = %v, %v; want %d bytes", d.Path, info, err, d.Size)
		}
	}
	if _, err := os.Stat(filepath.Join(folder, "disk2.raw")); !os.IsNotExist(err) {
		t.Errorf("Stat of the deleted disk2.raw = %v, want it not to exist", err)
	}
	for _, part := range []string{"memory_mib: 96", "on_shutdown: stay-off", "stop_timeout: 1m30s"} {
		if !strings.Contains(res.Msg.Settings, part) {
			t.Errorf("the settings from VmShow do not contain %q:\n%s", part, res.Msg.Settings)
		}
	}
}

// TestRefusedChangeChangesNothing checks that a refused change has no effect, and that the error has a
// remedy.
func TestRefusedChangeChangesNothing(t *testing.T) {
	r := newMediaRig(t)
	if _, err := vm.Create(t.Context(), filepath.Join(r.storage, "Volume2"),
		vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(r.storage, "Volume2/web")
	if err := os.Symlink(r.secret, filepath.Join(folder, "link.raw")); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(c *apipb.VmChangeRequest, code connect.Code, part string) {
		t.Helper()
		_, err := r.change(t, c)
		wantError(t, c.String(), err, code, part)
	}
	r.state(func(s *pb.State) { s.Cluster = &pb.Cluster{Format: cluster.Format} })
	refused(&apipb.VmChangeRequest{}, connect.CodeInvalidArgument, "contains no change")
	refused(addDisk(&apipb.VmDiskAdd{Size: 1 << 60}), connect.CodeInvalidArgument, "too large for Volume2")
	for _, path := range []string{r.secret, "../other/disk0.raw", "web.yaml", ".hidden", "saved-1.state", "link.raw", "none.raw", "."} {
		refused(addDisk(&apipb.VmDiskAdd{Path: path}), connect.CodeFailedPrecondition, "cannot be changed like this")
	}
	refused(&apipb.VmChangeRequest{Change: &apipb.VmChangeRequest_GrowDisk{GrowDisk: &apipb.VmDiskGrow{Disk: "disk0", Size: 4096}}},
		connect.CodeFailedPrecondition, "cannot shrink")
	after, err := os.ReadDir(folder)
	if err != nil || len(after) != len(before) {
		t.Errorf("files after the refused changes = %v, %v, want %v", after, err, before)
	}
	r.state(func(s *pb.State) {
		s.Groups = map[string]*pb.Group{
			"web": {Name: "web", Type: cluster.TypeVM, Owner: 1, Volume: "Volume2", Folder: "web", Saved: &pb.SavedState{}},
		}
	})
	refused(addDisk(&apipb.VmDiskAdd{Size: 1 << 30}), connect.CodeFailedPrecondition, "discard-state web")
	if res, err := r.change(t, &apipb.VmChangeRequest{
		Change: &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Cpus: proto.Int32(2)}},
	}); err != nil || !res.Saved || len(res.Waits) != 1 {
		t.Errorf("changing a saved VM = %v, %v; want one pending change", res, err)
	}
}

// TestRunningMachineGetsADisk checks that a disk is added to a running VM whose process the node has to find
// first.
func TestRunningMachineGetsADisk(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	r := newMediaRig(t)
	r.state(func(s *pb.State) { s.Cluster = &pb.Cluster{Format: cluster.Format} })
	if err := r.create(t, "web", "", ""); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(r.storage, "Volume2/web")
	settings, err := vm.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	settings.CPUModel, settings.CPUFrom = vm.DefaultCPUModel, cluster.CPUFromCluster
	mc, err := r.m.Agent.Host.Start(t.Context(), settings, folder)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := mc.Kill(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	if err := mc.Close(); err != nil { // the monitor serves only one client
		t.Fatal(err)
	}
	if res, err := r.change(t, addDisk(&apipb.VmDiskAdd{Size: 1 << 20})); err != nil || !res.Running || len(res.Waits) != 0 ||
		res.Device != "disk1.raw" {
		t.Errorf("adding a disk to a running VM = %v, %v, want disk1.raw added without a restart", res, err)
	}
	if res, err := r.change(t, &apipb.VmChangeRequest{
		Change: &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{MemoryMib: proto.Int64(96)}},
	}); err != nil || len(res.Waits) != 1 {
		t.Errorf("changing the memory of a running VM = %v, %v, want one change that waits for a restart", res, err)
	}
	res, err := r.root.VmShow(t.Context(), connect.NewRequest(&apipb.VmShowRequest{Name: "web"}))
	if err != nil || len(res.Msg.Waits) != 1 || res.Msg.Waits[0].Setting != "memory_mib" || len(res.Msg.Disks) != 2 {
		t.Errorf("VmShow = %v, %v; want two disks and a pending memory_mib", res, err)
	}
	nicLosesTheRaceForItsAddress(t, r, folder)
}

// rivalCluster is a fake cluster in which the VM db has claimed a MAC address. The local replica learns that
// with its next command.
type rivalCluster struct {
	agent.Cluster
	r   *mediaRig
	mac string
}

func (c rivalCluster) Propose(_ context.Context, cmd *pb.Command) (*pb.Result, error) {
	c.r.state(func(s *pb.State) {
		online := &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE}
		s.Groups["db"] = &pb.Group{Name: "db", Status: online, Identity: &pb.MachineIdentity{Macs: []string{c.mac}}}
	})
	if slices.Contains(cmd.GetGroupIdentify().GetIdentity().GetMacs(), c.mac) {
		return nil, &localdb.RefusedError{Result: &pb.Result{Code: pb.Code_CODE_REFUSED}}
	}
	return &pb.Result{}, nil
}

func nicLosesTheRaceForItsAddress(t *testing.T, r *mediaRig, folder string) {
	const mac = "52:54:00:12:34:99"
	r.state(func(s *pb.State) {
		s.Groups = map[string]*pb.Group{"web": {Name: "web", Type: cluster.TypeVM, Owner: 1, Epoch: 1, Volume: "Volume2", Folder: "web"}}
	})
	r.m.Agent.Cluster = rivalCluster{r: r, mac: mac}
	r.m.Replicator = r.m.Agent.Cluster
	_, err := vms.ChangeMachine(t.Context(), r.m, "web", folder, false, changes.AddCard{Network: "lan", MAC: mac})
	if err == nil || !strings.Contains(err.Error(), "db still runs with the MAC address") {
		t.Errorf("adding a NIC whose address db has just claimed: got %v, want a refusal that names db", err)
	}
	if text, err := vm.ReadSettings(folder); err != nil || strings.Contains(string(text), mac) {
		t.Errorf("the refused NIC is in the settings (%v):\n%s", err, text)
	}
}
