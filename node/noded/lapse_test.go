package noded

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/csv/directory"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/lease/storagelease"
	"quorate/test/kit/wait"
)

// awaitTicketOn waits until a node at epoch 1 has its ticket on a volume, and is idle.
func awaitTicketOn(t *testing.T, dev storagelease.Device, node uint64) {
	t.Helper()
	holder := storagelease.Holder{Cluster: 7, Node: node, Epoch: 1}
	wait.For(t, "the ticket", func() bool {
		s, err := storagelease.Read(background, dev, int(node), holder)
		return err == nil && s.Ticket && s.Ticketed
	})
}

// outageRig is two nodes on one volume. The second coordinates it, has an open file, and must keep its VMs.
type outageRig struct {
	*rig
	a, b  *testNode
	file  *os.File
	kills atomic.Int32
}

func newOutageRig(t *testing.T, storageLeases bool) *outageRig {
	t.Helper()
	r := &outageRig{rig: newRigWithShortLease(t)}
	r.storageLeases = storageLeases
	r.a, r.b = r.start(1, 1), r.start(2, 1)
	r.b.kills = func() { r.kills.Add(1) }
	r.format(r.a)
	r.attach(r.a, 0x101, r.b, 1)
	r.attach(r.b, 0x102, r.b, 1)
	r.coordinate(r.b, 1)
	var err error
	r.file, err = os.Create(filepath.Join(r.b.path, "disk"))
	must(t, err)
	t.Cleanup(func() { _ = r.file.Close() })
	must(t, r.append())
	if storageLeases {
		awaitTicketOn(t, r.lun.Nexus("test"), 2)
	}
	return r
}

// append writes to new space, which needs the coordinator's journal too.
func (r *outageRig) append() error {
	_, err := r.file.Write(make([]byte, 1<<20))
	return errors.Join(err, r.file.Sync())
}

func (r *outageRig) appendInBackground() <-chan error {
	done := make(chan error, 1)
	go func() { done <- r.append() }()
	return done
}

func (r *outageRig) wantNoKill() {
	r.t.Helper()
	if s := r.b.fetchStatus(); r.kills.Load() != 0 || s.State != string(active) {
		r.t.Errorf("the VMs were killed %d times, and the status is %v; want no kill", r.kills.Load(), s)
	}
}

func (r *outageRig) cutSAN(cut bool) {
	r.b.onLUN(func(op disk.Op) error {
		if cut && !op.Done {
			return disk.ErrPathLost
		}
		return nil
	})
}

// heartbeat returns the second node's heartbeat, as the first reads it.
func (r *outageRig) heartbeat(askShutdown bool) *keeperpb.Heartbeat {
	res, err := r.a.api.Survey(background, connect.NewRequest(&keeperpb.SurveyRequest{
		Nodes: []*keeperpb.SilentNode{{Node: 2, NodeEpoch: 1, LeaseSlot: 2, AskShutdown: askShutdown}},
	}))
	must(r.t, err)
	return res.Msg.Heartbeats[0]
}

func (r *outageRig) revoke(volume string) {
	r.t.Helper()
	_, err := r.a.api.RevokeLease(background, connect.NewRequest(&keeperpb.RevokeLeaseRequest{Volume: volume, Node: 2, NodeEpoch: 1}))
	must(r.t, err)
}

// TestHeldVMsContinue checks that without any lease the VMs are frozen and nothing is written, and that a pending write succeeds
// afterwards.
func TestHeldVMsContinue(t *testing.T) {
	r := newOutageRig(t, false)
	r.lapse(r.b)
	var writes atomic.Int32
	r.b.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpWrite && r.b.permit() != nil {
			writes.Add(1)
		}
		return nil
	})
	written := r.appendInBackground()
	wait.For(t, "a hold of half a second", func() bool { return r.b.fetchStatus().Lapse.HeldMs > 500 })
	if !r.b.isFrozen.Load() || len(written) > 0 {
		t.Fatalf("frozen: %v, write ended: %v; want frozen VMs whose write waits", r.b.isFrozen.Load(), len(written) > 0)
	}
	r.endLapse(r.b)
	must(t, <-written)
	wait.For(t, "the VMs are thawed", func() bool { return !r.b.isFrozen.Load() })
	if l := r.b.fetchStatus().Lapse; !l.Over || !l.Blackout || !slices.Equal(l.HeldMachines, []string{"vm"}) || writes.Load() != 0 {
		t.Errorf("lapse = %v with %d writes, want one that is over, has held vm, and has written nothing", l, writes.Load())
	}
	r.wantNoKill()
}

// TestVMsRunByALeaseFromTheStorage follows a node that loses the leader, then the SAN too, and gets both back in the same order.
func TestVMsRunByALeaseFromTheStorage(t *testing.T) {
	r := newOutageRig(t, true)
	r.lapse(r.b)
	must(t, r.append())
	first := r.heartbeat(false).Counter
	wait.For(t, "another heartbeat", func() bool { return r.heartbeat(false).Counter > first })
	if l := r.b.fetchStatus().Lapse; l.HeldMs != 0 || l.Blackout {
		t.Errorf("lapse = %v, want no hold", l)
	}
	r.cutSAN(true)
	written := r.appendInBackground()
	wait.For(t, "the VMs are frozen", r.b.isFrozen.Load)
	r.cutSAN(false)
	wait.For(t, "the VMs are thawed", func() bool { return !r.b.isFrozen.Load() })
	must(t, <-written)
	r.endLapse(r.b)
	wait.For(t, "the heartbeats end", func() bool { return r.heartbeat(false).Counter == 0 })
	r.wantNoKill()
}

