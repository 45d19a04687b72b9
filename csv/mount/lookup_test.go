package mount_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"

	"quorate/csv"
	"quorate/csv/csvpb"
)

// names is a model of the directory tree that three nodes modify, and that each node must see.
type names struct {
	t     *testing.T
	r     *rand.Rand
	nodes []*node
	of    map[uint64]map[string]uint64 // the entries of each directory
	up    map[uint64]uint64            // the parent of each directory
}

func (m *names) dir() uint64 {
	n := m.r.IntN(len(m.of))
	for d := range m.of {
		if n == 0 {
			return d
		}
		n--
	}
	panic("the root is always there")
}

// within reports whether directory d is top or one of its descendants.
func (m *names) within(d, top uint64) bool {
	for ; d != top; d = m.up[d] {
		if d == m.up[d] {
			return false
		}
	}
	return true
}

// change makes one random change on one node.
func (m *names) change(c *node) {
	dir, to := m.dir(), m.dir()
	name, other := fmt.Sprint(m.r.IntN(6)), fmt.Sprint(m.r.IntN(6))
	ino, exists := m.of[dir][name]
	_, isDir := m.of[ino]
	there := m.of[to][other]
	switch k := m.r.IntN(5); {
	case !exists:
		mode := uint32(regular)
		if k < 2 {
			mode = syscall.S_IFDIR | 0o755
		}
		i, err := c.Create(&csvpb.Create{Dir: dir, Name: []byte(name), Mode: mode})
		must(m.t, err)
		m.of[dir][name] = i.Ino
		if k < 2 {
			m.of[i.Ino], m.up[i.Ino] = map[string]uint64{}, dir
		}
	case k == 0 && (!isDir || len(m.of[ino]) == 0):
		must(m.t, c.Remove(dir, name, isDir))
		delete(m.of[dir], name)
		delete(m.of, ino)
	case k == 1 && !isDir && there == 0:
		_, err := c.Link(ino, to, other)
		must(m.t, err)
		m.of[to][other] = ino
	case (there == 0 || !isDir && m.of[there] == nil && there != ino) && (!isDir || !m.within(to, ino)):
		must(m.t, c.Rename(dir, name, to, other, 0))
		delete(m.of[dir], name)
		m.of[to][other] = ino
		if isDir {
			m.up[ino] = to
		}
	}
}

// TestNamesAreCoherent checks that, despite its name cache, a node immediately sees the entries that another
// node has created or removed, also across coordinator changes.
func TestNamesAreCoherent(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	m := &names{t: t, r: rand.New(rand.NewPCG(1, 2)), of: map[uint64]map[string]uint64{1: {}}, up: map[uint64]uint64{1: 1}}
	for n := range csv.NodeID(3) {
		m.nodes = append(m.nodes, r.client(n+1))
	}
	for step := range 2000 {
		m.change(m.nodes[m.r.IntN(len(m.nodes))])
		for range 3 {
			c := m.nodes[m.r.IntN(len(m.nodes))]
			dir := m.dir()
			name := fmt.Sprint(m.r.IntN(6))
			i, err := c.Lookup(dir, name)
			switch want := m.of[dir][name]; {
			case want == 0 && errors.Is(err, syscall.ENOENT):
			case want == 0 || err != nil || i.Ino != want:
				t.Fatalf("step %d: %q in %d is %v, %v, and must be %d", step, name, dir, i, err, want)
			}
			if up, err := c.Lookup(dir, ".."); err != nil || up.Ino != m.up[dir] {
				t.Fatalf("step %d: Lookup(%d, \"..\") = %v, %v; want inode %d", step, dir, up, err, m.up[dir])
			}
		}
		if step%500 == 499 {
			r.mu.Lock()
			old := r.coord
			r.coord = nil
			r.mu.Unlock()
			old.Abandon()
			r.coordinate()
		}
	}
}

// TestNamesAreCoherentUnderConcurrentLookups checks that a completed create or remove is visible on another
// node while other goroutines look up the name continuously.
func TestNamesAreCoherentUnderConcurrentLookups(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	a, b := r.client(1), r.client(2)
	stop := make(chan struct{})
	var looking sync.WaitGroup
	for _, c := range []*node{a, b} {
		looking.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					_, _ = c.Lookup(1, "x")
					_, _ = c.Stat(1)
				}
			}
		})
	}
	for range 100 {
		i, err := a.Create(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
		must(t, err)
		for _, c := range []*node{a, b} {
			if got, err := c.Lookup(1, "x"); err != nil || got.Ino != i.Ino {
				t.Fatalf("Lookup after Create = %v, %v; want inode %d", got, err, i.Ino)
			}
		}
		must(t, a.Remove(1, "x", false))
		for _, c := range []*node{a, b} {
			if got, err := c.Lookup(1, "x"); !errors.Is(err, syscall.ENOENT) {
				t.Fatalf("Lookup after Remove = %v, %v; want ENOENT", got, err)
			}
		}
	}
	close(stop)
	looking.Wait()
}
