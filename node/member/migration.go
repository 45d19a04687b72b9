package member

import (
	"context"
	"fmt"
	"sync"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

// queuedMove returns the status of a queued migration, or nil if the migration is not queued.
func (m *Member) queuedMove(id uint64, name string) (up *apipb.MigrationUpdate) {
	m.DB.View(func(s *pb.State) {
		if mig := s.Groups[name].GetMigration(); mig.GetId() != id {
			return
		}
		for _, q := range cluster.MigrationQueue(s) {
			if q.Group == name && q.Waits != "" {
				up = Waiting(s, q)
			}
		}
	})
	return up
}

// Waiting returns the status of a queued migration, including what it waits for.
func Waiting(s *pb.State, q cluster.Queued) *apipb.MigrationUpdate {
	mig := q.Migration
	waits := q.CodedWaits.Or(q.Waits)
	return &apipb.MigrationUpdate{
		Id: mig.Id, Vm: q.Group, From: cluster.NodeName(s, mig.From), To: cluster.NodeName(s, mig.To), Phase: "queued", Waits: waits.String(),
		CodedWaits: messagepb.Of(waits),
		Priority:   mig.Priority, AtMs: mig.StartedMs, ExpectedMs: -1,
	}
}

// AllMoves asks all nodes for their current and past outgoing migrations. silent holds the error of each node
// that did not respond.
func (m *Member) AllMoves(ctx context.Context) (ups map[uint64]*apipb.MigrationUpdate, silent map[uint64]string) {
	var nodes []*pb.Node
	m.DB.View(func(s *pb.State) { nodes = cluster.SortedNodes(s) })
	ups, silent = map[uint64]*apipb.MigrationUpdate{}, map[uint64]string{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range nodes {
		if !cluster.Responds(n) {
			continue
		}
		wg.Go(func() {
			list, err := m.movesAt(ctx, n.Id, 0)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent[n.Id] = fmt.Sprintf("%s does not report its state: %v", n.Name, err)
			}
			for _, up := range list {
				ups[up.Id] = up
			}
		})
	}
	wg.Wait()
	return ups, silent
}
