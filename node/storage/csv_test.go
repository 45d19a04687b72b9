package storage

import (
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/csv/volume"
	"quorate/node/agent"
	"quorate/node/member"
)

// TestRefusedVolumeLeavesDiskIntact checks that an invalid volume is refused before the disk is erased, even
// if the disk has a claim that this node may take over.
func TestRefusedVolumeLeavesDiskIntact(t *testing.T) {
	for name, refused := range map[string]bool{"Volume1": false, "a/b": true} {
		d := &pb.Disk{Id: "naa.1", Name: "Cluster Disk 1", Role: pb.DiskRole_DISK_ROLE_AVAILABLE, Claim: &pb.Claim{Id: 5, Node: 1}}
		s := &pb.State{
			Cluster: &pb.Cluster{Id: "c", CsvEnabled: true, Format: cluster.Format}, Disks: map[string]*pb.Disk{d.Id: d},
			Nodes: map[uint64]*pb.Node{1: {Id: 1, Name: "s1", State: pb.NodeState_NODE_STATE_UP}},
		}
		if err := checkAddable(s, d, name, 1); (err != nil) != refused {
			t.Errorf("checking the volume name %q = %v, want refused: %v", name, err, refused)
		}
	}
	d := &pb.Disk{Id: "naa.1", Name: "Cluster Disk 1", Size: volume.MaxLargeSize + volume.BlockSize}
	if err := formatVolume(t.Context(), (&member.Member{Agent: &agent.Agent{}}), d, "Volume1", true); err == nil ||
		!strings.Contains(err.Error(), "Cluster Disk 1 cannot be a volume") {
		t.Errorf("Format of an oversized disk = %v, want an error that it cannot be a volume", err)
	}
}
