package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestRemovedAddressIsReported(t *testing.T) {
	s := &pb.State{Nodes: map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}}, Groups: map[string]*pb.Group{
		ClusterGroup: {Name: ClusterGroup, Address: "192.0.2.200"},
		"shop": {
			Name: "shop", Type: TypeRole, Resources: []*pb.Resource{{Name: "ip", Type: "address", Settings: map[string]string{"ip": "192.0.2.50"}}},
		},
	}}
	for _, c := range []struct {
		address, lost string
		times         uint64
		subject, text string
	}{
		{"192.0.2.200", "", 1, ClusterGroup, "something other than the cluster removed the address 192.0.2.200 from s1; it was restored"},
		{
			"192.0.2.50", "", 7, "shop", "something other than the cluster removed the address 192.0.2.50 from s1 another 7 times; " +
				"it was restored each time",
		},
		{
			"192.0.2.9", "no interface", 1,
			"192.0.2.9", "something other than the cluster removed the address 192.0.2.9 from s1, and it cannot be restored: no interface",
		},
	} {
		note := AddressTaken(s, c.address, 1, c.times, c.lost).GetNote()
		if note.Subject != c.subject || note.Text != c.text || note.Level != Warning {
			t.Errorf("AddressTaken = %v, want a warning about %q with text %q", note, c.subject, c.text)
		}
	}
}
