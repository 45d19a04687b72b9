package clusterd

import (
	"maps"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
)

// loadReports holds the load that each node reported recently.
type loadReports struct {
	mu   sync.Mutex
	at   map[uint64]time.Time
	load map[uint64]cluster.NodeLoad
}

func (h *loadReports) record(now time.Time, load map[uint64]cluster.NodeLoad) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.at == nil {
		h.at, h.load = map[uint64]time.Time{}, map[uint64]cluster.NodeLoad{}
	}
	for id, l := range load {
		h.at[id], h.load[id] = now, l
	}
	for id, at := range h.at {
		if now.Sub(at) > agent.LoadCounts {
			delete(h.at, id)
			delete(h.load, id)
		}
	}
}

// snapshot returns a copy of the load reports that have not expired.
func (h *loadReports) snapshot() map[uint64]cluster.NodeLoad {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.load)
}

// pollLoad polls the load of all nodes while this node is the leader and load balancing is enabled.
func (m *part) pollLoad() {
	ticker := time.NewTicker(agent.AskLoadEvery)
	defer ticker.Stop()
	for {
		wanted := false
		m.db.View(func(s *pb.State) { wanted = cluster.BalanceWanted(s) })
		if wanted && m.leaderStatus().IsLeader {
			m.load.record(time.Now(), m.agent.AskLoad(m.ctx))
		} else {
			m.load.record(time.Now(), nil)
		}
		select {
		case <-m.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
