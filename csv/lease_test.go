package csv

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestLeasesExclude checks that no client holds an exclusive lease while another holds any lease, with grants
// and settlements in flight in any order.
func TestLeasesExclude(t *testing.T) {
	for seed := range uint64(300) {
		w := &world{t: t, r: rand.New(rand.NewPCG(seed, 1)), table: NewLeases()}
		for n := range w.clients {
			w.clients[n].id = NodeID(n + 1)
		}
		for step := range 400 {
			w.step()
			w.check(fmt.Sprintf("seed %d step %d", seed, step))
		}
	}
}

// world is a coordinator and clients with messages in progress, for one inode.
type world struct {
	t       *testing.T
	r       *rand.Rand
	table   *Leases
	clients [3]fakeClient
}

// fakeClient is a client's view of its lease, and its messages in flight.
type fakeClient struct {
	id   NodeID
	mode Mode
	seen uint64
	wish Mode // requested, but not granted yet
	in   []message
	out  []message
}

type message struct {
	grant  uint64 // the number of a grant of mode
	recall bool   // a recall down to mode
	mode   Mode
	seen   uint64
}

const theInode = 7

func (w *world) step() {
	c := &w.clients[w.r.IntN(len(w.clients))]
	switch w.r.IntN(4) {
	case 0:
		if c.wish == None {
			c.wish = Mode(1 + w.r.IntN(2))
		}
	case 1: // the coordinator handles a request
		if c.wish == None {
			return
		}
		ask, ok := w.table.Blockers(c.id, theInode, c.wish)
		for _, a := range ask {
			h := &w.clients[a.Holder-1]
			h.in = append(h.in, message{recall: true, mode: a.Keep})
		}
		if ok {
			n := w.table.Grant(c.id, theInode, c.wish)
			c.in = append(c.in, message{grant: n, mode: w.table.Mode(c.id, theInode)})
			c.wish = None
		}
	case 2: // a message reaches the client
		if len(c.in) == 0 {
			return
		}
		m := c.in[0]
		c.in = c.in[1:]
		if m.recall {
			c.mode = min(c.mode, m.mode)
			c.out = append(c.out, message{mode: c.mode, seen: c.seen})
		} else {
			c.mode, c.seen = m.mode, m.grant
		}
	case 3: // a response reaches the coordinator
		if len(c.out) > 0 {
			w.table.Settle(c.id, theInode, c.out[0].mode, c.out[0].seen)
			c.out = c.out[1:]
		}
	}
}

func (w *world) check(when string) {
	for i, a := range w.clients {
		for j, b := range w.clients {
			if i != j && a.mode == Exclusive && b.mode != None {
				w.t.Fatalf("%s: node %d has lease mode %d while node %d has mode %d, want no other lease beside an exclusive one",
					when, a.id, a.mode, b.id, b.mode)
			}
		}
	}
}
