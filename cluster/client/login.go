package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/trust/chain"
	"quorate/host/files/durable"
	"quorate/internal/bounded"
	"quorate/resources"
)

// loginProtocol is the ALPN name of LoginService.
const loginProtocol = "quorate-login"

// ErrNeedsCode means that the password is right, and that the login must be repeated with a one-time code.
var ErrNeedsCode = errors.New("the user has a second factor")

// EnrolmentError means that the password is right, and that the user has to set up a second factor with LoginServer.Enrol.
type EnrolmentError struct {
	Key string // for the authenticator app
}

func (*EnrolmentError) Error() string {
	return "your role needs a second factor, which you have not set up yet"
}

// LoginServer is a node that exchanges a password for an access file. It is not authenticated until the caller
// has compared its Fingerprint.
type LoginServer struct {
	address string // as given
	reached string // the IP address and port to which that led
	ca      *x509.Certificate
}

// FindLoginServer connects to the node at address (host:port), and reads the certificate of its CA.
func FindLoginServer(ctx context.Context, address string) (*LoginServer, error) {
	s := &LoginServer{address: address}
	conn, err := s.dial(ctx, func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) != 2 || cs.NegotiatedProtocol != loginProtocol {
			return errors.New("it does not offer logins")
		}
		s.ca = cs.PeerCertificates[1]
		return s.verify(cs)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot log in at %s: %w; give the address of an upgraded node of a cluster, with the port of "+
			"clusterd and not that of the console", address, err)
	}
	s.reached = conn.RemoteAddr().String()
	_ = conn.Close() // nothing was sent
	return s, nil
}

func (s *LoginServer) dial(ctx context.Context, verify func(tls.ConnectionState) error) (net.Conn, error) {
	// As in Remote, nodes are verified against the CA and not by a host name.
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{loginProtocol}, InsecureSkipVerify: true, VerifyConnection: verify,
	}
	return (&tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: config}).DialContext(ctx, "tcp", s.address)
}

func (s *LoginServer) verify(cs tls.ConnectionState) error {
	return verifyNode(cs, chain.Pool(s.ca))
}

// Fingerprint returns the SHA-256 of the CA's certificate, as `clusterctl trust show` prints it.
func (s *LoginServer) Fingerprint() string {
	sum := sha256.Sum256(s.ca.Raw)
	return hex.EncodeToString(sum[:])
}

// KnownIn reports whether an access file in dir trusts the server's CA for this address.
func (s *LoginServer) KnownIn(dir string) bool {
	return slices.ContainsFunc(configFiles(dir), func(path string) bool {
		c, err := readConfig(path)
		return err == nil && s.isTrustedBy(c) && (c.has(s.address) || c.has(s.reached))
	})
}

func (c Config) has(address string) bool {
	return c.Address == address || slices.Contains(c.Nodes, address)
}

func (s *LoginServer) isTrustedBy(c Config) bool {
	for block, rest := pem.Decode([]byte(c.CA)); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, s.ca.Raw) {
			return true
		}
	}
	return false
}

// Login returns the user's name in the cluster, and an access file whose key has not left this computer.
func (s *LoginServer) Login(ctx context.Context, user, password, code string) (name string, c Config, err error) {
	res, c, err := s.login(ctx, &apipb.LoginRequest{User: user, Password: password, Code: code, CanEnrol: true})
	return res.GetUser(), c, err
}

// Enrol is like Login, and also sets up the key of an EnrolmentError as the second factor. code is the current one of that key.
func (s *LoginServer) Enrol(ctx context.Context, user, password, key, code string) (name string, c Config, recovery []string, err error) {
	res, c, err := s.login(ctx, &apipb.LoginRequest{User: user, Password: password, Code: code, NewKey: key})
	return res.GetUser(), c, res.GetRecoveryCodes(), err
}

func (s *LoginServer) login(ctx context.Context, request *apipb.LoginRequest) (_ *apipb.LoginResponse, c Config, err error) {
	csr, key, err := newRequest()
	if err != nil {
		return nil, c, err
	}
	request.SigningRequest = csr
	transport := &http.Transport{
		DisableKeepAlives: true, DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, s.verify) },
	}
	service := apipbconnect.NewLoginServiceClient(&http.Client{Transport: transport}, "https://clusterd",
		connect.WithReadMaxBytes(bounded.Settings))
	res, err := service.Login(ctx, connect.NewRequest(request))
	switch {
	case err != nil:
		return nil, c, err
	case res.Msg.NeedsCode:
		return nil, c, ErrNeedsCode
	case res.Msg.NewKey != "":
		return nil, c, &EnrolmentError{Key: res.Msg.NewKey}
	}
	a := res.Msg.Access
	c = Config{
		Cluster: a.GetCluster(), Address: a.GetAddress(), Nodes: a.GetNodes(), CA: string(a.GetCa()), Certificate: string(a.GetCertificate()),
		Key: string(key),
	}
	if !slices.Contains(c.Nodes, s.reached) { // the cluster's own address, perhaps by name, or a forwarded port
		c.Address = s.address
	}
	if _, _, err := c.keys(); err != nil {
		return nil, Config{}, fmt.Errorf("the access file from %s is damaged: %w", s.address, err)
	}
	return res.Msg, c, nil
}

// Store writes an access file into dir, where FindConfig finds it by the cluster's name. If it replaces the file of
// another user or another cluster, it keeps a copy of that at the path previous.
func (c Config) Store(dir string) (path, previous string, err error) {
	path = filepath.Join(dir, c.Cluster+".yaml")
	if resources.CheckLabel(c.Cluster) != nil || !filepath.IsLocal(c.Cluster) {
		return "", "", fmt.Errorf("the name of the cluster, %q, cannot be the name of a file: choose a file with --out", c.Cluster)
	}
	old, err := FindConfig(dir, c.Cluster)
	if err == nil && old.Cluster == c.Cluster {
		path = old.path
	}
	text, err := c.Encode()
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return "", "", err
	}
	if oldText, err := bounded.ReadFile(path, bounded.Settings); err == nil && (old.path != path || old.holder() != c.holder()) {
		sum := sha256.Sum256(oldText)
		previous = fmt.Sprintf("%s.%x.old", path, sum[:4])
		if err := durable.Write(previous, oldText, 0o600); err != nil {
			return "", "", err
		}
	}
	return path, previous, durable.Write(path, text, 0o600)
}

// holder identifies the cluster and the user of the certificate.
func (c Config) holder() string {
	var names []string
	if cert := c.leaf(); cert != nil {
		for _, uri := range cert.URIs {
			names = append(names, uri.String())
		}
	}
	return strings.Join(names, " ")
}
