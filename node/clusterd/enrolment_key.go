package clusterd

import (
	"errors"
	"io/fs"
	"os"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/host/files/durable"
)

// enrollKey returns the shared key with which this server can be enrolled, or nil. The key is valid only
// until the server has been a node: it stays on the nodes, which use it to add others, and anyone who has
// obtained it since must not be able to take over an evicted server. An evicted server is enrolled with its
// enrolment line instead. An unusable key does not prevent startup.
func (n *Node) enrollKey() []byte {
	if _, err := os.Stat(n.opt.EnrollKeySpentPath()); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	key, err := trust.LoadEnrollKey(n.opt.EnrollKeyPath())
	if err != nil {
		n.log.Warn("cannot use the shared enrolment key: this server can only be enrolled with the line of `clusterctl node enroll`",
			zap.Error(err))
	}
	return key
}

// spendEnrollKey permanently records that this server has been a node, as soon as it is up in its cluster.
// Until then, a failed join can be retried with the same key.
func (m *part) spendEnrollKey() {
	for {
		next, up := m.db.Next(), false
		m.db.View(func(s *pb.State) { up = s.Nodes[m.id.NodeID].GetState() == pb.NodeState_NODE_STATE_UP })
		if up {
			if err := durable.Write(m.n.opt.EnrollKeySpentPath(), nil, 0o600); err != nil {
				m.log.Warn("the shared enrolment key may allow this server to be enrolled again after it leaves the cluster: "+
					"remove the key from this server", zap.String("key", m.n.opt.EnrollKeyPath()), zap.Error(err))
			}
			return
		}
		select {
		case <-m.ctx.Done():
			return
		case <-next:
		}
	}
}
