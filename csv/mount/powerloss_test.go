package mount_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"

	"quorate/csv"
	"quorate/csv/client"
	"quorate/csv/handover"
	"quorate/host/disk"
)

// world is a LUN with a volatile cache that injects crashes between I/Os.
type world struct {
	mu    sync.Mutex
	dev   *disk.Crashing
	lives map[string]int // the generation of each user of the LUN, incremented by each crash
	left  int            // number of I/Os until the next crash; 0 if none is scheduled
	die   func()
	fired chan struct{}
}

// handle is a user's access to the LUN, valid until that user crashes.
type handle struct {
	w    *world
	who  string
	life int
	dev  *disk.Crashing
}

func (w *world) open(who string) disk.Device {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &handle{w: w, who: who, life: w.lives[who], dev: w.dev}
}

// after schedules die to be called, with mu held, instead of the nth I/O from now.
func (w *world) after(n int, die func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.left = n
	w.die = die
	w.fired = make(chan struct{})
}

// do executes one I/O, unless the handle's user has crashed.
func (h *handle) do(io func(*disk.Crashing) error) error {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	if h.w.left > 0 {
		if h.w.left--; h.w.left == 0 {
			h.w.die()
			close(h.w.fired)
		}
	}
	if h.w.lives[h.who] != h.life {
		return disk.ErrFenced
	}
	return io(h.dev)
}

func (h *handle) Info() disk.Info { return h.dev.Info() }
func (h *handle) Close() error    { return nil }

func (h *handle) ReadAt(ctx context.Context, p []byte, off int64) error {
	return h.do(func(d *disk.Crashing) error { return d.ReadAt(ctx, p, off) })
}

func (h *handle) WriteAt(ctx context.Context, p []byte, off int64) error {
	return h.do(func(d *disk.Crashing) error { return d.WriteAt(ctx, p, off) })
}

func (h *handle) Flush(ctx context.Context) error {
	return h.do(func(d *disk.Crashing) error { return d.Flush(ctx) })
}

// nowhere is the device of a node that has no path to the LUN.
type nowhere struct{ disk.Device }

func (nowhere) ReadAt(context.Context, []byte, int64) error  { return disk.ErrPathLost }
func (nowhere) WriteAt(context.Context, []byte, int64) error { return disk.ErrPathLost }
func (nowhere) Flush(context.Context) error                  { return disk.ErrPathLost }

// history is a volume with two nodes and two writers on each node. The first node is redirected.
type history struct {
	*rig
	w       *world
	rnd     *rand.Rand
	clients map[csv.NodeID]*node
	writers map[csv.NodeID][]*writer
	running map[csv.NodeID]*sync.WaitGroup
	lives   map[csv.NodeID]*life
	stop    chan struct{}
	deaths  map[string]int
}

// life is the state of a node from boot to crash; turn numbers its noded processes.
type life struct {
	incarnation uint64
	turn        uint32
	keep        *handover.File
}

var powerLosses = flag.Uint64("power-losses", 3, "how many `histories` of power losses and deaths are played")

// TestPowerLoss injects a crash between any two I/Os: of the coordinator, a node, a node's noded, or of
// everything including the disk's cache. Synced data must survive. Unsynced data may be partly or completely
// lost if its node or the disk lost power, and must survive otherwise. No other data may appear, and the
// volume check must find no errors.
func TestPowerLoss(t *testing.T) {
	seeds := *powerLosses
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { powerLoss(t, seed) })
	}
}

func powerLoss(t *testing.T, seed uint64) {
	mem := disk.NewMemory(128<<20, 512)
	junk := make([]byte, 1<<20)
	for i := range junk {
		junk[i] = 0xa5 // the LUN's previous contents
	}
	for off := int64(2 << 20); off < 127<<20; off += int64(len(junk)) {
		must(t, mem.WriteAt(background, junk, off))
	}
	w := &world{dev: disk.NewCrashing(mem, seed), lives: map[string]int{}}
	h := &history{
		rig: newRig(t, w.open), w: w, rnd: rand.New(rand.NewPCG(seed, 7)), clients: map[csv.NodeID]*node{}, deaths: map[string]int{},
		writers: map[csv.NodeID][]*writer{}, running: map[csv.NodeID]*sync.WaitGroup{}, lives: map[csv.NodeID]*life{}, stop: make(chan struct{}),
	}
	h.supplanted = func(string) error { return nil }
	h.lose(1, true)
	for n := csv.NodeID(1); n <= 2; n++ {
		for i := range 2 {
			h.writers[n] = append(h.writers[n], newWriter(int(n-1)*2+i, seed))
		}
	}
	h.startNode(1)
	h.startNode(2)
	for range 10 {
		h.crashAndRecover()
	}
	close(h.stop)
	for n, g := range h.running {
		g.Wait()
		for _, w := range h.writers[n] {
			w.verify(t, h.clients[2], nothing)
		}
	}
	h.checkVolume()
	t.Logf("deaths %v, operations %d", h.deaths, h.operations())
}

