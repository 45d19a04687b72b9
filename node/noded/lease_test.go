package noded

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// TestLeaseIsCappedByConfiguration checks that noded caps a longer lease that the leader grants during a
// change of the timings, and reports the span of an older, longer lease.
func TestLeaseIsCappedByConfiguration(t *testing.T) {
	r := newRig(t)
	r.leader.lease.Store(5000)
	n := r.start(1, 1)
	if st := n.fetchStatus(); st.LeaseMs != 5000 || st.Lease.SpanMs != 5000 {
		t.Fatalf("status = %v, want a lease and a span of 5000 ms", st)
	}
	_, err := n.api.Configure(background, connect.NewRequest(&keeperpb.ConfigureRequest{
		ClusterId: "cluster1", NodeId: 1, NodeName: "s1", NodeEpoch: 1, LeasePeers: []string{r.peer}, LeaseMs: 1000, HeartbeatMs: heartbeatMs,
	}))
	must(t, err)
	if st := n.fetchStatus(); st.LeaseMs != 1000 || st.Lease.SpanMs != 5000 {
		t.Fatalf("status = %v, want the previous lease to be kept", st)
	}
	wait.For(t, "the previous lease has expired", func() bool { return n.fetchStatus().Lease.SpanMs == 1000 })
	if st := n.fetchStatus(); st.State != string(active) || st.Lease.RemainingMs > 1000 {
		t.Fatalf("status = %v, want active with at most 1000 ms remaining", st)
	}
}

// TestLeaseIsRenewedWhileANetworkIsCut checks that the lease stays valid while one of the leader's addresses
// drops all requests.
func TestLeaseIsRenewedWhileANetworkIsCut(t *testing.T) {
	r := newRigWithShortLease(t)
	cut, err := net.Listen("tcp", "127.0.0.1:0") // accepts, and never responds
	must(t, err)
	t.Cleanup(func() { _ = cut.Close() })
	r.leader.addrs = []string{cut.Addr().String(), r.peer}
	n := r.start(1, 1)
	asked := func() int {
		r.leader.mu.Lock()
		defer r.leader.mu.Unlock()
		return r.leader.asked[1]
	}
	const leases = 4
	enough := asked() + leases*shortLeaseMs/heartbeatMs
	wait.For(t, "it has asked for some leases long", func() bool { return asked() >= enough })
	if st := n.fetchStatus(); st.State != string(active) || st.Lapse != nil {
		t.Fatalf("status with one network cut = %v, want active and no lapse", st)
	}
}

type renewFunc func(context.Context) *keeperpb.RenewResponse

func (f renewFunc) Renew(
	ctx context.Context, _ *connect.Request[keeperpb.RenewRequest],
) (*connect.Response[keeperpb.RenewResponse], error) {
	return connect.NewResponse(f(ctx)), nil
}

// TestSearchForALeaderNeedsFewHandshakes checks that a node without a lease adds no load to nodes that are slow already.
func TestSearchForALeaderNeedsFewHandshakes(t *testing.T) {
	r := newRig(t)
	n := r.start(1, 1)
	r.leader.set(r.leader.refused, 1, true)
	var connections, redirections atomic.Int64
	count := func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	hanging := r.serveLeases(renewFunc(func(ctx context.Context) *keeperpb.RenewResponse { <-ctx.Done(); return nil }), count)
	follower := r.serveLeases(renewFunc(func(context.Context) *keeperpb.RenewResponse {
		redirections.Add(1)
		return &keeperpb.RenewResponse{LeaderAddr: hanging}
	}), nil)
	_, err := n.api.Configure(background, connect.NewRequest(&keeperpb.ConfigureRequest{
		ClusterId: "cluster1", NodeId: 1, NodeName: "s1", NodeEpoch: 1, LeasePeers: []string{hanging, follower}, LeaseMs: leaseMs,
		HeartbeatMs: heartbeatMs,
	}))
	must(t, err)
	wait.For(t, "the follower was asked ten times", func() bool { return redirections.Load() >= 10 })
	if got := connections.Load(); got == 0 || got > maxSearches {
		t.Errorf("the node that hangs got %d connections, want 1 to %d", got, maxSearches)
	}
}

// TestNextEpochWaitsForTheMountsOfTheLast checks that a volume attached in a new epoch, while the lost lease
// is still being handled, is not removed with the old epoch's mounts.
func TestNextEpochWaitsForTheMountsOfTheLast(t *testing.T) {
	r := newRigWithShortLease(t)
	n := r.start(1, 1)
	r.format(n)
	r.attach(n, 0x101, n, 1)
	r.coordinate(n, 1)
	must(t, os.WriteFile(filepath.Join(n.path, "x"), []byte("x"), 0o600))
	killing, goOn := make(chan struct{}), make(chan struct{})
	var once sync.Once
	n.kills = func() { once.Do(func() { close(killing); <-goOn }) }
	r.lapse(n)
	go n.loseEpoch(1, "the test has fenced it")
	<-killing
	r.leader.set(r.leader.silent, 1, false)
	r.leader.lease.Store(60_000)
	n.configure(r, 2)
	wait.For(t, "the next epoch has a lease", func() bool { return n.fetchStatus().State == string(active) })
	attached := make(chan error, 1)
	go func() {
		resp, err := n.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
			Volume: "Volume1", Lun: r.at(), Key: 0x102, Epoch: 2, Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{n.addr()}},
		}))
		if err == nil {
			n.path = resp.Msg.Path
		}
		attached <- err
	}()
	wait.For(t, "it is being attached, or is", func() bool {
		if !n.attaching.TryLock() {
			return true
		}
		n.attaching.Unlock()
		return len(attached) > 0
	})
	close(goOn)
	must(t, <-attached)
	r.coordinate(n, 2)
	got, err := os.ReadFile(filepath.Join(n.path, "x"))
	if err != nil || string(got) != "x" {
		t.Fatalf("ReadFile in the next epoch = %q, %v, want \"x\"", got, err)
	}
}
