package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

func diskVolumes(epoch uint64, keep bool, names ...string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupVolumes{GroupVolumes: &pb.GroupVolumes{Name: "sql", Epoch: epoch, Volumes: names, Keep: keep}}}
}

func maintenanceOf(volume string, on bool) *pb.Command {
	return &pb.Command{Kind: &pb.Command_VolumeMaintenance{VolumeMaintenance: &pb.VolumeMaintenance{Name: volume, On: on, Stop: on}}}
}

// dbWithDiskOnVolume2 returns a database in which sql runs on s2, with its directory on Volume1 and a disk on Volume2.
func dbWithDiskOnVolume2(t *testing.T) *db {
	d := dbWithTwoDisks(t)
	d.must(volumeSeen("Volume2", 1, 1, "direct"))
	d.must(volumeSeen("Volume2", 2, 1, "direct"))
	d.must(diskVolumes(1, true, "Volume2"))
	return d
}

func TestTakeoverWaitsForTheFenceOnEveryVolume(t *testing.T) {
	for _, disks := range [][]string{{"v", "w"}, {"w", "v"}} {
		d := dbWithDiskOnVolume2(t)
		d.must(down(2, 1))
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, disks[0]))
		d.refused(assign(1, 1), "not yet fenced")
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, disks[1]))
		d.must(assign(1, 1))
		d.refused(diskVolumes(1, false), "epoch") // the former owner cannot release the volume
	}
}

func TestVMWithADiskOnALostLUN(t *testing.T) {
	d := dbWithDiskOnVolume2(t)
	remove := &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}}
	d.must(volumeSeen("Volume2", 1, 1, PathLost))
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.refused(remove, "not off") // s2 can still write to Volume1
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.refused(assign(1, 1), "not yet fenced")
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(remove)
}

func TestVMNeedsAllItsVolumesOnItsNode(t *testing.T) {
	d := dbWithDiskOnVolume2(t)
	g := d.State().Groups["sql"]
	d.must(volumeSeen("Volume2", 1, 1, PathLost))
	d.refused(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}}, "does not reach Volume2")
	set := slices.DeleteFunc(Candidates(d.State()), func(c resources.Candidate) bool { return c.ID == 2 })
	if p := (placing{s: d.State()}).placed(g, needOf(g), set); p.Node != 0 || !strings.Contains(p.Explain().String(), "Volume2") {
		t.Errorf("placement = %+v, want no node because of Volume2", p)
	}
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	l := at(d, 2)
	if _, starts := find[StartMachine](Act(d.State(), l)); starts {
		t.Error("the VM starts while Volume2 is not mounted")
	}
	l.Volumes["Volume2"] = LocalVolume{State: "direct"}
	if _, starts := find[StartMachine](Act(d.State(), l)); !starts {
		t.Error("the VM does not start with both volumes")
	}
}

func TestRunningVMWithCheckpointsKeepsItsDirectory(t *testing.T) {
	d := dbWithDiskOnVolume2(t)
	d.State().Groups["sql"].Checkpoints = &pb.Checkpoints{List: []*pb.Checkpoint{{Id: 1, Complete: true}}}
	move := &pb.StorageMoveStart{Group: "sql", To: "Volume2"}
	d.refused(&pb.Command{Kind: &pb.Command_StorageMoveStart{StorageMoveStart: move}}, "delete the checkpoints")
}

func TestMaintenanceOfTheVolumeOfADisk(t *testing.T) {
	d := dbWithDiskOnVolume2(t)
	g := d.State().Groups["sql"]
	removal := &pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: "Volume2"}}}
	d.refused(removal, "VMs are on Volume2: sql")
	d.must(maintenanceOf("Volume2", true))
	d.refused(desire("sql", pb.Desire_DESIRE_STARTED), "Volume2, which is in maintenance")
	d.must(maintenanceOf("Volume1", true))
	d.must(maintenanceOf("Volume2", false))
	if g.Desire != pb.Desire_DESIRE_STOPPED {
		t.Error("the VM is started while Volume1 is in maintenance")
	}
	d.must(maintenanceOf("Volume1", false))
	if g.Desire != pb.Desire_DESIRE_STARTED {
		t.Error("the VM stays off after the maintenance of both volumes")
	}
	d.must(diskVolumes(1, false))
	d.must(maintenanceOf("Volume2", true))
	d.refused(diskVolumes(1, true, "Volume2"), "in maintenance")
	d.refused(diskVolumes(1, true, "Volume3"), "Volume3")
	d.must(removal)
}
