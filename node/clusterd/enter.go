package clusterd

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"go.etcd.io/raft/v3/raftpb"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/migration"
)

// Found makes this node the first and only member of a new cluster with the given database format.
func (n *Node) Found(ctx context.Context, name string, format uint32) error {
	id := uuid.New().String()
	authority, err := trust.NewAuthority(id)
	if err != nil {
		return err
	}
	gossip, err := trust.NewSecret()
	if err != nil {
		return err
	}
	addrs, err := n.server.Addresses()
	if err != nil {
		return err
	}
	if err := n.beginCreating(id); err != nil {
		return err
	}
	port, _ := n.opt.APIPort()
	db := cluster.Found(
		&pb.Cluster{
			Id: id, Name: name, Sensitivity: n.opt.Profile, CreatedMs: time.Now().UnixMilli(), Format: format,
			CpuModel: migration.AutoModel, Trust: cluster.FirstTrust(authority.Certificate()),
		},
		&pb.Node{
			Id: 1, Name: n.opt.Name, Addresses: addrs, ApiPort: uint64(port), KeeperPort: uint64(n.opt.KeeperPort),
			GossipPort: uint64(n.opt.GossipPort), Facts: n.facts(ctx),
		},
	)
	snap, err := foundingSnapshot(db, 1)
	if err != nil {
		return err
	}
	if err := saveIncarnation(n.opt.IncarnationPath(), 0); err != nil {
		return err
	}
	b, err := n.issueOwnBundle(authority, id, 1)
	if err != nil {
		return err
	}
	b.GossipKey = gossip
	return n.enterCluster(ctx, b, id, 1, snap)
}

// issueOwnBundle issues this node's certificate from the given CA and returns it in a bundle that includes the CA
// key.
func (n *Node) issueOwnBundle(a *trust.Authority, clusterID string, nodeID uint64) (b trust.Bundle, err error) {
	csr, err := n.self.Request()
	if err != nil {
		return b, err
	}
	if b.NodeCert, err = a.SignNode(csr, clusterID, n.opt.Name, nodeID); err != nil {
		return b, err
	}
	b.CACert, b.CAKey, err = a.PEM()
	return b, err
}

// enterCluster makes this node the member nodeID. It writes the log before the identity.
func (n *Node) enterCluster(ctx context.Context, b trust.Bundle, clusterID string, nodeID uint64, snap *raftpb.Snapshot) error {
	if err := n.prepareLog(ctx, n.opt.LogPath(), logOptions(&trust.Identity{ClusterID: clusterID, NodeID: nodeID}), snap); err != nil {
		return err
	}
	id, err := n.self.Join(b)
	if err != nil {
		return err
	}
	fresh := snap != nil
	if err := n.startMembership(id, &fresh); err != nil {
		return err
	}
	n.enroll.Close(fmt.Sprintf("node %s is already in cluster %s", n.opt.Name, clusterID))
	return nil
}

// Join joins the cluster with the identity that an existing member assigned in the request.
func (n *Node) Join(ctx context.Context, r *apipb.JoinRequest) error {
	b := trust.Bundle{NodeCert: r.NodeCert, CACert: r.CaCert, CAKey: r.CaKey}
	if len(b.NodeCert) == 0 { // a member of the first release, which hands out the CA key instead
		return rpcerr.Refused(catalog.MemberTooOld.Err())
	}
	b.GossipKey = r.GossipKey
	if err := saveIncarnation(n.opt.IncarnationPath(), r.Incarnation); err != nil {
		return err
	}
	peers := map[uint64][]string{}
	for _, p := range r.Peers {
		peers[p.Id] = p.Addresses
	}
	if err := savePeers(n.opt.PeersPath(), peers); err != nil {
		return err
	}
	return n.enterCluster(ctx, b, r.ClusterId, r.NodeId, nil)
}

// beginCreating records that creation is in progress, before the cluster exists. A record for a cluster that
// was never founded is ignored.
func (n *Node) beginCreating(clusterID string) error {
	return durable.Write(n.opt.CreatingPath(), []byte(clusterID), 0o600)
}
