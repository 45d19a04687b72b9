package clusterd

import (
	"strings"
	"testing"
	"time"

	"quorate/cluster"

	pb "quorate/cluster/clusterpb"
)

func addressed(hosts ...string) *pb.Node {
	n := &pb.Node{}
	for _, h := range hosts {
		n.Addresses = append(n.Addresses, &pb.NodeAddress{Network: h[:strings.LastIndex(h, ".")] + ".0/24", Host: h})
	}
	return n
}

// TestFailedPathsAreReportedOnlyForLiveNodes checks that a path is reported as failed only if another path to the
// node works, and until it has traffic again.
func TestFailedPathsAreReportedOnlyForLiveNodes(t *testing.T) {
	s1, s2 := addressed("192.168.100.11", "192.168.101.11"), addressed("192.168.100.12", "192.168.101.12")
	s1.Id, s2.Name = 1, "s2"
	db := cluster.Found(&pb.Cluster{Id: "c", Name: "c"}, s1)
	db.Apply(&pb.Command{Id: 1, Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: s2}}}, 1)
	db.Apply(&pb.Command{Id: 2, Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2}}}, 1)
	now := time.Now()
	p, _ := cluster.ProfileNamed("normal")
	look := func(a, b time.Duration) []*pb.Unreached {
		return failedPaths(db.State(), s1,
			map[uint64]map[string]time.Time{2: {"192.168.100.12:7400": now.Add(-a), "192.168.101.12:7400": now.Add(-b)}}, now, p)
	}
	if got := look(0, 0); len(got) != 0 {
		t.Fatalf("lost paths on a healthy node = %v, want none", got)
	}
	if got := look(2*p.Dead, 2*p.Dead); len(got) != 0 {
		t.Fatalf("lost paths to a dead node = %v, want none", got)
	}
	got := look(0, 2*p.Dead)
	if len(got) != 1 || got[0].Network != "192.168.101.0/24" || got[0].Node != 2 {
		t.Fatalf("lost paths with one silent network = %v, want only node 2 on 192.168.101.0/24", got)
	}
	s1.Unreached = got
	if got := look(0, p.Dead); len(got) != 1 {
		t.Fatalf("lost paths before the path was heard again = %v, want still one", got)
	}
	if got := look(0, 0); len(got) != 0 {
		t.Fatalf("lost paths after the path was heard again = %v, want none", got)
	}
}
