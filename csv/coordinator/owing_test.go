package coordinator_test

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/zap/zaptest"

	"quorate/csv"
	"quorate/csv/coordinator"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
	"quorate/host/disk"
)

// peer is a passive client that never responds to recalls.
type peer struct {
	t    *testing.T
	conn net.Conn
	got  chan *csvpb.ToClient // all frames except recalls
	next uint64
}

// epochOfPeers is the epoch of each node in the cluster.
const epochOfPeers = 5

func connect(t *testing.T, c *coordinator.Coordinator, node uint64, claims ...*csvpb.Claim) *peer {
	t.Helper()
	return connectWith(t, c, &csvpb.Hello{Volume: "Volume1", Node: node, NodeEpoch: epochOfPeers, Incarnation: node, Claims: claims})
}

func connectWith(t *testing.T, c *coordinator.Coordinator, hello *csvpb.Hello) *peer {
	t.Helper()
	here, there := net.Pipe()
	p := &peer{t: t, conn: here, got: make(chan *csvpb.ToClient, 16)}
	served := make(chan struct{})
	go func() {
		defer close(served)
		h, err := coordinator.ReadHello(there)
		if err == nil {
			c.Serve(context.Background(), there, h)
		}
	}()
	go func() {
		defer close(p.got)
		for {
			m := &csvpb.ToClient{}
			if csvpb.Read(here, m) != nil {
				return
			}
			if m.GetRecall() == nil {
				p.got <- m
			}
		}
	}()
	t.Cleanup(func() { _ = here.Close(); <-served })
	p.send(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Hello{Hello: hello}})
	if m := <-p.got; m.GetWelcome().GetErrno() != 0 {
		t.Fatalf("hello of node %d got %v, want a welcome without an error", hello.Node, m)
	}
	return p
}

func (p *peer) send(m *csvpb.ToCoordinator) {
	p.t.Helper()
	if err := csvpb.Write(p.conn, m); err != nil {
		p.t.Fatal(err)
	}
}

func (p *peer) ask(r *csvpb.Request) {
	p.t.Helper()
	p.next++
	r.Id = p.next
	p.send(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Request{Request: r}})
}

func (p *peer) answer() *csvpb.Response {
	p.t.Helper()
	m, ok := <-p.got
	if !ok || m.GetResponse() == nil || m.GetResponse().Errno != 0 {
		p.t.Fatalf("received %v, want a successful response", m)
	}
	return m.GetResponse()
}

// formattedLUN returns a LUN with an empty volume.
func formattedLUN(t *testing.T) disk.Device {
	t.Helper()
	mem := disk.NewMemory(64<<20, 4096)
	_, err := volume.Format(t.Context(), mem, volume.FormatOptions{UUID: volume.UUID{1}, Name: "Volume1"})
	must(t, err)
	return mem
}

// startCoordinator starts a coordinator that takes over the volume.
func startCoordinator(t *testing.T, device disk.Device, epoch uint64) *coordinator.Coordinator {
	t.Helper()
	c, err := coordinator.New(t.Context(), coordinator.Options{
		Device: device, Epoch: epoch, Now: time.Now, Log: zaptest.NewLogger(t),
		Settle:   func(context.Context) error { return nil },
		Supplant: func(context.Context, []byte) error { return nil },
	})
	must(t, err)
	t.Cleanup(c.Abandon)
	return c
}

// TestOwing checks that a node that ignores a recall is reported with the same number at every poll, even
// across a reconnect. Once the node is evicted, no node is reported, and the blocked request completes. After
// a takeover, the node is reported until it reconnects.
func TestOwing(t *testing.T) {
	mem := formattedLUN(t)
	c := startCoordinator(t, mem, 1)
	silent, other := connect(t, c, 1), connect(t, c, 2)
	silent.ask(&csvpb.Request{
		Op: &csvpb.Request_Create{Create: &csvpb.Create{Dir: volume.RootIno, Name: []byte("x"), Mode: 0o100644, Open: true}},
	})
	ino := silent.answer().Inode.Ino
	silent.ask(&csvpb.Request{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, Write: true, To: 1}}})
	silent.ask(&csvpb.Request{Op: &csvpb.Request_Commit{Commit: &csvpb.Commit{Ino: ino, Size: 1, Written: silent.answer().Extents[:1]}}})
	silent.answer()

	looks := func(c *coordinator.Coordinator, want int) map[csv.NodeID]uint64 {
		t.Helper()
		for {
			owing, ok := c.Owing()
			if ok && len(owing) == want {
				return owing
			}
			if t.Context().Err() != nil {
				t.Fatal("the test ended")
			}
			time.Sleep(time.Millisecond)
		}
	}
	looks(c, 0)
	other.ask(&csvpb.Request{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, Write: true, To: 1}}})
	first := looks(c, 1)
	if again := looks(c, 1); first[1] == 0 || again[1] != first[1] {
		t.Fatalf("two polls of Owing = %v and %v, want the same nonzero number for node 1", first, again)
	}
	connect(t, c, 1, &csvpb.Claim{Ino: ino, Mode: uint32(csv.Exclusive)})
	if again := looks(c, 1); again[1] != first[1] {
		t.Fatalf("Owing = %v before and %v after node 1 reconnected, want the same number", first, again)
	}
	c.Evict(1)
	looks(c, 0)
	if r := other.answer(); r.Lease != uint32(csv.Exclusive) {
		t.Fatalf("response after the eviction = %v, want an exclusive lease", r)
	}
	c.Abandon()
	if owing := looks(startCoordinator(t, mem, 2), 1); owing[2] != 0 {
		t.Fatalf("Owing after a takeover = %v, want 0 for node 2", owing)
	}
}
