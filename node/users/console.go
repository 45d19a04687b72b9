package users

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust/chain"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/member/handler"
)

// Console is the web console of this node.
type Console interface {
	// Issue returns a sign-in code for a caller, and its expiry time.
	Issue(by access.Caller, node string) (code string, until time.Time)
	// Redeem returns the user of a code that this node has issued. A code can be used once.
	Redeem(code string) (user string, certificate []byte, err error)
	// End revokes a session that would otherwise be valid until the given time.
	End(session string, until time.Time)
	// Fingerprint returns the SHA-256 of the certificate that browsers see at a host, or "" if the operator
	// supplied the certificate.
	Fingerprint(host string) (string, error)
}

// ConsoleLogin implements the service.
func (h *Handlers) ConsoleLogin(
	ctx context.Context, _ *connect.Request[apipb.ConsoleLoginRequest],
) (*connect.Response[apipb.ConsoleLoginResponse], error) {
	m, err := h.member()
	if err != nil && !errors.Is(err, handler.ErrUnjoined) {
		return nil, err
	}
	if h.server.Opt.Console.Off() {
		return nil, rpcerr.Refused(catalog.ConsoleOff.Err(h.server.Opt.Name))
	}
	_, port, err := net.SplitHostPort(h.server.Opt.Console.Listen)
	if err != nil {
		return nil, err
	}
	hosts, err := h.consoleHosts(m)
	if err != nil {
		return nil, err
	}
	res := &apipb.ConsoleLoginResponse{Claim: m == nil}
	if len(hosts) == 0 {
		return nil, connect.NewError(connect.CodeUnavailable, catalog.OwnAddressUnknown.Err())
	}
	for _, host := range hosts {
		res.Nodes = append(res.Nodes, "https://"+net.JoinHostPort(host, port)+"/")
	}
	res.Url, res.Nodes = res.Nodes[0], res.Nodes[1:]
	if h.server.Opt.Console.Certificate == "" {
		if res.Fingerprint, err = h.Console.Fingerprint(hosts[0]); err != nil {
			return nil, err
		}
	}
	var until time.Time
	if m != nil {
		res.Code, until = h.Console.Issue(access.CallerOf(ctx), h.server.Opt.Name)
	} else if res.Code, until, err = h.enrolment.NewClaimCode(); err != nil { // only root can call a server that is in no cluster
		return nil, err
	}
	res.UntilMs = until.UnixMilli()
	return connect.NewResponse(res), nil
}

// consoleHosts returns the addresses of the console, the best first. m is nil on a server that is in no cluster.
func (h *Handlers) consoleHosts(m *member.Member) (hosts []string, err error) {
	if m == nil {
		addresses, err := h.server.Addresses()
		return peer.HostsOf(addresses), err
	}
	m.DB.View(func(s *pb.State) {
		hosts = append(hosts, s.Cluster.Address, clientHost(s, s.Nodes[m.ID.NodeID]))
		for _, n := range cluster.SortedNodes(s) {
			if n.Id != m.ID.NodeID {
				hosts = append(hosts, clientHost(s, n))
			}
		}
	})
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" }), nil
}

// RedeemClaimCode uses up the code that ConsoleLogin has given to root on a server that is in no cluster.
func (h *Handlers) RedeemClaimCode(code string) bool { return h.enrolment.RedeemClaimCode(code) }

// clientHost returns the address at which users reach a node, preferably on a client network.
func clientHost(s *pb.State, n *pb.Node) string {
	all := cluster.Addresses(s, n)
	if len(all) == 0 {
		return ""
	}
	for _, a := range all {
		if s.Networks[a.Network].GetRole() == pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT {
			return a.Host
		}
	}
	return all[0].Host
}

// ConsoleRedeem implements the service.
func (h *Handlers) ConsoleRedeem(
	_ context.Context, r *connect.Request[apipb.ConsoleRedeemRequest],
) (*connect.Response[apipb.ConsoleRedeemResponse], error) {
	user, certificate, err := h.Console.Redeem(r.Msg.Code)
	if err != nil {
		return nil, connect.NewError(connect.CodeNotFound, err)
	}
	return connect.NewResponse(&apipb.ConsoleRedeemResponse{User: user, Certificate: certificate}), nil
}

