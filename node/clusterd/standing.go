package clusterd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
	"quorate/node/servers"
)

// Intervals for detecting that a membership has ended, and for restarting it.
const (
	// removalCheckInterval is how often a node checks that it is still a member.
	removalCheckInterval = time.Second
	// leaderlessTimeout is how long a node must be without a leader before it asks the others whether it was removed.
	leaderlessTimeout = 5 * time.Second
	// rejoinDelay is how long a node waits before it reads its log again.
	rejoinDelay = 5 * time.Second
)

// watchRemoval ends the membership once the node has been removed, according to its own replica or, if there
// is no leader, according to another node.
func (m *part) watchRemoval() {
	ticker := time.NewTicker(removalCheckInterval)
	defer ticker.Stop()
	led := time.Now() // when a leader was last known
	for {
		var out bool
		m.db.View(func(s *pb.State) { out = cluster.Removed(s, m.id.NodeID) })
		if m.raft.Status().Leader != 0 {
			led = time.Now()
		}
		if out || time.Since(led) > leaderlessTimeout && m.othersSayRemoved() {
			go m.n.leaveCluster(m)
			return
		}
		select {
		case <-m.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// othersSayRemoved reports whether any other node considers this node removed.
func (m *part) othersSayRemoved() bool {
	var ids []uint64
	m.db.View(func(s *pb.State) {
		for id := range s.Nodes {
			if id != m.id.NodeID {
				ids = append(ids, id)
			}
		}
	})
	for _, id := range ids {
		if st, err := servers.StandingOf(m.ctx, m.admin, id); err == nil && st.Removed {
			return true
		}
	}
	return false
}

// detach removes a membership from the node and stops it. It returns false if the membership was already
// detached.
func (n *Node) detach(m *part, why error) bool {
	n.mu.Lock()
	if m == nil || n.part != m {
		n.mu.Unlock()
		return false
	}
	n.part, n.fault = nil, why
	n.mu.Unlock()
	m.stop()
	return true
}

// Leave implements api.Node.
func (n *Node) Leave(m *member.Member) {
	if p := n.current(); p != nil && p.admin == m {
		n.leaveCluster(p)
	}
}

// leaveCluster returns the node to the unjoined state after it was removed from its cluster.
func (n *Node) leaveCluster(m *part) {
	if !n.detach(m, nil) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), agent.AttachTimeout)
	defer cancel()
	if _, err := n.server.Keeper().Release(ctx, connect.NewRequest(&keeperpb.ReleaseRequest{})); err != nil {
		n.log.Warn("noded did not confirm that it has stopped", zap.Error(err))
	}
	if err := m.agent.Roles.Host.Guard(ctx, nil); err != nil {
		n.log.Warn("systemd may still wait for the cluster to start a unit: see /etc/systemd/system/*.d", zap.Error(err))
	}
	// Remove the identity first: a log without an identity is never used.
	err := n.self.Leave()
	if err == nil {
		err = os.Rename(n.opt.LogPath(), n.opt.LogPath()+".left")
	}
	if err == nil {
		err = n.enroll.Reopen()
	}
	if err != nil {
		n.log.Error("the node was removed from its cluster, but its state cannot be archived", zap.Error(err))
		return
	}
	n.log.Warn("this node was removed from its cluster, and is now unjoined", zap.String("cluster", m.id.ClusterID),
		zap.Uint64("node", m.id.NodeID))
}

// restartMembership restarts a membership from the state on disk, and retries until it succeeds.
func (n *Node) restartMembership(m *part, why error) {
	if n.detach(m, why) {
		n.rejoin()
	}
}

// isDiskFault reports whether an error comes from a disk that is full, read-only or broken, and so may end without a restart.
func isDiskFault(err error) bool {
	return errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EIO)
}

// logFault returns the error for requests to a node that cannot write its log.
func (n *Node) logFault(err error) error {
	return fmt.Errorf("cannot write the log %s: check its disk: %w", n.opt.LogPath(), err)
}

// rejoin retries starting the node's membership until it succeeds or the node stops.
func (n *Node) rejoin() {
	for {
		select {
		case <-n.ended:
			return
		case <-time.After(rejoinDelay):
		}
		id, err := trust.Load(n.opt.IdentityDir())
		if err == nil {
			err = n.startMembership(id, nil)
		}
		if err == nil {
			n.log.Info("this node takes part in its cluster again")
			select {
			case <-n.ended: // Stop ran before the membership was set
				n.detach(n.current(), nil)
			default:
			}
			return
		}
		n.mu.Lock()
		n.fault = fmt.Errorf("this node does not take part in its cluster: %w", err)
		if isDiskFault(err) {
			n.fault = n.logFault(err)
		}
		n.mu.Unlock()
		n.log.Error("the node cannot rejoin its cluster", zap.Error(err))
	}
}
