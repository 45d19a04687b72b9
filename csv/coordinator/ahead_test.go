package coordinator_test

import (
	"testing"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// TestLatePreallocationIsFreed checks the case where a node requests preallocation and closes the file before
// the request arrives. The node has written nothing, so all of the space is freed.
func TestLatePreallocationIsFreed(t *testing.T) {
	c := startCoordinator(t, formattedLUN(t), 1)
	writer := connect(t, c, 1)
	writer.ask(&csvpb.Request{
		Op: &csvpb.Request_Create{Create: &csvpb.Create{Dir: volume.RootIno, Name: []byte("x"), Mode: 0o100644, Open: true}},
	})
	ino := writer.answer().Inode.Ino
	for _, r := range []*csvpb.Request{
		{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, Write: true, To: 1}}},
		{Op: &csvpb.Request_Close{Close: &csvpb.Close{Ino: ino}}},
		{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, Write: true, From: 1, To: 2}}},
	} {
		writer.ask(r)
		writer.answer()
	}
	c.Evict(1) // a real client would return its lease
	began := time.Now()
	for look := uint64(2); ; look++ { // use a new node for each poll, since test clients never return leases
		other := connect(t, c, look)
		other.ask(&csvpb.Request{Op: &csvpb.Request_GetInode{GetInode: &csvpb.GetInode{Ino: ino}}})
		blocks := other.answer().Inode.Blocks
		if blocks == 0 {
			return
		}
		if time.Since(began) > 10*time.Second {
			t.Fatalf("the closed file still has %d blocks after 10s, want 0", blocks)
		}
		c.Evict(csv.NodeID(look))
	}
}
