package sanpath

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

// TestReportsAndEvents follows the second portal of a volume and a witness through a failure.
func TestReportsAndEvents(t *testing.T) {
	n := &pb.Node{Id: 1, Name: "s1", Facts: &pb.NodeFacts{}}
	s := &pb.State{Nodes: map[uint64]*pb.Node{1: n}, Disks: map[string]*pb.Disk{"v": {Name: "Disk 2"}, "w": {Name: "Disk 1"}}}
	for i, step := range []struct {
		volume, witness disk.PathState
		latency         int64
		changed         bool
		event           string
	}{
		{disk.PathUnreached, disk.PathUnreached, 0, true, ""},
		{disk.PathReady, disk.PathReady, 2000, true, ""},
		{disk.PathReady, disk.PathConnecting, 3000, false, ""},
		{disk.PathReady, disk.PathReady, 5000, true, ""},
		{disk.PathLost, disk.PathLost, 0, true, "s1 has lost its path over b to Disk 1, Disk 2"},
		{disk.PathLost, disk.PathConnecting, 0, false, ""},
		{disk.PathReady, disk.PathLost, 100, true, ""},
		{disk.PathReady, disk.PathActive, 100, true, "s1 reaches the SAN over b again"},
	} {
		now := Report(n.Facts.SanPaths, []*keeperpb.LunPath{{Lun: "v", Portal: "b", State: string(step.volume), LatencyUs: step.latency}},
			[]disk.Path{{LUN: "w", Portal: "b", State: step.witness}, {LUN: "v", Portal: "b", State: disk.PathLost}})
		event := ""
		for _, c := range Events(s, 1, now) {
			event += c.GetNote().Text
		}
		if changed := !slices.Equal(now, n.Facts.SanPaths); len(now) != 2 || changed != step.changed || event != step.event {
			t.Errorf("step %d: paths %v, changed %v, event %q; want 2 paths, changed %v, event %q", i, now, changed, event, step.changed, step.event)
		}
		n.Facts.SanPaths = now
	}
}
