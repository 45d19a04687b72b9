package api

import (
	"testing"

	"quorate/cluster/answer"
	pb "quorate/cluster/clusterpb"
)

// TestDiskIsAsLargeAsItsVolume checks that a disk shows the size that the coordinator reports for its volume,
// even if the command that records the growth was lost.
func TestDiskIsAsLargeAsItsVolume(t *testing.T) {
	d := &pb.Disk{Id: "a", Name: "Disk1", Size: 10 << 30}
	s := &pb.State{
		Disks: map[string]*pb.Disk{"a": d, "b": {Id: "b"}},
		Volumes: map[string]*pb.Volume{
			"Volume1": {Name: "Volume1", Disk: "a", Size: 12 << 30}, "Volume2": {Name: "Volume2", Disk: "b", Size: 20 << 30},
		},
	}
	if got := answer.Disk(s, d).Size; got != 12<<30 {
		t.Errorf("size of a disk with a larger volume = %d bytes, want the volume's 12 GiB", got)
	}
	s.Volumes["Volume1"].Size = 9 << 30 // the volume does not fill its disk
	if got := answer.Disk(s, d).Size; got != 10<<30 {
		t.Errorf("size of a disk with a smaller volume = %d bytes, want the disk's 10 GiB", got)
	}
}