func (h *history) operations() (n int) {
	for _, ws := range h.writers {
		for _, w := range ws {
			n += w.count
		}
	}
	return n
}

// startNode starts a node and its writers.
func (h *history) startNode(n csv.NodeID) {
	h.t.Helper()
	keep, err := handover.Create(h.handoverPath(n))
	must(h.t, err)
	h.lives[n] = &life{incarnation: h.rnd.Uint64() | 1, keep: keep}
	h.attach(n, nil)
	h.startWriters(n)
}

// handoverPath returns the path of a node's handover file.
func (h *history) handoverPath(n csv.NodeID) string { return filepath.Join(h.base, name(n)) }

// attach starts a process of a node.
func (h *history) attach(n csv.NodeID, left *client.Resumed) {
	h.t.Helper()
	dev := h.w.open(name(n))
	if n == 1 {
		dev = nowhere{dev}
	}
	h.clients[n] = h.process(n, dev, h.lives[n].incarnation, h.lives[n].keep, left)
}

// startSuccessor starts the process that takes over from a killed one.
func (h *history) startSuccessor(n csv.NodeID) {
	h.t.Helper()
	l := h.lives[n]
	must(h.t, l.keep.Close())
	var err error
	l.keep, err = handover.Open(h.handoverPath(n))
	must(h.t, err)
	l.turn++
	h.attach(n, &client.Resumed{Turn: l.turn, Written: l.keep.Unrecorded()})
}

// startWriters starts a node's writers.
func (h *history) startWriters(n csv.NodeID) {
	c := h.clients[n]
	g := &sync.WaitGroup{}
	h.running[n] = g
	for _, w := range h.writers[n] {
		g.Go(func() { w.run(h.t, c, h.stop) })
	}
}

// crashAndRecover waits for the next injected crash, and recovers the crashed component.
func (h *history) crashAndRecover() {
	h.t.Helper()
	switch kind := h.rnd.IntN(7); kind {
	case 0, 1:
		h.injectCrash("coordinator", func() { h.w.lives["coordinator"]++ })
		h.nextCoordinator()
	case 2:
		n := csv.NodeID(1 + h.rnd.IntN(2))
		h.injectCrash("node", func() { h.w.lives[name(n)]++ })
		h.stopProcess(n)
		h.coord.Evict(n)
		must(h.t, h.clients[3-n].Sync(1, false))
		for _, w := range h.writers[n] {
			w.verify(h.t, h.clients[3-n], theNode)
		}
		h.startNode(n)
	case 3, 4:
		n := csv.NodeID(1 + h.rnd.IntN(2))
		both := kind == 3
		h.injectCrash("noded", func() {
			h.w.lives[name(n)]++
			if both {
				h.w.lives["coordinator"]++
			}
		})
		h.stopProcess(n)
		if both {
			h.nextCoordinator()
		}
		h.startSuccessor(n)
		for _, w := range h.writers[n] {
			w.verify(h.t, h.clients[3-n], nothing)
		}
		h.startWriters(n)
	default:
		var err error
		h.injectCrash("power", func() { h.w.dev, err = h.w.dev.Crash(background) })
		must(h.t, err)
		h.stopProcess(1)
		h.stopProcess(2)
		h.nextCoordinator(1, 2)
		reader := h.clientOn(3, h.w.open("node3"))
		for _, ws := range h.writers {
			for _, w := range ws {
				w.verify(h.t, reader, allPower)
			}
		}
		must(h.t, reader.Close(background))
		h.startNode(1)
		h.startNode(2)
	}
	h.checkVolume()
}

// injectCrash crashes a component while the writers are active.
func (h *history) injectCrash(what string, die func()) {
	h.deaths[what]++
	h.w.after(1+h.rnd.IntN(400), die)
	<-h.w.fired
}

// stopProcess stops a node's process.
func (h *history) stopProcess(n csv.NodeID) {
	h.clients[n].Abort()
	h.running[n].Wait()
}

// nextCoordinator starts a coordinator to replace one that crashed.
func (h *history) nextCoordinator(evicted ...csv.NodeID) {
	h.t.Helper()
	h.mu.Lock()
	old := h.coord
	h.coord = nil
	h.mu.Unlock()
	old.Abandon()
	h.coordinate(evicted...)
}

// checkVolume checks the volume while it is in use.
func (h *history) checkVolume() {
	h.t.Helper()
	found, err := h.coord.Check(background, false)
	must(h.t, err)
	for _, f := range found.Findings {
		h.t.Errorf("Check found %q, want no findings", f.What)
	}
	if h.t.Failed() {
		h.t.FailNow()
	}
}
