package clusterd

import (
	"maps"
	"slices"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/node/agent"
)

// upgradeOlderDatabase is the leader's only decision while the database awaits its upgrade from an older release.
func (m *part) upgradeOlderDatabase(st consensus.Status, busy *agent.Lanes, wg *sync.WaitGroup) {
	var cmd *pb.Command
	m.db.View(func(s *pb.State) {
		cmd = cluster.UpgradeToPrevious(cluster.Input{
			Now: time.Now(), Self: m.id.NodeID, State: s, Term: st.Term, LeaderSince: st.LeaderSince,
			Heard: m.leases.heard(st.Term, slices.Collect(maps.Keys(s.Nodes))),
		})
	})
	if cmd != nil && busy.Begin("upgrade") {
		wg.Go(func() {
			defer busy.End("upgrade")
			m.proposeDecision(cmd)
		})
	}
}

// waitForUsableDatabase waits until the replica has a database of cluster.PreviousFormat or later. It returns false if the membership
// ends first.
func (m *part) waitForUsableDatabase() bool {
	for {
		next := m.db.Next()
		var isUsable bool
		m.db.View(func(s *pb.State) { isUsable = cluster.FormatOf(s) >= cluster.PreviousFormat })
		if isUsable {
			return true
		}
		select {
		case <-m.ctx.Done():
			return false
		case <-next:
		}
	}
}
