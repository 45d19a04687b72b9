// Package peer connects to the other nodes of this cluster; peer clusters at other sites are in packages
// node/sites and node/link/sitelink. It resolves server names, provides RPC clients, and implements both
// sides of the enrolment of an unjoined server.
//
// It is used by node/servers, node/member and node/clusterd.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/trust"
)

// DialTimeout bounds how long it may take to connect to another server.
const DialTimeout = 3 * time.Second

// Node is an RPC client for a node, which may be this node.
type Node struct {
	apipbconnect.NodeServiceClient
	Name string
	Addr string
	// Server and Networks are set by Open and Introduce.
	Server   apipbconnect.ServerServiceClient
	Networks apipbconnect.NetworkPlanServiceClient
}

// explainDialError adds a remedy to the error of a failed connection attempt.
func explainDialError(err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("%w: use the address of the server, or add its name to DNS or /etc/hosts", err)
	}
	return fmt.Errorf("%w: is clusterd running there?", err)
}

// Open opens the enrolment of a node. The node proves that it knows the secret, and then the caller does.
func Open(ctx context.Context, line trust.Line) (*Node, error) {
	node, _, err := openWith(ctx, line, func(string) ([]byte, error) { return line.Secret, nil })
	return node, err
}

var errUnknownSecret = errors.New("the server does not know the secret of the line, or the shared enrolment key: get a new line with " +
	"`clusterctl node enroll` there, or copy the same key to both servers. The key is not accepted by a server that was in a cluster before")

// openWith takes the secret from a function of the node's fingerprint. It also returns the line with what the node has sent of it.
func openWith(ctx context.Context, line trust.Line, secretOf func(fingerprint string) ([]byte, error)) (*Node, trust.Line, error) {
	var seen string // the fingerprint that the node presented
	conf := trust.PinnedTLS(line.Fingerprint, ALPNEnroll)
	check := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := check(cs); err != nil {
			return err
		}
		got := trust.Fingerprint(cs.PeerCertificates[0].Raw)
		if seen != "" && seen != got {
			return errors.New("the node has a different certificate than before")
		}
		seen = got
		return nil
	}
	hc := &http.Client{Transport: &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, DialTimeout)
			defer cancel()
			raw, err := (&net.Dialer{}).DialContext(ctx, "tcp", line.Address)
			if err != nil {
				return nil, explainDialError(err)
			}
			c := tls.Client(raw, conf)
			if err := c.HandshakeContext(ctx); err != nil {
				raw.Close()
				return nil, err
			}
			return c, nil
		}, MaxIdleConnsPerHost: 2, IdleConnTimeout: time.Minute,
	}}
	url := "https://" + line.Address
	e := apipbconnect.NewEnrolmentServiceClient(hc, url)
	nonce, err := trust.NewSecret()
	if err != nil {
		return nil, line, err
	}
	ch, err := e.Challenge(ctx, connect.NewRequest(&apipb.ChallengeRequest{CreatorNonce: nonce}))
	if err != nil {
		return nil, line, err
	}
	secret, err := secretOf(seen)
	if err != nil {
		return nil, line, err
	}
	want := trust.Proof(secret, trust.NewNode, seen, nonce, ch.Msg.NodeNonce)
	proofs := [][]byte{ch.Msg.SecretProof, ch.Msg.KeyProof, ch.Msg.CodeProof}
	if !slices.ContainsFunc(proofs, func(proof []byte) bool { return trust.ProofValid(proof, want) }) {
		return nil, line, errUnknownSecret
	}
	op, err := e.Open(ctx, connect.NewRequest(&apipb.OpenRequest{
		NodeNonce: ch.Msg.NodeNonce, CreatorNonce: nonce, Proof: trust.Proof(secret, trust.Creator, seen, nonce, ch.Msg.NodeNonce),
	}))
	if err != nil {
		return nil, line, err
	}
	authorised := connect.WithInterceptors(bearer(op.Msg.Token))
	return &Node{
		Name: line.Name, Addr: line.Address,
		NodeServiceClient: apipbconnect.NewNodeServiceClient(hc, url, authorised),
		Server:            apipbconnect.NewServerServiceClient(hc, url, authorised),
		Networks:          apipbconnect.NewNetworkPlanServiceClient(hc, url, authorised),
	}, trust.Line{Address: line.Address, Fingerprint: seen, Secret: op.Msg.Secret}, nil
}

// bearer adds a token to each request (RFC 6750).
func bearer(token string) connect.Interceptor {
	return connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			if r.Spec().IsClient {
				r.Header().Set("Authorization", "Bearer "+token)
			}
			return next(ctx, r)
		}
	})
}

func tokenOf(h http.Header) string { return strings.TrimPrefix(h.Get("Authorization"), "Bearer ") }
