package clusterd

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/sanpath"
)

// facts returns the facts of this server, with the public key for raft's logs.
func (n *Node) facts(ctx context.Context) *pb.NodeFacts {
	facts := n.server.Facts(ctx)
	facts.LogKey = n.logKey.PublicKey().Bytes()
	return facts
}

// reportFacts keeps this node's facts and addresses in the database up to date.
func (m *part) reportFacts() {
	ticker := time.NewTicker(5 * time.Second)
	defer ticker.Stop()
	facts := m.n.facts(m.ctx)
	var uplinks cluster.UplinkWatch
	for {
		unreached, changed := m.agent.Unreached()
		facts.UnreachedDisks, facts.Trust = unreached, m.follower.Report()
		facts.Stopping = m.stopping.Load()
		facts.Image, facts.PreviousImage = m.n.api.Appliance.Images()
		m.agent.Replug()
		m.n.server.LookAccelerator(m.ctx, facts)
		m.n.server.LookMachineTypes(m.ctx, facts)
		m.n.server.LookBridges(facts)
		m.n.server.LookWatchdog(m.ctx, facts)
		addrs, err := m.n.server.Addresses()
		stale := false
		var events []*pb.Command
		m.db.View(func(s *pb.State) {
			if n := s.Nodes[m.id.NodeID]; n != nil && err == nil {
				uplinks.Complete(s, n.Id, facts, time.Now())
				stale = !proto.Equal(n.Facts, facts) ||
					!slices.EqualFunc(n.Addresses, addrs, func(a, b *pb.NodeAddress) bool { return proto.Equal(a, b) })
				events = sanpath.Events(s, n.Id, facts.SanPaths)
				if e := cluster.AcceleratorEvent(n, facts); e != nil {
					events = append(events, e)
				}
			}
		})
		if stale {
			cmd := &pb.Command{
				Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: m.id.NodeID, Facts: proto.CloneOf(facts), Addresses: addrs}},
			}
			for _, c := range append([]*pb.Command{cmd}, events...) {
				if _, err := m.Propose(m.ctx, c); err != nil {
					m.log.Debug("facts not reported", zap.Error(err))
					break
				}
			}
		}
		select {
		case <-m.ctx.Done():
			return
		case <-changed:
		case <-m.follower.Changed():
		case <-ticker.C:
		}
	}
}

// announceTimeout limits how long a stopping clusterd waits for its announcement to be committed.
const announceTimeout = 2 * time.Second

// AnnounceStop tells the cluster that clusterd is about to stop on purpose, so that its silence is not reported as a failure. Call
// it before Stop. If it fails, for example without quorum, the other nodes notice the silence as after a crash.
func (n *Node) AnnounceStop() {
	m := n.current()
	if m == nil {
		return
	}
	m.stopping.Store(true)
	var facts *pb.NodeFacts
	m.db.View(func(s *pb.State) { facts = proto.CloneOf(s.Nodes[m.id.NodeID].GetFacts()) })
	if votes := m.Votes(); facts == nil || votes.Have < votes.Needed {
		return
	}
	facts.Stopping = true
	ctx, cancel := context.WithTimeout(m.ctx, announceTimeout)
	defer cancel()
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: m.id.NodeID, Facts: facts}}})
	if err == nil {
		err = m.agent.Retire(m.ctx)
	}
	if err != nil {
		m.log.Warn("cannot notify the cluster that clusterd is stopping", zap.Error(err))
	}
}
