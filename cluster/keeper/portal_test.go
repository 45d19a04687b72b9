package keeper

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/keeper/keeperpb"
	"quorate/disk/iscsi"
	"quorate/internal/testkit/wait"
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
