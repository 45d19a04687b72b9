package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/link/peer"
)

// joinTimeout is the timeout for a new member to come up.
const joinTimeout = 60 * time.Second

// Teller reports the progress of a long-running command.
type Teller func(*apipb.Progress) error

// Say reports that a step begins.
func (t Teller) Say(step, format string, a ...any) {
	_ = t(&apipb.Progress{Step: step, Detail: fmt.Sprintf(format, a...)})
}

// Warn reports a problem that does not stop the command.
func (t Teller) Warn(step, format string, a ...any) {
	_ = t(&apipb.Progress{Step: step, Warning: fmt.Sprintf(format, a...)})
}

// Complete sets up a newly founded cluster: portals, address, other nodes, disks and quorum. It is
// idempotent.
func (m *Member) Complete(ctx context.Context, r *apipb.CreateRequest, others []*Enrollee, tell Teller) error {
	if err := m.WaitLeader(ctx); err != nil {
		return err
	}
	for _, portal := range r.Portals {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PortalAdd{PortalAdd: &pb.PortalAdd{Portal: portal}}}); err != nil {
			return err
		}
	}
	if r.Ip != "" {
		if err := m.setFirstAddress(ctx, r.Ip, tell); err != nil {
			return err
		}
	}
	if err := m.Admit(ctx, others, tell); err != nil {
		return err
	}
	if err := m.AllCameUp(ctx, joinTimeout); err != nil {
		return err
	}
	if err := m.setUpStorage(ctx, r, tell); err != nil {
		return err
	}
	if r.Ip != "" {
		if err := m.AddressIsHeld(ctx); err != nil {
			tell.Warn("address", "%v", err)
		} else {
			tell.Say("address", "%s has the cluster's address, %s", m.addressOwner(), r.Ip)
		}
	}
	return nil
}

// setFirstAddress sets the address of a new cluster. By default the cluster does not use a SAN network. If an
// administrator puts the address there, nodes, clients and SAN share that network, as with a single NIC for
// everything.
func (m *Member) setFirstAddress(ctx context.Context, ip string, tell Teller) error {
	var set *pb.NetworkSet
	m.DB.View(func(s *pb.State) {
		for _, n := range s.Networks {
			if cluster.OnNetwork(n.Subnet, ip) && n.Role == pb.NetworkRole_NETWORK_ROLE_NONE {
				set = &pb.NetworkSet{Network: n.Subnet, Role: pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT}
			}
		}
	})
	if set != nil {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NetworkSet{NetworkSet: set}}); err != nil {
			return err
		}
		tell.Warn("network", "%s is used for the SAN and also for the cluster and its clients: with a separate network for storage, "+
			"neither slows the other", set.Network)
	}
	return m.SetAddress(ctx, ip)
}

// Stays returns an error if a node is leaving the cluster, for example after a failed join.
func (m *Member) Stays(id uint64) (err error) {
	m.DB.View(func(s *pb.State) {
		if n := s.Nodes[id]; n.GetLeaving() {
			err = rpcerr.Refused(catalog.NodeIsLeaving.Err(n.Name))
		}
	})
	return err
}

// Enrollee is a new node whose enrolment is open.
type Enrollee struct {
	*peer.Node
	About *apipb.NodeDescription
}

// WaitLeader waits until this node knows a leader.
func (m *Member) WaitLeader(ctx context.Context) error {
	return m.waitForRaft(ctx, joinTimeout, catalog.ClusterHasLeader.With(), func(s consensus.Status) bool { return s.Leader != 0 })
}

