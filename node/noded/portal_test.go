package noded

import (
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/host/disk/iscsi"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// TestSessionAtAnotherPortalIsTakenOver checks that the node that does another node's I/O ends that node's
// session at whichever portal it uses.
func TestSessionAtAnotherPortalIsTakenOver(t *testing.T) {
	r, _ := newTarget(t)
	here := r.url
	portal, name, lun, err := iscsi.ParseURL(here)
	must(t, err)
	r.url, r.urls = "", map[uint64]string{1: here, 2: iscsi.URL(tgttest.AnotherPortal(t, portal), name, lun)}
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	of := func(n *testNode) *attached {
		n.Keeper.mu.Lock()
		defer n.Keeper.mu.Unlock()
		return n.volumes["Volume1"]
	}
	session := of(b).gate.Session()
	var other keeperpb.Session
	must(t, proto.Unmarshal(of(b).session(), &other))
	err = of(a).takeOver(background, &other)
	if !tgttest.LIO() { // tgt allows both sessions
		must(t, err)
	} else { // node 2 is running, and may reclaim the session before it is checked
		wait.For(t, "the session of node 2 is another", func() bool { return of(b).gate.Session() != session })
	}
}

// TestRedirectionWithACHAPUserForEachNode has a target at which no node can take over another's session.
func TestRedirectionWithACHAPUserForEachNode(t *testing.T) {
	if tgttest.LIO() {
		skip.NotApplicable(t, "the relay is made for tgt")
	}
	r, quirk := newRig(t), tgttest.UserForEachNode
	_, portal := tgttest.Start(t, tgt.Options{
		IQN: target, User: tgttest.CHAPUser, Password: tgttest.CHAPPassword,
		LUNs: []tgt.LUN{{Number: 1, Name: "V", Size: 1 << 30, ID: "6000000000000002", Serial: "F1"}},
	})
	portal = quirk.Before(t, portal)
	cable := tgttest.NewCable(t, portal, 0)
	r.urls = map[uint64]string{1: iscsi.URL(portal, target, 1), 2: iscsi.URL(cable.Portal, target, 1)}
	a, b := r.start(1, 1), r.start(2, 1)
	r.chapUsers = map[uint64]string{1: quirk.UserOf(a.o.InitiatorName), 2: quirk.UserOf(b.o.InitiatorName)}
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	b.kills = func() { t.Error("the node's VMs were killed although it lost only its path") }
	x := filepath.Join(pb, "x")
	put(t, x, 'a')
	cable.Hold()
	put(t, x, 'b')
	put(t, x, 'c')
	if v := b.shared(); v.RedirectedMs == 0 {
		t.Errorf("volume status without a path = %v, want redirected I/O", v)
	}
	cable.Mend()
	wait.For(t, "the cable has delivered", func() bool { waiting, _ := cable.Writes(); return waiting == 0 })
	wait.For(t, "node 2 is direct", func() bool { return b.shared().State == "direct" })
	shows(t, filepath.Join(pa, "x"), 'c')
	put(t, x, 'd')
	shows(t, filepath.Join(pa, "x"), 'd')
	b.kills = func() {}
}
