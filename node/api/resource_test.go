package api

import (
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/provision/provisioner"
)

// TestStartIsNotWaitedForInVain checks that a start is not waited for if all resources of a group have failed
// and it does not fail over.
func TestStartIsNotWaitedForInVain(t *testing.T) {
	s := &pb.State{Nodes: map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}}}
	g := &pb.Group{
		Name: "db", Type: cluster.TypeRole, Owner: 1, Epoch: 2,
		Status: &pb.GroupStatus{Epoch: 1, State: pb.GroupState_GROUP_STATE_PAUSED, Detail: "nothing of it runs"},
	}
	if runs, err := provisioner.StartedHere(s, g); runs || err != nil {
		t.Errorf("startedHere with a status of an earlier epoch = %v, %v, want false, nil", runs, err)
	}
	g.Status.Epoch = 2
	if _, err := provisioner.StartedHere(s, g); err == nil || err.Error() != "db does not start on s1: nothing of it runs" {
		t.Errorf("startedHere of a failed group = %v, want an error that db does not start on s1", err)
	}
	g.Type = cluster.TypeVM // a VM paused by a full volume resumes by itself
	if runs, err := provisioner.StartedHere(s, g); runs || err != nil {
		t.Errorf("startedHere of a paused VM = %v, %v, want false, nil", runs, err)
	}
}
