package member

import (
	"context"
	"sync"
)

// Survivors returns the other nodes that respond. newer names one whose copy of the database is ahead of this
// node's.
func (m *Member) Survivors(ctx context.Context) (reached map[uint64]bool, newer string) {
	reached = map[uint64]bool{}
	own := m.Raft.Status().Applied
	s := m.DB.Clone()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, n := range s.Nodes {
		if id == m.ID.NodeID {
			continue
		}
		wg.Go(func() {
			st, err := m.StandingOf(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				reached[id] = true
			}
			if err == nil && (st.Incarnation > m.Incarnation || st.Applied > own) {
				newer = n.Name
			}
		})
	}
	wg.Wait()
	return reached, newer
}
