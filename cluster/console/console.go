// Package console serves the web console of a node: pages on which people see and manage the cluster.
//
// A person signs in with a code that `clusterctl console login` prints. Everything is read and changed by
// the API, as that user, so that the same rules and the same audit hold as for clusterctl.
//
// Traps: a session is valid on every node, and no node keeps it. It ends when its time is over, when the
// user is revoked, or when the key of gossip changes, because a node has left. Nodes keep those that people ended.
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
	"quorate/cluster/api/apipb/apipbconnect"
)

// Cluster is what the console needs of the clusterd to which it belongs.
type Cluster interface {
	// Services is the API of this node, without the check of who calls it.
	Services() http.Handler
	// Certified identifies the sender of a request by the certificate that it has shown.
	Certified(*http.Request) (access.Caller, error)
	// RoleOf returns what a user may do now who has signed in by a certificate, given by its SHA-256. It is an
	// error if that was revoked. Without a certificate, the user is root on a node.
	RoleOf(user string, certificate []byte) (access.Role, error)
	// ConsoleSecret is shared by all nodes of the cluster, and by nobody else. nil: the node is in no cluster.
	ConsoleSecret() []byte
	// UserAuthorities are those who sign the certificates of users. nil: the node is in no cluster.
	UserAuthorities() *x509.CertPool
	// RedeemElsewhere asks the other nodes whose code it is.
	RedeemElsewhere(ctx context.Context, code string) (user string, certificate []byte, err error)
	// EndElsewhere has the other nodes refuse a session, and does not wait for them.
	EndElsewhere(session string, until time.Time)
}

// Config is what a console is made of.
type Config struct {
	Cluster Cluster
	Node    string // its name
	Dir     string // where it keeps which sessions were ended; empty: in memory only
	Log     *zap.Logger
}

// Console is the console of one node.
type Console struct {
	Config
	contents contents
	codes    codes
	ended    ended
	jobs     jobs
	records  records
	rates    rates
	speeds   speeds
	pressed  singleflight.Group // buttons whose answer is waited for
	live     chan struct{}      // has room for as many pages as are updated at once
	screens  chan struct{}      // has room for as many screens and serial consoles as are open at once
	pages    *template.Template
	// alone stands for the secret of a cluster while there is none.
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
	console := &Console{Config: c, live: make(chan struct{}, maxLive), pages: pages, alone: []byte(rand.Text()), screens: make(chan struct{}, maxScreens)}
	if c.Dir != "" {
		if err := console.ended.load(filepath.Join(c.Dir, endedFile)); err != nil { // which must not hold up the node
			c.Log.Error("sessions that were ended count again on this node", zap.Error(err))
		}
	}
	return console, err
}

// Handler answers browsers.
func (c *Console) Handler() http.Handler {
	static, err := fs.Sub(files, "static")
	if err != nil {
		panic(err) // the folder is a part of this program
	}
	m := http.NewServeMux()
	m.Handle("GET /static/", http.StripPrefix("/static/", http.FileServerFS(static)))
	m.HandleFunc("GET /signin", c.signinPage)
	m.HandleFunc("POST /signin", c.signin)
	m.HandleFunc("/create", c.createPage)
	m.HandleFunc("POST /signout", c.signout)
	m.HandleFunc("POST /sessions", c.signedIn(c.endSessions))
	m.HandleFunc("POST /language", chooseLanguage)
	m.HandleFunc("GET /live", c.signedIn(c.updates))
	m.HandleFunc("POST /do", c.signedIn(c.do))
	m.HandleFunc("/wizard", c.signedIn(c.wizardPage))
	for path, to := range remotes {
		m.HandleFunc("GET "+path+"/data", c.join(to))
	}
	for path := range views {
		m.HandleFunc("GET "+path, c.signedIn(c.page))
	}
	// Requests that another site has a browser send are refused (Fetch Metadata, RFC 6454).
	return guarded(http.NewCrossOriginProtection().Handler(http.MaxBytesHandler(m, maxForm)))
}

// maxForm limits what a browser sends, in bytes.
const maxForm = 64 << 10

// guarded adds the headers by which browsers load and run nothing but what this server sends, and show it in
// no frame of another site.
func guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policyOf(r.URL.Path))
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// errNoCluster means that there is nothing to see here yet.
var errNoCluster = fault("this server is in no cluster")

// user is who is signed in.
type user struct {
	name      string
	role      access.Role
	certified bool      // by the certificate of the browser, and not by a session that can be ended
	ends      time.Time // of the session
}

// client calls the API of this node as a user.
func (c *Console) client(u user) apipbconnect.ClusterServiceClient {
	who := func(*http.Request) (access.Caller, error) { return access.Caller{Role: u.role, User: u.name}, nil }
	return apipbconnect.NewClusterServiceClient(&http.Client{Transport: local{access.Guard(c.Cluster.Services(), who)}}, "http://clusterd")
}
