package checker

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestFormerPrimaryNeedsNoRestorePointWhileItHasItsCopy(t *testing.T) {
	for name, tc := range map[string]struct{ localNewest, hasCopy, wantFault bool }{
		"after the handover":            {localNewest: true, hasCopy: true},
		"the copy was removed":          {localNewest: true, wantFault: true},
		"a restore point has come back": {hasCopy: true, wantFault: true},
	} {
		s := &pb.State{
			Cluster: &pb.Cluster{Name: "near"},
			Peers:   map[string]*pb.Peer{"far": {Name: "far", Volume: "gone"}}, // so no restore point can be read
			Replicas: map[string]*pb.Replica{"web": {
				Machine: "web", Peer: "far", Role: pb.ReplicaRole_REPLICA_ROLE_STANDBY, Point: &pb.BackupPoint{}, LocalNewest: tc.localNewest,
			}},
		}
		if tc.hasCopy {
			s.Groups = map[string]*pb.Group{"web": {Name: "web"}}
		}
		reports := (&checker{}).replicaReports(s)
		if !tc.wantFault && len(reports) > 0 {
			t.Errorf("%s: got the reports %v, want none", name, reports)
		}
		if tc.wantFault && (len(reports) != 1 || reports[0].GetReplicaChecks().GetMachines()["web"].GetFault() == "") {
			t.Errorf("%s: got the reports %v, want a fault", name, reports)
		}
	}
}
