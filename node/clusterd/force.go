package clusterd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/host/disk/file"
	"quorate/host/disk/journal"
	"quorate/host/files/durable"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/noded/keeperpb"
	"quorate/node/servers"
)

// loadIncarnation reads the lowest incarnation that this node accepts. It is 0 if quorum was never forced.
func loadIncarnation(path string) (uint64, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s does not contain a valid incarnation number: %w", path, err)
	}
	return n, nil
}

// saveIncarnation writes the incarnation number durably.
func saveIncarnation(path string, n uint64) error {
	return durable.Write(path, fmt.Appendln(nil, n), 0o600)
}

// incarnationOf returns the node's incarnation, based on its log and on any later incarnation that it has
// promised to follow; see cluster.IncarnationOf.
func (n *Node) incarnationOf(state consensus.State) (uint64, error) {
	promised, err := loadIncarnation(n.opt.IncarnationPath())
	if err != nil {
		return promised, err
	}
	return cluster.IncarnationOf(state.Snapshot.GetData(), promised)
}

// Force implements api.Node.
func (n *Node) Force(of *member.Member) error {
	m := n.current()
	if m == nil || m.admin != of {
		return connect.NewError(connect.CodeUnavailable, errPartOver)
	}
	return n.force(m)
}

var errPartOver = errors.New("this node has just stopped participating in the cluster: retry the request")

// force starts a new incarnation of the cluster from this node's state, with this node as the only voter. The
// new log is complete before it replaces the old one, so a crash leaves one valid log.
func (n *Node) force(m *part) error {
	stored, _ := servers.StoredIncarnation(m.ctx, m.admin) // the command has warned of what cannot be read
	if !n.detach(m, errors.New("quorum is being forced on this node")) {
		return connect.NewError(connect.CodeUnavailable, errPartOver)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := n.rewriteLog(ctx, m, stored)
	fresh := err == nil
	if berr := n.startMembership(m.id, &fresh); berr != nil {
		n.mu.Lock()
		n.fault = fmt.Errorf("this node does not take part in its cluster: %w", berr)
		n.mu.Unlock()
		err = errors.Join(err, berr)
	}
	if err != nil {
		return fmt.Errorf("force quorum: %w", err)
	}
	n.log.Warn("quorum was forced on this node", zap.Uint64("incarnation", n.current().incarnation))
	return nil
}

// rewriteLog writes the log of the new incarnation. It includes old entries beyond the known commit index,
// because they may have been committed.
func (n *Node) rewriteLog(ctx context.Context, m *part, stored uint64) error {
	path := n.opt.LogPath()
	dev, err := file.Open(path, 0)
	if err != nil {
		return err
	}
	_, state, err := consensus.OpenSealedLog(ctx, dev, logOptions(m.id), n.sealing(m.db))
	if err = errors.Join(err, dev.Close()); err != nil {
		return err
	}
	snap, err := forcedSnapshot(state, m.id.NodeID, time.Now().UnixMilli(), stored)
	if err != nil {
		return err
	}
	if err := n.prepareLog(ctx, path+".new", logOptions(m.id), snap); err != nil {
		return err
	}
	return swapInNewFile(path, path+".before")
}

// forcedSnapshot returns the initial snapshot of a new incarnation.
func forcedSnapshot(state consensus.State, node uint64, atMs int64, stored uint64) (*raftpb.Snapshot, error) {
	r := localdb.New()
	return consensus.Forced(state, r, node, func() { r.ForceAfter(node, atMs, stored) })
}

// supersede discards this node's state in favour of a later incarnation. The incarnation is recorded first,
// because with the old log the node would keep voting in the old one.
func (n *Node) supersede(m *part, incarnation uint64) {
	if !n.detach(m, errors.New("quorum was forced without this node: it discards its own copy and follows the others")) {
		return
	}
	n.log.Warn("quorum was forced without this node: it discards its own state and follows the others", zap.Uint64("incarnation", incarnation))
	ctx, cancel := context.WithTimeout(context.Background(), agent.AttachTimeout)
	defer cancel()
	if _, err := n.server.Keeper().Release(ctx, connect.NewRequest(&keeperpb.ReleaseRequest{})); err != nil {
		n.log.Warn("noded did not confirm that it has stopped", zap.Error(err))
	}
	peers := map[uint64][]string{}
	m.db.View(func(s *pb.State) {
		for id, node := range s.Nodes {
			peers[id] = cluster.Endpoints(s, node, node.ApiPort)
		}
	})
	err := savePeers(n.opt.PeersPath(), peers)
	if err == nil {
		err = saveIncarnation(n.opt.IncarnationPath(), incarnation)
	}
	if err == nil {
		err = n.startMembership(m.id, nil) // become detects that the log is superseded
	}
	if err != nil {
		n.mu.Lock()
		n.fault = fmt.Errorf("quorum was forced without this node, and it cannot rejoin: %w", err)
		n.mu.Unlock()
		n.log.Error("the node cannot rejoin its cluster: solve the problem, and restart clusterd", zap.Error(err))
	}
}

// archiveLog archives the log and starts an empty one, which the leader then fills.
func (n *Node) archiveLog(ctx context.Context, path string, opt journal.Options) error {
	if err := n.prepareLog(ctx, path+".new", opt, nil); err != nil {
		return err
	}
	return swapInNewFile(path, path+".superseded")
}

// swapInNewFile renames path+".new" to path and keeps the previous file as kept. After a crash, path is either the
// old or the new file.
func swapInNewFile(path, kept string) error {
	if err := os.Remove(kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Link(path, kept); err != nil {
		return err
	}
	return durable.Rename(path+".new", path)
}

// savePeers stores the addresses of the other nodes, for a member whose log is still empty.
func savePeers(path string, peers map[uint64][]string) error {
	text, err := json.Marshal(peers)
	if err != nil {
		return err
	}
	return durable.Write(path, text, 0o600)
}

func loadPeers(path string) (map[uint64][]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	peers := map[uint64][]string{}
	if err := json.Unmarshal(text, &peers); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return peers, nil
}