func (m *Member) waitForRaft(ctx context.Context, limit time.Duration, what message.Text, ok func(consensus.Status) bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		changed := m.Raft.Changed()
		if ok(m.Raft.Status()) {
			return nil
		}
		select {
		case <-ctx.Done():
			return catalog.WaitFailed.Err(limit, what, ctx.Err())
		case <-m.Raft.Done():
			return m.Raft.Err()
		case <-changed:
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Admit adds new nodes one at a time, and waits until each is up. Whether a node gets a vote depends on the
// number of nodes.
func (m *Member) Admit(ctx context.Context, others []*Enrollee, tell Teller) error {
	for _, o := range others {
		if err := m.Joinable(ctx, o); err != nil {
			return err
		}
	}
	for _, o := range others {
		tell.Say("node", "add %s", o.Name)
		if err := m.AdmitOne(ctx, o, joinTimeout); err != nil {
			return catalog.NodeAddFailed.Err(o.Name, err)
		}
		if text := m.Agent.ProcessorLacks(o.Name); text != "" {
			tell.Warn("processor", "%s", text)
		}
		for _, text := range m.missingNetworks(o.Name) {
			tell.Warn("network", "%s", text)
		}
	}
	return nil
}

// AdmitOne adds a server as a node. If the node is not up within limit, it is removed again.
func (m *Member) AdmitOne(ctx context.Context, o *Enrollee, limit time.Duration) error {
	if o.About.Joined {
		return rpcerr.Refused(catalog.IsInCluster.Err(o.About.ClusterName))
	}
	node := &pb.Node{
		Name: o.Name, Facts: agent.FactsBefore(o.About), ApiPort: uint64(o.About.ApiPort), KeeperPort: uint64(o.About.KeeperPort),
		GossipPort: uint64(o.About.GossipPort),
	}
	for _, a := range o.About.Addresses {
		node.Addresses = append(node.Addresses, &pb.NodeAddress{Network: a.Network, Host: a.Host})
	}
	if err := m.CertificatesCount(ctx); err != nil { // checked first, because the new node has no certificate yet
		return err
	}
	id, err := m.proposeNodeAdd(ctx, node)
	if err != nil {
		return err
	}
	req := &apipb.JoinRequest{GossipKey: m.ID.Gossip(), ClusterId: m.ID.ClusterID, NodeId: id, Incarnation: m.Incarnation}
	m.DB.View(func(s *pb.State) {
		req.ClusterName = s.Cluster.Name
		for pid, n := range s.Nodes {
			req.Peers = append(req.Peers, &apipb.Peer{Id: pid, Addresses: cluster.Endpoints(s, n, n.ApiPort)})
		}
	})
	err = m.Issue(ctx, o, req)
	if err == nil {
		_, err = o.Join(ctx, connect.NewRequest(req))
	}
	if err != nil {
		return errors.Join(err, m.removeFailedNode(ctx, id, o.Name))
	}
	err = m.Until(ctx, limit, o.Name+" is up", func(s *pb.State) (bool, error) {
		n := s.Nodes[id]
		if n == nil {
			return false, catalog.NodeRemovedMeanwhile.Err(o.Name)
		}
		return n.State == pb.NodeState_NODE_STATE_UP, nil
	})
	// If the command is interrupted or this clusterd stops, the node is left to come up.
	if connect.CodeOf(err) != connect.CodeDeadlineExceeded || ctx.Err() != nil {
		return err
	}
	if rerr := m.removeFailedNode(ctx, id, o.Name); rerr != nil {
		return errors.Join(err, rerr)
	}
	return catalog.NodeRemovedAgain.Err(err)
}

// removeFailedNode removes a node whose join failed. The node may have started anyway, and have a vote by
// now. It is removed even if the administrator has interrupted the command.
func (m *Member) removeFailedNode(ctx context.Context, id uint64, name string) error {
	ctx = context.WithoutCancel(ctx)
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: id}}}); err != nil {
		return err
	}
	return m.Until(ctx, joinTimeout, name+" is removed again", func(s *pb.State) (bool, error) { return s.Nodes[id] == nil, nil })
}

// Issue adds a certificate for the new node to its join request.
func (m *Member) Issue(ctx context.Context, o *Enrollee, req *apipb.JoinRequest) error {
	req.CaCert = trust.EncodeCertificates(m.ID.Authorities()...)
	if len(o.About.SigningRequest) == 0 { // this old version signs its own certificate, as do all nodes of such a cluster
		signer := m.ID.Signer()
		if signer == nil {
			return rpcerr.Refused(catalog.VersionTooOld.Err(o.About.Version))
		}
		var err error
		req.CaCert, req.CaKey, err = signer.PEM()
		return err
	}
	res, err := m.Certify(ctx, &apipb.CertifyRequest{SigningRequest: o.About.SigningRequest, Node: req.NodeId})
	if err != nil {
		return err
	}
	req.NodeCert = res.Certificate
	if signer := m.ID.Signer(); signer != nil && len(m.DB.Trust().GetAuthorities()) == 0 {
		// If the database lists no CA, every node needs the key: any node may be the last one, or be
		// downgraded to a version that does not start without it.
		_, req.CaKey, err = signer.PEM()
	}
	return err
}

// AllCameUp waits for nodes that a previous run has added. If that run ended before they joined, they never
// come up by themselves.
func (m *Member) AllCameUp(ctx context.Context, limit time.Duration) error {
	missing := ""
	err := m.Until(ctx, limit, "all nodes are up", func(s *pb.State) (bool, error) {
		missing = ""
		for _, n := range cluster.SortedNodes(s) {
			if n.State != pb.NodeState_NODE_STATE_UP && n.Fence.GetReason() == cluster.ReasonJoining {
				missing = n.Name
			}
		}
		return missing == "", nil
	})
	if err != nil && missing != "" {
		return rpcerr.Refused(catalog.NodeAddedNotUp.Err(missing))
	}
	return err
}

func (m *Member) proposeNodeAdd(ctx context.Context, node *pb.Node) (uint64, error) {
	res, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: node}}})
	if err != nil {
		return 0, err
	}
	return res.Number, nil
}
