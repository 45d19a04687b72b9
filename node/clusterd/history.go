package clusterd

import (
	"context"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/observe/history"
	"quorate/node/observe/sampler"
)

// The other nodes' frames are copied copyHistoryAfter each multiple of copyHistoryEvery, and so soon after each minute.
const (
	copyHistoryEvery = 20 * time.Second
	copyHistoryAfter = 3 * time.Second
)

// nodeHistory gives the API the history of the node's current membership.
type nodeHistory struct{ n *Node }

// Store returns nil while the node is in no cluster.
func (h nodeHistory) Store() *history.Store {
	if m := h.n.current(); m != nil {
		return m.history
	}
	return nil
}

// startHistory begins to measure this node, and to copy what the others have measured.
func (m *part) startHistory() {
	m.history = history.NewStore(filepath.Join(m.n.opt.HistoryDir(), m.id.ClusterID))
	go m.history.Run(m.ctx) // shutdown does not wait for a disk that hangs
	m.wg.Go(func() { sampler.Run(m.admin, m.history) })
	m.wg.Go(m.copyHistory)
}

// copyHistory asks one node after the other, so that a frame is fetched only once. Those that failed last time are asked last,
// because one that hangs takes a timeout each time.
func (m *part) copyHistory() {
	peers := map[uint64]*historyPeer{}
	defer func() {
		for _, p := range peers {
			p.disconnect()
		}
	}()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-time.After(copyHistoryEvery - time.Duration(time.Now().Add(-copyHistoryAfter).UnixNano())%copyHistoryEvery):
		}
		var nodes []uint64
		m.db.View(func(s *pb.State) {
			nodes = slices.DeleteFunc(slices.Sorted(maps.Keys(s.Nodes)), func(id uint64) bool {
				return id == m.id.NodeID || !cluster.Responds(s.Nodes[id])
			})
		})
		var working, failing []uint64
		for _, id := range nodes {
			if peers[id] == nil {
				peers[id] = &historyPeer{}
			}
			if peers[id].failed {
				failing = append(failing, id)
			} else {
				working = append(working, id)
			}
		}
		for _, id := range slices.Concat(working, failing) {
			err := m.copyHistoryFrom(id, peers[id])
			peers[id].failed = err != nil
			if err != nil { // it is away, or of a version without the history
				peers[id].disconnect()
				m.log.Debug("cannot copy the history", zap.Uint64("node", id), zap.Error(err))
			}
		}
	}
}

func (m *part) copyHistoryFrom(node uint64, p *historyPeer) error {
	if p.http == nil {
		client, url, err := m.HTTPTo(node)
		if err != nil {
			return err
		}
		p.http, p.client = client, apipbconnect.NewHistoryServiceClient(client, url)
	}
	return m.history.CopyFrom(m.ctx, p, time.Now())
}

// historyPeer keeps one connection to a node.
type historyPeer struct {
	http   *http.Client // nil while it has none
	client apipbconnect.HistoryServiceClient
	failed bool // the last copy from it has failed
}

func (p *historyPeer) disconnect() {
	if p.http != nil {
		p.http.CloseIdleConnections()
		p.http = nil
	}
}

// List implements history.Peer.
func (p *historyPeer) List(ctx context.Context, r *apipb.HistoryListRequest) (*apipb.HistoryFrames, error) {
	res, err := p.client.HistoryList(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// Fetch implements history.Peer.
func (p *historyPeer) Fetch(ctx context.Context, r *apipb.HistoryFrames) (*apipb.HistoryFrames, error) {
	res, err := p.client.HistoryFetch(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
