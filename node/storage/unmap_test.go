package storage

import (
	"context"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

func TestUnmapIsSwitchedOnOnlyWhereItIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		direct             uint64 // the number of nodes with direct access; node 1 holds the reservation
		unsupported        string
		strict, oneSession bool
		fenceable          bool
		refusal            string
	}{
		"strict target":             {direct: 3, strict: true, fenceable: true},
		"lax target, one session":   {direct: 3, oneSession: true},
		"lax target, several paths": {direct: 3, refusal: "accepts UNMAP from a node whose key was removed"},
		"one node, one session":     {direct: 1, strict: true, oneSession: true},
		"one node, several paths":   {direct: 1, strict: true, refusal: "needs two nodes"},
		"no node":                   {refusal: "no node has direct access"},
		"thick LUN":                 {direct: 3, unsupported: "LBPME=0", refusal: "LBPME=0. It needs a thinly provisioned"},
	} {
		s, v := &pb.State{Nodes: map[uint64]*pb.Node{}}, &pb.Volume{Name: "Volume1", Status: map[uint64]*pb.VolumeStatus{}}
		for id := uint64(1); id <= 3; id++ {
			s.Nodes[id], v.Status[id] = &pb.Node{Id: id, State: pb.NodeState_NODE_STATE_UP}, &pb.VolumeStatus{State: "redirected"}
			if id <= c.direct {
				v.Status[id].State = "direct"
			}
		}
		tests := 0
		fenceable, err := testUnmap(t.Context(), s, v, func(_ context.Context, node uint64, q *apipb.TestUnmapRequest) (
			*apipb.TestUnmapResponse, error,
		) {
			res := &apipb.TestUnmapResponse{Unsupported: c.unsupported, OneSession: c.oneSession}
			if q.WithoutKey && node != 1 {
				res.Tested, res.Fenceable = true, c.strict
				tests++
			}
			return res, nil
		})
		if fenceable != c.fenceable || (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: testUnmap = %v, %v; want %v and the refusal %q", name, fenceable, err, c.fenceable, c.refusal)
		}
		if tests > 1 {
			t.Errorf("%s: %d nodes removed their keys, want at most one", name, tests)
		}
	}
}
