package sites

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
	"quorate/internal/catalog"
	"quorate/node/link/sitelink/sitepb"
	"quorate/node/member"
)

// maxPeerFault limits a peer's reason why it could not start a replica, in characters, since the database stores it.
const maxPeerFault = 500

// addChecks adds to a status for a peer whether this cluster could start its replicas. If a node has stopped reporting, the results
// may be as old as its report.
func addChecks(status *sitepb.Standings, s *pb.State, peer string) {
	outdated := ""
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if n := s.Nodes[id]; n.State == pb.NodeState_NODE_STATE_UP && n.Checks.GetExpired() {
			outdated = catalog.NodeChecksExpired.With(n.Name).String()
		}
	}
	status.ChecksReplicas = true
	status.Checks = map[string]*pb.ReplicaCheck{}
	for name, r := range s.Replicas {
		check := evidence.OfReplica(r)
		if r.Peer != peer || cluster.Sends(r) || check == nil {
			continue
		}
		status.Checks[name] = &pb.ReplicaCheck{Generation: check.Generation, Fault: cmp.Or(check.Fault, outdated)}
	}
}

// recordChecks commits the results of a peer that have changed.
func recordChecks(ctx context.Context, m *member.Member, peer string, theirs *sitepb.Standings) error {
	news := &pb.ReplicaChecks{Peer: peer, PeerChecks: new(theirs.GetChecksReplicas()), Machines: map[string]*pb.ReplicaCheck{}}
	hasNews := false
	m.DB.View(func(s *pb.State) {
		p := s.Peers[peer]
		if p == nil {
			return
		}
		for name, check := range theirs.GetChecks() {
			fault := []rune(check.GetFault())
			known := &pb.ReplicaCheck{Generation: check.GetGeneration(), Fault: string(fault[:min(len(fault), maxPeerFault)])}
			if r := s.Replicas[name]; r.GetPeer() == peer && cluster.Sends(r) && !proto.Equal(known, r.Check) {
				news.Machines[name] = known
			}
		}
		hasNews = len(news.Machines) > 0 || p.ChecksReplicas == nil || *p.ChecksReplicas != *news.PeerChecks
	})
	if !hasNews {
		return nil
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ReplicaChecks{ReplicaChecks: news}})
	return err
}
