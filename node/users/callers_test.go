package users

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/node/member"
)

func TestOnlyRootOnAMemberKeepsRightsWithoutACredential(t *testing.T) {
	m := &member.Member{DB: localdb.New()}
	m.DB.View(func(s *pb.State) { s.Nodes = map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}} })
	for user, want := range map[string]bool{"root@s1": true, "root@evicted": false} {
		if caller, err := RightsByName(m, user); (err == nil) != want {
			t.Errorf("the rights of %s are %v (%v), want rights: %v", user, caller.Role, err, want)
		}
	}
}
