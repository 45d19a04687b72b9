package noded

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"golang.org/x/sys/unix"

	"quorate/cluster/trust"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt/tgttest"
)

var background = context.Background()

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// reads fails the test unless a file has this content.
func reads(t *testing.T, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	must(t, err)
	if string(got) != want {
		t.Fatalf("%s reads %q, want %q", path, got, want)
	}
}

// leader grants leases, as clusterd would.
type leader struct {
	mu      sync.Mutex
	silent  map[uint64]bool // nodes that get no response
	refused map[uint64]bool
	asked   map[uint64]int
	lease   atomic.Int64 // milliseconds
	addrs   []string     // addresses that the leader reports as its own
}

func (l *leader) Renew(ctx context.Context, r *connect.Request[keeperpb.RenewRequest]) (*connect.Response[keeperpb.RenewResponse], error) {
	l.mu.Lock()
	silent := l.silent[r.Msg.NodeId]
	refused := l.refused[r.Msg.NodeId]
	addrs := l.addrs
	l.asked[r.Msg.NodeId]++
	l.mu.Unlock()
	if silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if refused {
		return connect.NewResponse(&keeperpb.RenewResponse{Reason: "no quorum"}), nil
	}
	return connect.NewResponse(&keeperpb.RenewResponse{Granted: true, AgeMs: 10, LeaseMs: l.lease.Load(), LeaderAddrs: addrs}), nil
}

func (l *leader) set(m map[uint64]bool, node uint64, on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m[node] = on
}

// Timing of the tests' leases, in milliseconds. leaseMs outlasts every stall of a busy host.
const (
	leaseMs      = 60_000
	shortLeaseMs = 1500
	heartbeatMs  = 50
)

// rig is a cluster of keepers with one LUN.
type rig struct {
	t         *testing.T
	base      string
	auth      *trust.Authority
	lun       *disk.Memory
	leader    *leader
	peer      string // the leader's address
	nodes     map[uint64]*testNode
	url       string            // URL of a real LUN, if any
	urls      map[uint64]string // URL by node, if the nodes reach the LUN differently
	chapUsers map[uint64]string // for urls
	suffix    string            // of initiator names
	// memoryURL is the name of the in-memory LUN, if it matters.
	memoryURL string
	// services are the nodes' services, or nil.
	services services
	adjust   func(*Options) // changes the options of each keeper; may be nil
	// storageLeases gives each node the slot with its own number.
	storageLeases bool
	heartbeatMs   int64 // 0 for the default
}

type testNode struct {
	*Keeper
	id   uint64
	path string
	// nexus is the node's nexus to the in-memory volume.
	nexus string

	polled bool
	api    keeperpbconnect.KeeperServiceClient
	kills  func() // called by Kill
	// isFrozen is true between calls of Freeze and Thaw.
	isFrozen atomic.Bool
	hook     func(disk.Op) error // before and after each operation on the LUN
	mu       sync.Mutex
}

func newRig(t *testing.T) *rig {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount")
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skip("needs /dev/fuse (kernel module fuse)")
	}
	auth, err := trust.NewAuthority("cluster1")
	must(t, err)
	r := &rig{
		t: t, base: t.TempDir(), auth: auth, lun: disk.NewMemory(256<<20, 512), nodes: map[uint64]*testNode{},
		leader: &leader{silent: map[uint64]bool{}, refused: map[uint64]bool{}, asked: map[uint64]int{}},
	}
	r.leader.lease.Store(leaseMs)
	r.peer = r.serveLeases(r.leader, nil)
	return r
}

// serveLeases starts the lease service of a clusterd, and returns its address. observe may be nil.
func (r *rig) serveLeases(service keeperpbconnect.LeaseServiceHandler, observe func(net.Conn, http.ConnState)) string {
	id := r.identity(9)
	mux := http.NewServeMux()
	mux.Handle(keeperpbconnect.NewLeaseServiceHandler(service))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(r.t, err)
	s := &http.Server{Handler: mux, ErrorLog: zap.NewStdLog(zap.NewNop()), ConnState: observe}
	go func() { _ = s.Serve(tls.NewListener(l, id.ServerTLS("http/1.1"))) }()
	r.t.Cleanup(func() { _ = s.Close() })
	return l.Addr().String()
}

