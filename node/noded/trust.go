package noded

import (
	"context"
	"crypto/x509"
	"maps"
	"net"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/node/noded/keeperpb"
)

// Trust implements the service.
func (s service) Trust(_ context.Context, r *connect.Request[keeperpb.TrustRequest]) (*connect.Response[keeperpb.TrustResponse], error) {
	k := s.k
	k.mu.Lock()
	id, conf := k.id, k.conf
	k.mu.Unlock()
	if id == nil {
		return connect.NewResponse(&keeperpb.TrustResponse{}), nil // noded reads the certificates when it joins
	}
	members := trust.Members{Keys: r.Msg.Members, Next: r.Msg.NextNode}
	if conf != nil && !conf.Members.Equal(members) {
		if err := k.updateConfig(func(c *config) { c.Members = members }); err != nil {
			return nil, err
		}
		k.expelPeers()
	}
	k.mu.Lock()
	k.membersAt = k.o.Clock()
	k.mu.Unlock()
	changed, err := id.Reload()
	if err != nil {
		return nil, err
	}
	if changed {
		k.log.Info("certificates were replaced")
		k.expelPeers()
	}
	return connect.NewResponse(&keeperpb.TrustResponse{Certificate: id.Shown(), Authorities: id.Authorities()}), nil
}

// membersLife is how long noded treats the list of members from clusterd as complete. clusterd sends it every
// five seconds. While clusterd is stopped, nodes may be added that need a volume which is coordinated here.
const membersLife = 30 * time.Second

// admits refuses nodes that are not members; see trust.Members.
func (k *Keeper) admits(cert *x509.Certificate) error {
	_, node, err := trust.PeerNode(cert)
	if err != nil {
		return err
	}
	k.mu.Lock()
	conf, told := k.conf, k.membersAt
	k.mu.Unlock()
	if conf == nil {
		return nil
	}
	err = conf.Members.Admits(node, trust.KeyHash(cert))
	if err == nil && told > 0 && k.o.Clock()-told < membersLife {
		err = conf.Members.Known(node)
	}
	return err
}

// notePeer records the connection of another node until the returned function is called.
func (k *Keeper) notePeer(conn net.Conn, cert *x509.Certificate) (remove func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.peers[conn] = cert
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.peers, conn)
	}
}

// expelPeers closes the connections of former members in the background, because closing notifies the peer,
// which may no longer be receiving.
func (k *Keeper) expelPeers() {
	k.mu.Lock()
	peers := make(map[net.Conn]*x509.Certificate, len(k.peers))
	maps.Copy(peers, k.peers)
	k.mu.Unlock()
	for conn, cert := range peers {
		if err := k.admits(cert); err != nil {
			k.log.Info("closed a connection", zap.String("from", conn.RemoteAddr().String()), zap.Error(err))
			go func() { _ = conn.Close() }()
		}
	}
}
