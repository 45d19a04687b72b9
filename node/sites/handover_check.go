package sites

import (
	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// checkHandOver returns the refusal that a planned failover would get after its first copy, which may take hours.
func checkHandOver(m *member.Member, machine string) (err error) {
	leave := &pb.Command{Kind: &pb.Command_ReplicaLeave{ReplicaLeave: &pb.ReplicaLeave{Machine: machine}}}
	m.DB.View(func(s *pb.State) {
		if res := cluster.Try(s, leave); res.Code != pb.Code_CODE_OK {
			err = res.CodedMessage.Text(res.Message).Err()
		}
	})
	return err
}

// checkCapture refuses to wait for a restore point of a VM that gets none in its present state.
func checkCapture(s *pb.State, machine string) error {
	if why := cluster.CaptureStalls(s, s.Groups[machine]); !why.IsZero() {
		return rpcerr.Refused(catalog.WasNotReplicated.Err(machine, why))
	}
	return nil
}