// newRigWithShortLease is for tests that wait until a lease has expired.
func newRigWithShortLease(t *testing.T) *rig {
	t.Helper()
	r := newRig(t)
	r.leader.lease.Store(shortLeaseMs)
	return r
}

// identity joins a node.
func (r *rig) identity(node uint64) *trust.Identity {
	r.t.Helper()
	dir := filepath.Join(r.base, fmt.Sprint(node), "state", "identity")
	name := fmt.Sprintf("s%d", node)
	self, err := trust.OpenSelf(dir, name)
	must(r.t, err)
	csr, err := self.Request()
	must(r.t, err)
	cert, err := r.auth.SignNode(csr, "cluster1", name, node)
	must(r.t, err)
	ca, key, err := r.auth.PEM()
	must(r.t, err)
	id, err := self.Join(trust.Bundle{NodeCert: cert, CACert: ca, CAKey: key, GossipKey: make([]byte, 32)})
	must(r.t, err)
	return id
}

// start runs a keeper that has joined, and configures it.
func (r *rig) start(node, epoch uint64) *testNode {
	r.t.Helper()
	n := &testNode{id: node, kills: func() {}, hook: func(disk.Op) error { return nil }}
	r.identity(node)
	dir := filepath.Join(r.base, fmt.Sprint(node))
	o := DefaultOptions(fmt.Sprintf("s%d", node), zaptest.NewLogger(r.t, zaptest.Level(zap.InfoLevel)).Named(fmt.Sprint(node)))
	o.StateDir = filepath.Join(dir, "state")
	o.RunDir = filepath.Join(dir, "run")
	o.StorageDir = filepath.Join(dir, "storage")
	o.Listen = "127.0.0.1:0"
	o.InitiatorName += r.suffix
	if r.url == "" && r.urls == nil {
		r.overMemory(n, &o)
	}
	o.Kill, o.services = func() int { n.kills(); return 0 }, r.services
	o.Freeze, o.Thaw = func() []string { n.isFrozen.Store(true); return []string{"vm"} }, func() { n.isFrozen.Store(false) }
	if r.adjust != nil {
		r.adjust(&o)
	}
	k, err := New(o)
	must(r.t, err)
	n.Keeper = k
	must(r.t, k.Start(background))
	r.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(background, 10*time.Second)
		defer cancel()
		if err := k.Stop(ctx); err != nil {
			r.t.Logf("stop node %d: %v", node, err)
		}
	})
	n.api = keeperpbconnect.NewKeeperServiceClient(keeperpb.SocketClient(filepath.Join(o.RunDir, SocketName)), "http://noded")
	r.nodes[node] = n
	n.configure(r, epoch)
	wait.For(r.t, "active", func() bool { return n.fetchStatus().State == string(active) })
	return n
}

// overMemory gives a node its own nexus to the in-memory LUN.
func (r *rig) overMemory(n *testNode, o *Options) {
	o.OpenLUN = func(_ context.Context, _ *keeperpb.Lun, purpose string) (disk.LUN, error) {
		name := n.nexusOf(purpose)
		if purpose == volumePurpose {
			n.nexus = name
		}
		lun := r.lun.Nexus(name)
		return disk.NewFaulty(lun, func(op disk.Op) error {
			n.mu.Lock()
			hook := n.hook
			n.mu.Unlock()
			return hook(op)
		}), nil
	}
}

// nexusOf returns the name of a node's nexus for a purpose.
func (n *testNode) nexusOf(purpose string) string { return fmt.Sprintf("%d/%s/%p", n.id, purpose, n) }

func (n *testNode) configure(r *rig, epoch uint64) {
	r.t.Helper()
	n.polled, n.path = false, ""
	var slot uint32
	if r.storageLeases {
		slot = uint32(n.id)
	}
	_, err := n.api.Configure(background, connect.NewRequest(&keeperpb.ConfigureRequest{
		ClusterId: "cluster1", NodeId: n.id, NodeName: fmt.Sprintf("s%d", n.id), NodeEpoch: epoch,
		LeasePeers: []string{"127.0.0.1:1", r.peer}, LeaseMs: r.leader.lease.Load(), HeartbeatMs: cmp.Or(r.heartbeatMs, heartbeatMs),
		LeaseSlot: slot, ClusterTag: 7,
	}))
	must(r.t, err)
}

