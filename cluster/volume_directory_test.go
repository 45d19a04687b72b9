package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestDirectoryIsAVolumeWithoutACoordinator checks that a directory volume has no disk, coordinator or
// fencing, and that a node that alone loses it while using it is declared dead.
func TestDirectoryIsAVolumeWithoutACoordinator(t *testing.T) {
	d := newDB(t)
	add := func(name, dir string) *pb.Command {
		return &pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Name: name, Directory: dir, DirectoryId: "id1"}}}
	}
	d.refused(add("Shared", "relative"), "absolute")
	d.must(add("Shared", "/mnt/shared"))
	d.refused(add("Again", "/mnt/shared"), "is already the volume Shared")
	v := d.State().Volumes["Shared"]
	move := moveVolume(1)
	move.GetVolumeMove().Name = "Shared"
	d.refused(move, "neither a disk nor a coordinator")
	d.refused(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Shared", Epoch: v.Epoch, To: 1}}},
		"neither a disk nor a coordinator")

	l := at(d, 1)
	var got *Attach
	for _, a := range Act(d.State(), l) {
		if a, ok := a.(Attach); ok && a.Volume == "Shared" {
			got = &a
		}
	}
	if got == nil || got.Directory != "/mnt/shared" || got.DirectoryID != "id1" || got.Path != "/ClusterStorage/Shared" {
		t.Fatalf("Attach on node 1 = %+v, want directory /mnt/shared with ID id1 at /ClusterStorage/Shared", got)
	}
	says := func(node uint64, state string) {
		d.must(&pb.Command{
			Kind: &pb.Command_VolumeReport{
				VolumeReport: &pb.VolumeReport{Name: "Shared", Node: node, NodeEpoch: 1, Status: &pb.VolumeStatus{State: state}},
			},
		})
	}
	says(1, "direct")
	says(2, "direct")
	l.Volumes["Shared"] = LocalVolume{State: "direct", Epoch: 1, Size: 100 << 30, Free: 5 << 30, Used: 95 << 30}
	for _, a := range Act(d.State(), l) {
		if r, ok := a.(Report); ok && r.Command.GetVolumeReport().GetName() == "Shared" {
			d.must(r.Command)
		}
	}
	if v.Size != 100<<30 || v.Warned != 95 {
		t.Errorf("volume after the space report = %v, want a size of 100 GiB and a warning at 95%%", v)
	}

	d.must(&pb.Command{
		Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: "web", Type: "vm", Volume: "Shared", Owner: 2}}},
	})
	d.must(desire("web", pb.Desire_DESIRE_STARTED))
	c := NewController(Profiles()[0])
	step := func(after time.Duration) string {
		now := t0.Add(time.Hour + after)
		return kinds(c.Step(input(d, now, Heard{Raft: now, Renewed: now, Granted: now})))
	}
	if k := step(0); k != "" {
		t.Fatalf("the leader of a healthy cluster decides %s, want nothing", k)
	}
	says(2, PathLost)
	if k := step(time.Second); k != "" {
		t.Fatalf("decisions just after the node lost the directory = %q, want none", k)
	}
	if k := step(normal.IsolationWait()); k != "" {
		t.Fatalf("decisions while a NAS may be changing its controller = %q, want none", k)
	}
	if k := step(time.Second + normal.IsolationWait()); k != "NodeDown" {
		t.Fatalf("decisions long after the node lost the directory = %q, want NodeDown", k)
	}
	d.must(down(2, 1))
	if disks := d.State().Nodes[2].Fence.Disks; len(disks) != 1 || disks[0] != "v" {
		t.Fatalf("the node must be fenced on the disks %q, want only v", disks)
	}
}
