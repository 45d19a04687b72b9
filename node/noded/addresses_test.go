package noded

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/host/network/address"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// fakeAddresses is an in-memory addressConfigurer.
type fakeAddresses struct {
	mu        sync.Mutex
	has       map[netip.Addr]bool
	announced int
	used      string // the MAC of a host that uses every address
	probing   func()
	adding    func()
}

func (p *fakeAddresses) Probe(_ context.Context, addr netip.Addr, _ netip.Prefix, tolerated []string) (bool, error) {
	if p.probing != nil {
		p.probing()
	}
	if p.used == "" {
		return false, nil
	}
	mac, err := net.ParseMAC(p.used)
	if err == nil && len(tolerated) == 0 {
		err = &address.ConflictError{Address: addr, MAC: mac}
	}
	return true, err
}

func (p *fakeAddresses) Add(addr netip.Addr, _ netip.Prefix, _ []netip.Addr) (missing bool, err error) {
	if p.adding != nil {
		p.adding()
	}
	return !p.set(addr, true), nil
}

func (p *fakeAddresses) Remove(addr netip.Addr) error {
	p.set(addr, false)
	return nil
}

func (p *fakeAddresses) Subnet(netip.Addr) (netip.Prefix, error) {
	return netip.MustParsePrefix("192.0.2.0/24"), nil
}

func (p *fakeAddresses) Watch(ctx context.Context, _ func(bool)) error {
	<-ctx.Done()
	return ctx.Err()
}

func (p *fakeAddresses) set(addr netip.Addr, on bool) (was bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was = p.has[addr]
	p.has[addr] = on
	return was
}

func (p *fakeAddresses) Announce(netip.Addr, netip.Prefix) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.announced++
	return nil
}

var held = netip.MustParseAddr("192.0.2.200")

func (p *fakeAddresses) holds() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.has[held]
}

func (n *testNode) hold(tolerated ...string) error {
	_, err := n.api.HoldAddress(background, connect.NewRequest(&keeperpb.HoldAddressRequest{
		Address: held.String(), Subnet: "192.0.2.0/24", ToleratedMacs: tolerated,
	}))
	return err
}

// withFakeAddresses returns a node that uses fakeAddresses.
func (r *rig) withFakeAddresses(node uint64) (*testNode, *fakeAddresses) {
	p := &fakeAddresses{has: map[netip.Addr]bool{}}
	r.adjust = func(o *Options) { o.wire = p }
	return r.start(node, 1), p
}

// TestAddressGoesWithTheLease checks that an address is removed when the lease is lost, even while it is
// being added.
func TestAddressGoesWithTheLease(t *testing.T) {
	r := newRigWithShortLease(t)
	n, p := r.withFakeAddresses(1)
	must(t, n.hold())
	if st := n.fetchStatus(); !p.holds() || len(st.Addresses) != 1 || st.Addresses[0] != held.String() {
		t.Fatalf("status after HoldAddress = %v, want the address %v on the interface", st, held)
	}
	wait.For(t, "it is announced", func() bool { p.mu.Lock(); defer p.mu.Unlock(); return p.announced > 0 })
	r.leader.set(r.leader.silent, 1, true)
	wait.For(t, "it is gone", func() bool { return !p.holds() && len(n.fetchStatus().Addresses) == 0 })
	if err := n.hold(); err == nil || !strings.Contains(err.Error(), "no lease") {
		t.Fatalf("HoldAddress without a lease = %v, want an error that contains \"no lease\"", err)
	}
	r.endLapse(n)
	if err := n.hold(); err == nil || p.holds() {
		t.Fatalf("HoldAddress before the groups are resumed = %v, want an error: the address may have moved", err)
	}
	n.resumeGroups(t)
	// The lease is lost, and regained, while the address is probed.
	p.probing = func() {
		r.lapse(n)
		r.endLapse(n)
	}
	if err := n.hold(); err == nil || p.holds() {
		t.Fatalf("HoldAddress that loses the lease during its probe = %v, want an error and the address not added", err)
	}
}

// TestMachinesAreHeldWhileAnInterfaceHangs checks that VMs are frozen without waiting for a hung network
// driver, which may be the cause of the lost lease, and that the address is removed later.
func TestMachinesAreHeldWhileAnInterfaceHangs(t *testing.T) {
	r := newRigWithShortLease(t)
	n, p := r.withFakeAddresses(1)
	must(t, n.hold())
	hangs, goesOn := make(chan struct{}), make(chan struct{})
	n.addressing.Lock() // noded also checks its addresses periodically
	p.adding = func() { hangs <- struct{}{}; <-goesOn }
	n.addressing.Unlock()
	looked := make(chan struct{})
	go func() { n.restoreAddress(held); close(looked) }()
	<-hangs
	r.leader.set(r.leader.silent, 1, true)
	wait.For(t, "the VMs are frozen", n.isFrozen.Load)
	close(goesOn)
	wait.For(t, "the address is gone", func() bool {
		select {
		case <-hangs: // from another periodic check
		default:
		}
		return !p.holds() && len(n.fetchStatus().Addresses) == 0
	})
	<-looked
}