// lapse makes the leader ignore a node, and waits until the node has noticed that its lease is over.
func (r *rig) lapse(n *testNode) {
	r.t.Helper()
	r.leader.set(r.leader.silent, n.id, true)
	wait.For(r.t, "the lapse", func() bool { s := n.fetchStatus(); return s.GroupsStopped && !s.Lapse.GetOver() })
}

// endLapse makes the leader respond again, and waits until the node has its lease.
func (r *rig) endLapse(n *testNode) {
	r.t.Helper()
	r.leader.set(r.leader.silent, n.id, false)
	wait.For(r.t, "the lease", func() bool { s := n.fetchStatus(); return s.Lease.GetValid() && !s.Holding })
}

// expel makes the leader ignore a node, which then learns that it was fenced.
func (r *rig) expel(n *testNode) {
	r.t.Helper()
	r.lapse(n)
	n.loseEpoch(n.ownEpoch(), "the test has fenced it")
}

// resumeGroups does what clusterd does after a lapse.
func (n *testNode) resumeGroups(t *testing.T) {
	t.Helper()
	wait.For(t, "the groups are resumed", func() bool {
		_, err := n.api.ResumeGroups(background, connect.NewRequest(&keeperpb.ResumeGroupsRequest{Lapse: n.fetchStatus().Lapse.GetId()}))
		return err == nil
	})
}

func (n *testNode) fetchStatus() *keeperpb.StatusResponse {
	s, err := n.api.Status(background, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return &keeperpb.StatusResponse{}
	}
	return s.Msg
}

func (n *testNode) addr() string {
	n.Keeper.mu.Lock()
	defer n.Keeper.mu.Unlock()
	return n.tcp.Addr().String()
}

func (n *testNode) onLUN(hook func(disk.Op) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hook = hook
}

// at returns the rig's LUN.
func (r *rig) at() *keeperpb.Lun {
	if r.url != "" {
		return &keeperpb.Lun{Url: r.url}
	}
	return &keeperpb.Lun{Url: cmp.Or(r.memoryURL, "memory:")}
}

// from returns the LUN as a node reaches it.
func (r *rig) from(n *testNode) *keeperpb.Lun {
	if url := r.urls[n.id]; url != "" {
		return &keeperpb.Lun{Url: url, ChapUser: r.chapUsers[n.id], ChapPassword: tgttest.CHAPPassword}
	}
	return r.at()
}

func (r *rig) format(n *testNode) {
	r.t.Helper()
	_, err := n.api.Format(background, connect.NewRequest(&keeperpb.FormatRequest{Lun: r.from(n), Volume: "Volume1", ClusterId: "cluster1"}))
	must(r.t, err)
}

// attach attaches the volume with key and coordinator.
func (r *rig) attach(n *testNode, key uint64, coord *testNode, epoch uint64) string {
	r.t.Helper()
	resp, err := n.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: r.from(n), Key: key, Epoch: epoch,
		Coordinator: &keeperpb.Coordinator{NodeId: coord.id, Addrs: []string{coord.addr()}},
	}))
	must(r.t, err)
	n.path = resp.Msg.Path
	return resp.Msg.Path
}

func (r *rig) coordinate(n *testNode, epoch uint64, evicted ...uint64) {
	r.t.Helper()
	_, err := n.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: epoch, Evicted: evicted}))
	must(r.t, err)
	for _, n := range r.nodes {
		n.poll(r)
	}
}

// poll makes a new mount safe for the tests' own process.
func (n *testNode) poll(r *rig) {
	if n.path != "" && !n.polled {
		n.polled = true
		pollOnce(r.t, n.path)
	}
}

// pollOnce makes the kernel learn that files on a mount cannot be polled. Go's runtime polls every file that
// it opens, so a test process that serves the mount itself could deadlock.
func pollOnce(t *testing.T, dir string) {
	t.Helper()
	fd, err := unix.Open(filepath.Join(dir, ".go-fuse-epoll-hack"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	_ = unix.Close(fd)
}
