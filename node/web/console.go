// Package web serves a node's web console, in which users view and manage the cluster.
//
// A user signs in with a password, through a directory, or with a code that `clusterctl console login` prints.
// All reads and changes go through the API as that user,
// so the same authorization and auditing apply as for clusterctl.
//
// Caveats: a session is a signed cookie, which is valid on every node, also without quorum. It ends when it expires
// or is idle, when the user is revoked, or when the gossip key changes because a node has left. Package signin
// records sessions in the database, and each node also stores those that users ended early.
package web

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"embed"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/options"
	"quorate/node/users/signin"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// Cluster is the console's interface to its clusterd.
type Cluster interface {
	// Services returns this node's API handler, without authentication.
	Services() http.Handler
	// Certified identifies the sender of a request by the certificate that it has shown.
	Certified(*http.Request) (access.Caller, error)
	// SessionCaller returns the current rights of a signed-in user. credential is the SHA-256 of the user's certificate, or the stamp
	// of the account; the error says if it was revoked. Without one, the user is root on a node.
	SessionCaller(user string, credential []byte) (access.Caller, error)
	// RedeemClaimCode reports whether a code is the one with which root lets a browser claim this server.
	RedeemClaimCode(code string) bool
	// ConsoleSecret returns the secret that only the nodes of the cluster share, or nil if the node is in no
	// cluster.
	ConsoleSecret() []byte
	// UserAuthorities returns the CAs that sign user certificates, or nil if the node is in no cluster.
	UserAuthorities() *x509.CertPool
	// RedeemElsewhere redeems a code that another node issued.
	RedeemElsewhere(ctx context.Context, code string) (user string, certificate []byte, err error)
	// EndElsewhere revokes a session on the other nodes, without waiting for them.
	EndElsewhere(session string, until time.Time)
}

// Config configures a Console.
type Config struct {
	Cluster Cluster
	Node    string // name of this node
	Dir     string // directory that stores ended sessions; if empty, they are kept in memory only
	Log     *zap.Logger
	// SignIn authenticates users by password and through directories. Without it, only codes and certificates work.
	SignIn signin.Authenticator
	// Record gets the sign-ins by code, and the sign-outs. It is optional.
	Record interface{ Add(*apipb.RecordEntry) }
	// Submissions keeps several nodes from executing the same form. It is optional.
	Submissions kit.SubmissionBook
	// Scripts has the routes for scripts. It may be nil.
	Scripts *http.ServeMux
}

// Console is the console of one node.
type Console struct {
	Config
	server *kit.Server
	codes  codes
	ended  ended
	// alone replaces the cluster's secret while the node is in no cluster.
	alone      []byte
	installed  atomic.Pointer[installedCertificate]
	setup      setup
	configured atomic.Pointer[options.Console] // set by Serve
}

//go:embed *.html static/*
var files embed.FS

// New makes the console of a node.
func New(c Config) (*Console, error) {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	console := &Console{Config: c, alone: []byte(rand.Text())}
	var err error
	console.server, err = kit.NewServer(kit.Host{
		Node: c.Node, Log: c.Log, Files: files, Services: sync.OnceValue(func() http.Handler { return c.Cluster.Services() }),
		Authenticate: console.authenticate, NoteActivity: console.noteActivity, Submissions: c.Submissions,
	}, console.sections()...)
	if c.Dir != "" {
		if err := console.setup.load(filepath.Join(c.Dir, setupFile)); err != nil {
			c.Log.Error("cannot load the setup that was begun; it begins again", zap.Error(err))
		}
		if err := console.ended.load(filepath.Join(c.Dir, endedFile)); err != nil { // this error must not prevent the node from starting
			c.Log.Error("cannot load the ended sessions; they are valid again on this node", zap.Error(err))
		}
	}
	if c.SignIn != nil {
		c.SignIn.WatchSignOuts(func(s *pb.Session) bool {
			return console.ended.has(s.Id, session{User: s.User, Ends: time.UnixMilli(s.UntilMs).Unix()})
		})
	}
	return console, err
}

// Handler returns the HTTP handler of the console.
func (c *Console) Handler() http.Handler {
	// Reject cross-site requests (Fetch Metadata, RFC 6454).
	pages := c.server.Handler()
	return withSecurityHeaders(http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/certificate.pem":
			c.serveCertificate(w, r)
		case c.isForScripts(r):
			c.Scripts.ServeHTTP(w, r)
		default:
			pages.ServeHTTP(w, r)
		}
	})))
}

func (c *Console) isForScripts(r *http.Request) bool {
	if c.Scripts == nil {
		return false
	}
	_, pattern := c.Scripts.Handler(r)
	return pattern != ""
}

// withSecurityHeaders adds the headers that restrict browsers to this server's content and forbid framing by
// other sites.
func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policyOf(r.URL.Path))
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// errNoCluster means that the server does not belong to a cluster yet.
var errNoCluster = i18n.Fault("this server is in no cluster")

// policyOf returns the Content-Security-Policy of a page, which allows only content from this server.
func policyOf(path string) string {
	policy := "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'; object-src 'none'"
	switch path {
	case "/screen":
		// noVNC uses data: URLs for the guest's pointer and for screen images.
		policy += "; img-src 'self' data:"
	case "/serial":
		// xterm.js writes its colours and sizes into <style> elements and style attributes, and has no way to
		// give them a nonce.
		policy += "; style-src 'self' 'unsafe-inline'"
	}
	return policy
}
