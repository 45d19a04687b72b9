// Package console serves a node's web console, in which users view and manage the cluster.
//
// A user signs in with a password, through a directory, or with a code that `clusterctl console login` prints.
// All reads and changes go through the API as that user,
// so the same authorization and auditing apply as for clusterctl.
//
// Caveats: a session is a signed cookie, which is valid on every node, also without quorum. It ends when it expires
// or is idle, when the user is revoked, or when the gossip key changes because a node has left. Package signin
// records sessions in the database, and each node also stores those that users ended early.
package console

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"embed"
	"html/template"
	"io/fs"
	"net/http"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/signin"
)

// Cluster is the console's interface to its clusterd.
type Cluster interface {
	// Services returns this node's API handler, without authentication.
	Services() http.Handler
	// Certified identifies the sender of a request by the certificate that it has shown.
	Certified(*http.Request) (access.Caller, error)
	// RoleOf returns the current role of a user who signed in with the certificate that has the given
	// SHA-256. It returns an error if the certificate was revoked. Without a certificate, the user is root on
	// a node.
	RoleOf(user string, certificate []byte) (access.Role, error)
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
}

// Console is the console of one node.
type Console struct {
	Config
	contents contents
	backups  backups
	codes    codes
	ended    ended
	sessions signin.Sessions // nil without Config.SignIn
	jobs     jobs
	tasks    slow[openTasks]
	luns     slow[*apipb.SanListResponse]
	records  records
	rates    rates
	speeds   speeds
	vms      vmCache
	pressed  singleflight.Group // button actions in progress
	live     chan struct{}      // semaphore for live-updated pages
	screens  chan struct{}      // semaphore for open screens and serial consoles
	pages    *template.Template
	// alone replaces the cluster's secret while the node is in no cluster.
	alone []byte
}

// maxLive is how many open pages a node keeps up to date at once.
const maxLive = 200

//go:embed templates/*.html static/*
var files embed.FS

// New makes the console of a node.
func New(c Config) (*Console, error) {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	pages, err := template.New("").Funcs(functions).ParseFS(files, "templates/*.html")
	console := &Console{
		Config: c, live: make(chan struct{}, maxLive), pages: pages, alone: []byte(rand.Text()), screens: make(chan struct{}, maxScreens),
	}
	console.vms.chunks = make(chan struct{}, maxUploadChunks)
	if c.Dir != "" {
		if err := console.ended.load(filepath.Join(c.Dir, endedFile)); err != nil { // this error must not prevent the node from starting
			c.Log.Error("cannot load the ended sessions; they are valid again on this node", zap.Error(err))
		}
	}
	if sessions, is := c.SignIn.(signin.Sessions); is {
		console.sessions = sessions
		sessions.WatchSignOuts(func(s *pb.Session) bool {
			return console.ended.has(s.Id, session{User: s.User, Ends: time.UnixMilli(s.UntilMs).Unix()})
		})
	}
	return console, err
}

// Handler returns the HTTP handler of the console.
func (c *Console) Handler() http.Handler {
	static, err := fs.Sub(files, "static")
	if err != nil {
		panic(err) // the directory is embedded in the binary
	}
	m := http.NewServeMux()
	m.Handle("GET /static/", http.StripPrefix("/static/", http.FileServerFS(static)))
	c.accountRoutes(m)
	c.vmRoutes(m)
	m.HandleFunc("/create", c.createPage)
	m.HandleFunc("POST /language", chooseLanguage)
	m.HandleFunc("GET /live", c.signedIn(c.updates))
	m.HandleFunc("POST /do", c.signedIn(c.do))
	m.HandleFunc("/wizard", c.signedIn(c.wizardPage))
	for path := range views {
		m.HandleFunc("GET "+path, c.signedIn(c.page))
	}
	// Reject cross-site requests (Fetch Metadata, RFC 6454).
	return withSecurityHeaders(http.NewCrossOriginProtection().Handler(limitBodies(m)))
}

// maxForm limits the size of a request body, in bytes.
const maxForm = 64 << 10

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
var errNoCluster = fault("this server is in no cluster")

// user is a signed-in user.
type user struct {
	name      string
	role      access.Role // for the whole cluster
	grants    *access.Grants
	certified bool      // signed in by a client certificate, not by a session that can be ended
	ends      time.Time // end of the session
	session   string    // its ID
	display   bool      // the session is that of a wall display
}

func (u user) caller() access.Caller {
	return access.Caller{Role: u.role, User: u.name, Grants: u.grants}
}

// client calls the API of this node as a user.
func (c *Console) client(u user) apipbconnect.ClusterServiceClient {
	return apipbconnect.NewClusterServiceClient(c.transportOf(u), "http://clusterd")
}

// transportOf returns an HTTP client that calls the API of this node as a user.
func (c *Console) transportOf(u user) *http.Client {
	who := func(*http.Request) (access.Caller, error) { return u.caller(), nil }
	return &http.Client{Transport: local{access.Guard(c.Cluster.Services(), who)}}
}
