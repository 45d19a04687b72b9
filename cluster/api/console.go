package api

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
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
)

// Console is the web console of this node.
type Console interface {
	// Issue returns a code with which a caller can sign in, and until when.
	Issue(by access.Caller, node string) (code string, until time.Time)
	// Redeem returns whose code it is, if this node has made it. It can be used once.
	Redeem(code string) (user string, certificate []byte, err error)
	// End has a session refused that would have lasted until then.
	End(session string, until time.Time)
	// Fingerprint is the SHA-256 of the certificate that browsers see at a host; empty: the company's own.
	Fingerprint(host string) (string, error)
}

// ConsoleLogin implements the service.
func (h *API) ConsoleLogin(ctx context.Context, _ *connect.Request[apipb.ConsoleLoginRequest]) (*connect.Response[apipb.ConsoleLoginResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if h.Opt.Console.Off() {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("the web console of %s is off: set `listen` under `console` in its clusterd.yaml, or ask another node", h.Opt.Name))
	}
	_, port, err := net.SplitHostPort(h.Opt.Console.Listen)
	if err != nil {
		return nil, err
	}
	res := &apipb.ConsoleLoginResponse{}
	var hosts []string
	m.DB.View(func(s *pb.State) {
		hosts = append(hosts, s.Cluster.Address, clientHost(s, s.Nodes[m.ID.NodeID]))
		for _, n := range cluster.SortedNodes(s) {
			if n.Id != m.ID.NodeID {
				hosts = append(hosts, clientHost(s, n))
			}
		}
	})
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
	if len(hosts) == 0 {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this node does not know its address yet: try again"))
	}
	for _, host := range hosts {
		res.Nodes = append(res.Nodes, "https://"+net.JoinHostPort(host, port)+"/")
	}
	res.Url, res.Nodes = res.Nodes[0], res.Nodes[1:]
	if h.Opt.Console.Certificate == "" {
		if res.Fingerprint, err = h.Console.Fingerprint(hosts[0]); err != nil {
			return nil, err
		}
	}
	code, until := h.Console.Issue(access.CallerOf(ctx), h.Opt.Name)
	res.Code, res.UntilMs = code, until.UnixMilli()
	return connect.NewResponse(res), nil
}

// clientHost is where people reach a node: on a network for clients, if it has an address there.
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
func (h *API) ConsoleRedeem(_ context.Context, r *connect.Request[apipb.ConsoleRedeemRequest]) (*connect.Response[apipb.ConsoleRedeemResponse], error) {
	user, certificate, err := h.Console.Redeem(r.Msg.Code)
	if err != nil {
		return nil, connect.NewError(connect.CodeNotFound, err)
	}
	return connect.NewResponse(&apipb.ConsoleRedeemResponse{User: user, Certificate: certificate}), nil
}

// ConsoleSignOut implements the service.
func (h *API) ConsoleSignOut(_ context.Context, r *connect.Request[apipb.ConsoleSignOutRequest]) (*connect.Response[apipb.ConsoleSignOutResponse], error) {
	h.Console.End(r.Msg.Session, time.UnixMilli(r.Msg.UntilMs))
	return connect.NewResponse(&apipb.ConsoleSignOutResponse{}), nil
}

// RedeemElsewhere asks the other nodes, all at once, whose code it is that somebody enters here.
func (h *API) RedeemElsewhere(ctx context.Context, code string) (user string, certificate []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan *apipb.ConsoleRedeemResponse)
	go func() {
		defer close(answers)
		h.others(func(c apipbconnect.ClusterServiceClient) {
			if res, err := c.ConsoleRedeem(ctx, connect.NewRequest(&apipb.ConsoleRedeemRequest{Code: code})); err == nil {
				answers <- res.Msg
			}
		})
	}()
	for a := range answers {
		user, certificate = a.User, a.Certificate
		cancel() // the other nodes have nothing to say
	}
	if user == "" {
		return "", nil, errors.New("no node has made this code")
	}
	return user, certificate, nil
}

const (
	// signOutTime limits how long another node is waited for when it is told that a session has ended.
	signOutTime = 10 * time.Second
	// signOutPause is after how long a node that did not answer is told again.
	signOutPause = 2 * time.Second
)

// EndElsewhere tells the other nodes that a session has ended, without waiting for them. A node that is away
// is told when it is back.
func (h *API) EndElsewhere(session string, until time.Time) {
	m := h.current()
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

// others asks every other node, all at once, and returns when all have answered.
func (h *API) others(ask func(apipbconnect.ClusterServiceClient)) {
	m := h.current()
	if m == nil {
		return
	}
	var ids []uint64
	m.DB.View(func(s *pb.State) { ids = slices.Collect(maps.Keys(s.Nodes)) })
	var all sync.WaitGroup
	for _, id := range ids {
		if id == m.ID.NodeID {
			continue
		}
		all.Go(func() {
			c, done, err := m.ClusterOf(id)
			if err == nil {
				defer done()
				ask(c)
			}
		})
	}
	all.Wait()
}

// ConsoleSecret is shared by all nodes of the cluster, and by nobody else. It is nil in no cluster.
func (h *API) ConsoleSecret() []byte {
	if m := h.current(); m != nil {
		return m.ID.Gossip()
	}
	return nil
}

// UserAuthorities are those who sign the certificates of users. It is nil in no cluster.
func (h *API) UserAuthorities() *x509.CertPool {
	m := h.current()
	if m == nil {
		return nil
	}
	pool := x509.NewCertPool()
	for _, der := range m.ID.Authorities() {
		if cert, err := x509.ParseCertificate(der); err == nil { // which trust has checked
			pool.AddCert(cert)
		}
	}
	return pool
}

// RoleOf returns what a user may do now who has signed in to the console by a certificate, given by its
// SHA-256. Without a certificate, the user is root on a node.
func (h *API) RoleOf(user string, certificate []byte) (access.Role, error) {
	m, err := h.member()
	if err != nil {
		return access.Stranger, err
	}
	role := access.Stranger
	m.DB.View(func(s *pb.State) {
		if name, is := strings.CutPrefix(user, "root@"); is && len(certificate) == 0 {
			role = access.Administrator
			if !slices.ContainsFunc(cluster.SortedNodes(s), func(n *pb.Node) bool { return n.Name == name }) {
				role, err = access.Stranger, fmt.Errorf("%s is not in the cluster any more", name)
			}
			return
		}
		var of pb.UserRole
		if of, err = cluster.RoleOfUser(s, user, certificate); err == nil {
			role = callerRoles[of]
		}
	})
	return role, err
}
