package coordinator_test

import (
	"syscall"
	"testing"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// TestEvictionReleasesLocks checks that an uncontended lock is held until its node is evicted, and that the
// coordinator lists the node as a holder. A node that has reconnected since it was fenced is not evicted.
func TestEvictionReleasesLocks(t *testing.T) {
	c := startCoordinator(t, formattedLUN(t), 1)
	lost, other := connect(t, c, 1), connect(t, c, 2)
	lock := func(p *peer) syscall.Errno {
		p.ask(&csvpb.Request{Op: &csvpb.Request_SetLock{SetLock: &csvpb.SetLock{Lock: &csvpb.Lock{
			Ino: volume.RootIno, Class: uint32(csv.ByteRange), Type: uint32(csv.WriteLock), Owner: 7, End: csv.MaxOffset,
		}}}})
		return syscall.Errno((<-p.got).GetResponse().GetErrno())
	}
	if err := lock(lost); err != 0 {
		t.Fatalf("taking the first lock = %v, want success", err)
	}
	_ = lost.conn.Close()
	if err := lock(other); err != syscall.EAGAIN {
		t.Fatalf("taking a lock that a disconnected node holds = %v, want EAGAIN", err)
	}
	if h := c.Status().Holders; len(h) != 2 || h[1] != epochOfPeers {
		t.Fatalf("Holders = %v, want 2 nodes, with node 1 at epoch %d", h, epochOfPeers)
	}
	c.EvictUntil(1, epochOfPeers-1)
	if err := lock(other); err != syscall.EAGAIN {
		t.Fatalf("taking the lock after an eviction for an earlier epoch = %v, want EAGAIN", err)
	}
	c.EvictUntil(1, epochOfPeers)
	if err := lock(other); err != 0 {
		t.Fatalf("taking the lock after its holder was evicted = %v, want success", err)
	}
	if h := c.Status().Holders; len(h) != 1 {
		t.Fatalf("Holders after the eviction = %v, want 1 node", h)
	}
}
