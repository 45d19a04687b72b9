package keys

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
)

// TestUnrelatedChangesDoNotTriggerSync checks that unrelated database changes do not trigger a sync.
func TestUnrelatedChangesDoNotTriggerSync(t *testing.T) {
	db := localdb.New()
	db.View(func(s *pb.State) { // nobody else has it yet
		s.Cluster = &pb.Cluster{Id: "c1", Trust: &pb.Trust{Gossip: 1, Authorities: []*pb.Authority{{Id: 1, Shown: true}}}}
		s.Nodes = map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}}
	})
	var by syncInputs
	if !updateInputs(db, &by, false) || updateInputs(db, &by, false) {
		t.Fatal("want updateInputs to report a change on the first call and none on the second")
	}
	change := func(f func(*pb.State)) bool {
		db.View(f)
		return updateInputs(db, &by, false)
	}
	if change(func(s *pb.State) { s.Groups = map[string]*pb.Group{"g": {Name: "g"}} }) {
		t.Error("updateInputs reported a change for a new group")
	}
	for what, f := range map[string]func(*pb.State){
		"another generation of gossip's key": func(s *pb.State) { s.Cluster.Trust.Gossip++ },
		"a new node":                         func(s *pb.State) { s.Nodes[5] = &pb.Node{Id: 5, Name: "s5"} },
		"a node that has got the key": func(s *pb.State) {
			s.Nodes[1].Facts = &pb.NodeFacts{Trust: &pb.NodeTrust{Signs: 1}}
		},
	} {
		if !change(f) {
			t.Errorf("updateInputs reported no change for %s", what)
		}
	}
}