// ConsoleSignOut implements the service.
func (h *Handlers) ConsoleSignOut(
	_ context.Context, r *connect.Request[apipb.ConsoleSignOutRequest],
) (*connect.Response[apipb.ConsoleSignOutResponse], error) {
	h.Console.End(r.Msg.Session, time.UnixMilli(r.Msg.UntilMs))
	return connect.NewResponse(&apipb.ConsoleSignOutResponse{}), nil
}

// RedeemElsewhere asks all other nodes concurrently to redeem a code that was entered on this node.
func (h *Handlers) RedeemElsewhere(ctx context.Context, code string) (user string, certificate []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan *apipb.ConsoleRedeemResponse)
	go func() {
		defer close(answers)
		h.member.ForOtherNodes(func(c apipbconnect.ClusterServiceClient) {
			if res, err := c.ConsoleRedeem(ctx, connect.NewRequest(&apipb.ConsoleRedeemRequest{Code: code})); err == nil {
				answers <- res.Msg
			}
		})
	}()
	for a := range answers {
		user, certificate = a.User, a.Certificate
		cancel() // the other nodes cannot have the code
	}
	if user == "" {
		return "", nil, catalog.CodeNotIssued.Err()
	}
	return user, certificate, nil
}

const (
	// signOutTime is the timeout for notifying another node of a sign-out.
	signOutTime = 10 * time.Second
	// signOutPause is the delay before an unresponsive node is notified again.
	signOutPause = 2 * time.Second
)

// EndElsewhere notifies the other nodes in the background that a session has ended. A node that is down is
// notified when it returns.
func (h *Handlers) EndElsewhere(session string, until time.Time) {
	m := h.member.Current()
	if m == nil {
		return
	}
	ctx, cancel := context.WithDeadline(m.Ctx, until)
	var ids []uint64
	m.DB.View(func(s *pb.State) { ids = slices.Collect(maps.Keys(s.Nodes)) })
	told := func(id uint64) bool {
		c, done, err := m.ClusterOf(id)
		if err != nil {
			return false
		}
		defer done()
		ctx, cancel := context.WithTimeout(ctx, signOutTime)
		defer cancel()
		_, err = c.ConsoleSignOut(ctx, connect.NewRequest(&apipb.ConsoleSignOutRequest{Session: session, UntilMs: until.UnixMilli()}))
		return err == nil
	}
	go func() {
		defer cancel()
		var all sync.WaitGroup
		for _, id := range ids {
			all.Go(func() {
				for id != m.ID.NodeID && ctx.Err() == nil && !told(id) {
					select {
					case <-ctx.Done():
					case <-time.After(signOutPause):
					}
				}
			})
		}
		all.Wait()
	}()
}

// ConsoleSecret returns a secret that only the nodes of the cluster share, or nil outside a cluster.
func (h *Handlers) ConsoleSecret() []byte {
	if m := h.member.Current(); m != nil {
		return m.ID.Gossip()
	}
	return nil
}

// UserAuthorities returns the CAs that sign user certificates, or nil outside a cluster.
func (h *Handlers) UserAuthorities() *x509.CertPool {
	m := h.member.Current()
	if m == nil {
		return nil
	}
	var authorities []*x509.Certificate
	for _, der := range m.ID.Authorities() {
		if cert, err := x509.ParseCertificate(der); err == nil { // package trust has validated the certificate
			authorities = append(authorities, cert)
		}
	}
	return chain.Pool(authorities...)
}

// SessionCaller returns the current rights of a user who signed in to the console. credential is the SHA-256 of the user's
// certificate, or the stamp of the user's account. A user without either is root on a node.
func (h *Handlers) SessionCaller(user string, credential []byte) (caller access.Caller, err error) {
	m, err := h.member()
	if err != nil {
		return caller, err
	}
	m.DB.View(func(s *pb.State) { caller, err = userOrRoot(s, user, credential) })
	return caller, err
}

// userOrRoot is like callerFor, and also knows root on a node, who has no credential.
func userOrRoot(s *pb.State, user string, credential []byte) (access.Caller, error) {
	switch node, isRoot := strings.CutPrefix(user, "root@"); {
	case !isRoot || len(credential) > 0:
		return callerFor(s, user, credential)
	case slices.ContainsFunc(cluster.SortedNodes(s), func(n *pb.Node) bool { return n.Name == node }):
		return access.Caller{Role: access.Administrator, User: user}, nil
	default:
		return access.Caller{}, catalog.NodeLeftCluster.Err(node)
	}
}
