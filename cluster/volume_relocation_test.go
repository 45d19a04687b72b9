package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

const annexedDisk = "/ClusterStorage/Volume2/sql@aaaaaa/disk1.raw"

func diskMoveStart(change func(*pb.StorageMoveStart)) *pb.Command {
	k := &pb.StorageMoveStart{Group: "sql", Home: "Volume1", From: "Volume1", To: "Volume2", Disk: "disk1.raw", MovedDisk: annexedDisk}
	change(k)
	return &pb.Command{Kind: &pb.Command_StorageMoveStart{StorageMoveStart: k}}
}

func TestDiskMoveCommitsItsVolumeAndLeavesTheDirectory(t *testing.T) {
	d := twoVolumes(t)
	d.refused(diskMoveStart(func(k *pb.StorageMoveStart) { k.Home = "Volume2" }), "run the command again")
	d.refused(diskMoveStart(func(k *pb.StorageMoveStart) { k.From = "Volume2" }), "already")
	d.s.Groups["sql"].Checkpoints = &pb.Checkpoints{List: []*pb.Checkpoint{{Id: 1, Complete: true}}}
	d.refused(diskMoveStart(func(*pb.StorageMoveStart) {}), "has checkpoints")
	d.s.Groups["sql"].Checkpoints = nil

	id := d.must(diskMoveStart(func(*pb.StorageMoveStart) {})).Number
	act := only[MoveStorage](t, d.storageActs(2, running))
	d.must(storageBegin(id))
	d.must(storageSwitch(id, act.Epoch))
	if g := d.s.Groups["sql"]; !act.OneDisk || g.Volume != "Volume1" || !slices.Equal(g.DiskVolumes, []string{"Volume2"}) {
		t.Errorf("after %+v the VM is on %s, with disks on %v; want Volume1 and Volume2", act, g.Volume, g.DiskVolumes)
	}
	d.endMoveWithLeftover(id, "Volume1", "disk1.raw")
}

func TestFailedDiskMoveLeavesOnlyItsHiddenCopy(t *testing.T) {
	d := twoVolumes(t)
	id := d.must(diskMoveStart(func(*pb.StorageMoveStart) {})).Number
	d.must(storageBegin(id))
	d.must(StorageFailed("sql", id, message.Plain("the volume is full")))
	d.refused(storageSwitch(id, d.s.Groups["sql"].Epoch), "the volume is full")
	d.endMoveWithLeftover(id, "Volume2", "/ClusterStorage/Volume2/sql@aaaaaa/.disk1.raw.move-1")
}

func (d *db) endMoveWithLeftover(id uint64, volume, file string) {
	d.t.Helper()
	end := StorageEnded("sql", id)
	end.GetStorageMoveEnd().Left = true
	d.must(end)
	if left := d.s.Leftovers; len(left) != 1 || left[0].Volume != volume || left[0].File != file {
		d.t.Errorf("the leftovers are %v, want %s on %s", left, file, volume)
	}
}

func TestPeerMovesOnlyWhileItsPointsAreHeld(t *testing.T) {
	d := twoVolumes(t)
	d.must(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: "far", Volume: "Volume2"}}}})
	d.refused(&pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: "Volume2", UnlessNeeded: true}}}, "far")
	task := d.must(claimOf(opVolumeDrain, "")).Number
	d.refused(claimOf(opVolumeDrain, ""), "in progress")
	move := func(hold bool) *pb.Command {
		return &pb.Command{Claim: task, Kind: &pb.Command_PeerMove{PeerMove: &pb.PeerMove{Name: "far", To: "Volume1", Hold: hold}}}
	}
	receive := func(volume string) *pb.Command {
		standing := &pb.ReplicaStanding{Machine: "branch", EveryMs: 60_000, KeepMs: 3_600_000}
		return &pb.Command{Kind: &pb.Command_ReplicaReceive{ReplicaReceive: &pb.ReplicaReceive{Peer: "far", Machine: standing, Volume: volume}}}
	}
	d.refused(move(false), "being moved")
	d.must(move(true))
	d.refused(receive("Volume2"), "being moved")

	d.must(cancelTask(task, true)) // the hold ends with its task
	d.must(receive("Volume2"))
	d.refused(move(false), "cancelled")
	task = d.must(claimOf(opVolumeDrain, "")).Number
	d.refused(move(false), "being moved")
	d.must(move(true))
	d.must(move(false))
	d.refused(receive("Volume2"), "being moved") // a transfer that began before the move
	d.must(receive("Volume1"))
}

func TestPeerDoesNotGetAVolumeThatIsLeaving(t *testing.T) {
	d := twoVolumes(t)
	d.must(&pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: "Volume2", UnlessNeeded: true}}})
	d.refused(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: "far", Volume: "Volume2"}}}}, "being removed")
	d.must(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: "restored", Volume: "NotYetAdded"}}}})
}
