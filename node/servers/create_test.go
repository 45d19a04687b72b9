package servers

import (
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/node/member"
)

// TestResumedCreationSkipsAddressProbe checks that a resumed creation does not probe the address that the
// cluster already holds.
func TestResumedCreationSkipsAddressProbe(t *testing.T) {
	m := &member.Member{DB: localdb.New()}
	m.DB.View(func(s *pb.State) { s.Cluster = &pb.Cluster{Name: "c", Address: "192.168.100.200"} })
	for _, ip := range []string{"", "192.168.100.200"} {
		if err := (&Handlers{}).checkCreate(t.Context(), &apipb.CreateRequest{Name: "c", Ip: ip}, m); err != nil {
			t.Errorf("--ip %q: %v", ip, err)
		}
	}
}

// TestNodeOfAnOlderVersionKeepsTheFormat checks that a cluster starts in the newest format that all its nodes
// support.
func TestNodeOfAnOlderVersionKeepsTheFormat(t *testing.T) {
	for want, others := range map[uint32][]*member.Enrollee{
		cluster.Format: {{About: &apipb.NodeDescription{Format: cluster.Format + 1}}},
		cluster.Format - 1: {
			{About: &apipb.NodeDescription{Format: cluster.Format}}, {About: &apipb.NodeDescription{Format: cluster.Format - 1}},
		},
		cluster.OldestFormat: {{About: &apipb.NodeDescription{Version: "before"}}},
	} {
		if got := commonFormat(others); got != want {
			t.Errorf("%d, want %d", got, want)
		}
	}
}

func TestEmptyNodeIsRefused(t *testing.T) {
	for _, empty := range []string{"", " \t"} {
		_, err := (&Handlers{}).openAll(t.Context(), []string{"s1", empty}, nil)
		if err == nil || !strings.Contains(err.Error(), "--node is empty") {
			t.Errorf("--node s1 --node %q: %v, want an error that the value is empty", empty, err)
		}
	}
}
