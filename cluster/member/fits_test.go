package member

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestDiskFitsItsVolume checks that an oversized disk is refused, naming the limit, before anything is
// created.
func TestDiskFitsItsVolume(t *testing.T) {
	own, share := &pb.Volume{Name: "Volume1", Disk: "d"}, &pb.Volume{Name: "nfs", Directory: "/srv"}
	if err := Fits(own, 8<<40); err != nil {
		t.Error(err)
	}
	if err := Fits(own, 10<<40); err == nil || !strings.Contains(err.Error(), "8 TiB") {
		t.Errorf("Fits of a 10 TiB disk = %v, want an error that names the limit of 8 TiB", err)
	}
	if err := Fits(share, 10<<40); err != nil {
		t.Error(err)
	}
}