// TestHeldVMsWaitForAVolumeToRespond gives a node the lease of an old majority, while the volume that shows its
// fence is still out of reach.
func TestHeldVMsWaitForAVolumeToRespond(t *testing.T) {
	r := newOutageRig(t, true)
	r.cutSAN(true)
	r.lapse(r.b)
	wait.For(t, "the VMs are frozen", r.b.isFrozen.Load)
	r.revoke("Volume1")
	r.leader.set(r.leader.silent, r.b.id, false)
	var held int64
	wait.For(t, "the lease", func() bool { s := r.b.fetchStatus(); held = s.Lapse.HeldMs; return s.Lease.GetValid() })
	wait.For(t, "another second of the hold, or its end",
		func() bool { s := r.b.fetchStatus(); return s.Lapse.HeldMs > held+1000 || !s.Holding })
	if !r.b.isFrozen.Load() {
		t.Fatal("the VMs continue, although no volume has responded")
	}
	r.cutSAN(false)
	wait.For(t, "the VMs are killed", func() bool { return r.kills.Load() > 0 })
}

// TestRevocationEndsTheLease checks that no VM runs when the revocation has returned, and that the node kills its VMs without the leader.
func TestRevocationEndsTheLease(t *testing.T) {
	r := newOutageRig(t, true)
	r.lapse(r.b)
	wait.For(t, "the node is asked to shut its guests down", func() bool { r.heartbeat(true); return r.b.fetchStatus().ShutdownAsked })
	wait.For(t, "it reports that none is left", func() bool { return r.heartbeat(false).Empty })
	r.cutSAN(true) // so it does not learn of the revocation
	a, err := r.b.volume("Volume1")
	must(t, err)
	r.revoke("Volume1")
	if left := time.Duration(a.lease.until.Load()) - BootTime(); left > 0 {
		t.Errorf("the lease lasts another %v after its revocation", left)
	}
	wait.For(t, "the VMs are frozen", r.b.isFrozen.Load)
	r.cutSAN(false)
	wait.For(t, "the VMs are killed", func() bool { return r.kills.Load() > 0 && r.b.fetchStatus().State == string(fenced) })
	if !r.b.isFrozen.Load() {
		t.Error("the VMs were thawed before they were killed")
	}
}

// TestEveryVolumeMustGiveALease checks that a directory volume gives leases too, and that the VMs are held if one volume does not.
func TestEveryVolumeMustGiveALease(t *testing.T) {
	r := newOutageRig(t, true)
	dir := t.TempDir()
	must(t, directory.New(dir).Mark(background, "id1"))
	for _, n := range r.nodes {
		_, err := n.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{Volume: "Shared", Directory: dir, Id: "id1", Epoch: 1}))
		must(t, err)
	}
	awaitTicketOn(t, directory.NewLeases(dir), 2)
	r.lapse(r.b)
	if s := r.b.fetchStatus(); s.Holding {
		t.Fatalf("status = %v, want running VMs", s)
	}
	r.cutSAN(true)
	wait.For(t, "the heartbeat on the directory reports a hold", func() bool { return r.heartbeat(false).Holding })
	if s := r.b.fetchStatus(); !slices.Equal(s.UnleasedVolumes, []string{"Volume1"}) || s.Lapse.Blackout {
		t.Errorf("status = %v, want only Volume1 without a lease", s)
	}
	r.wantNoKill()
	r.revoke("Shared")
	wait.For(t, "the VMs are killed", func() bool { return r.kills.Load() > 0 })
}

// TestForgottenKeyIsNoFence checks that a node registers a key again that is gone while its ticket is there, and not after a fence.
func TestForgottenKeyIsNoFence(t *testing.T) {
	r := newOutageRig(t, true)
	removeKey := func() {
		_, err := r.a.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x102}))
		must(t, err)
	}
	removeKey()
	written := r.appendInBackground()
	wait.For(t, "the write succeeds", func() bool {
		// clusterd starts the coordinator again, which has stopped with the key.
		_, _ = r.b.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 1}))
		return len(written) > 0
	})
	must(t, <-written)
	r.wantNoKill()
	r.revoke("Volume1")
	removeKey()
	wait.For(t, "the VMs are killed", func() bool { return r.kills.Load() > 0 })
}

// TestForcedQuorumRevokesEarlierLeases checks that a node which the new incarnation does not know loses its lease at the attach.
func TestForcedQuorumRevokesEarlierLeases(t *testing.T) {
	r := newOutageRig(t, true)
	r.lapse(r.b)
	forced := r.start(3, 1000)
	_, err := forced.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: r.at(), Key: 0x103, Epoch: 1000, RevokeBelow: 1000,
		Coordinator: &keeperpb.Coordinator{NodeId: 3, Addrs: []string{forced.addr()}},
	}))
	must(t, err)
	if r.kills.Load() == 0 && !r.b.isFrozen.Load() {
		t.Error("the VMs of the earlier incarnation still run when the volume is attached")
	}
}