// TestSharesGoAfterTheAddress checks that a share is removed after its address, so that its clients wait
// instead of getting errors.
func TestSharesGoAfterTheAddress(t *testing.T) {
	for how, end := range map[string]func(*rig, *testNode){
		"the lease is lost": func(r *rig, _ *testNode) { r.leader.set(r.leader.silent, 1, true) },
		"noded ends":        func(_ *rig, n *testNode) { must(t, n.Stop(background)) },
	} {
		r := newRigWithShortLease(t)
		n, p := r.withFakeAddresses(1)
		answered := make(chan bool, 2) // the cleanup runs again when noded stops
		n.o.leftovers = []func(context.Context) error{func(context.Context) error { answered <- p.holds(); return nil }}
		must(t, n.hold())
		end(r, n)
		select {
		case is := <-answered:
			if is {
				t.Errorf("%s: the share was removed before its address", how)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s: the share is still exported after a minute", how)
		}
	}
}

// TestAddressDoesNotOutliveItsEpoch checks that an address authorized in an ended epoch is not added in the
// next one, when it may belong to another node.
func TestAddressDoesNotOutliveItsEpoch(t *testing.T) {
	r := newRigWithShortLease(t)
	n, p := r.withFakeAddresses(1)
	p.probing = func() {
		r.expel(n)
		r.leader.set(r.leader.silent, 1, false)
		n.configure(r, 2)
		wait.For(t, "active again", func() bool { return n.fetchStatus().State == string(active) })
	}
	hold := func(epoch uint64) error {
		_, err := n.api.HoldAddress(background, connect.NewRequest(&keeperpb.HoldAddressRequest{
			Address: held.String(), Subnet: "192.0.2.0/24", NodeEpoch: epoch,
		}))
		return err
	}
	if err := hold(1); err == nil || p.holds() {
		t.Fatalf("HoldAddress with an ended epoch = %v, want an error and the address not added", err)
	}
	p.probing = nil
	if err := hold(1); err == nil || !strings.Contains(err.Error(), "epoch 1 of the node is over") || p.holds() {
		t.Fatalf("HoldAddress in the ended epoch 1 = %v, want a refusal and no address", err)
	}
	if err := hold(2); err != nil || !p.holds() {
		t.Fatalf("HoldAddress in epoch 2 = %v, want nil and the address on the interface", err)
	}
}

func TestAddressThatIsUsedIsRefused(t *testing.T) {
	r := newRig(t)
	n, p := r.withFakeAddresses(1)
	p.used = "52:54:00:00:00:09"
	if err := n.hold(); err == nil || !strings.Contains(err.Error(), p.used) || connect.CodeOf(err) != connect.CodeFailedPrecondition ||
		p.holds() {
		t.Fatalf("HoldAddress of an address in use = %v, want FailedPrecondition that names %s", err, p.used)
	}
	must(t, n.hold(p.used)) // the MAC of a fenced node
	_, err := n.api.DropAddress(background, connect.NewRequest(&keeperpb.DropAddressRequest{Address: held.String()}))
	must(t, err)
	if p.holds() || len(n.fetchStatus().Addresses) != 0 {
		t.Fatal("the address is still held after DropAddress")
	}
}

// TestNodedRemovesAddressesOfItsPredecessor checks that a new noded removes the address that a killed noded
// left without a lease.
func TestNodedRemovesAddressesOfItsPredecessor(t *testing.T) {
	dir := t.TempDir()
	p := &fakeAddresses{has: map[netip.Addr]bool{held: true}}
	o := DefaultOptions("s1", zap.NewNop())
	o.StateDir = filepath.Join(dir, "state")
	o.RunDir = filepath.Join(dir, "run")
	o.StorageDir = filepath.Join(dir, "storage")
	o.Listen = "127.0.0.1:0"
	o.Kill, o.wire = func() int { return 0 }, p
	must(t, os.MkdirAll(o.RunDir, 0o755))
	must(t, os.WriteFile(filepath.Join(o.RunDir, heldFile), []byte(`["192.0.2.200"]`), 0o600))
	k, err := New(o)
	must(t, err)
	must(t, k.Start(background))
	t.Cleanup(func() { _ = k.Stop(background) })
	if p.holds() {
		t.Fatal("the previous noded's address was not removed")
	}
}
