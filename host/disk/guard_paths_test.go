package disk

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
)

// twoPaths is a Multipath over two nexuses of a Memory. The hooks before and after run around each change of
// the reservations.
type twoPaths struct {
	LUN
	m             *Memory
	session       atomic.Uint64
	before, after func(ReserveOut)
}

func (*twoPaths) Paths() []Path     { return nil }
func (*twoPaths) Reachable() bool   { return true }
func (p *twoPaths) Session() uint64 { return p.session.Load() }

func (p *twoPaths) use(nexus string) {
	p.LUN = p.m.Nexus(nexus)
	p.session.Add(1)
	p.m.Attend(nexus, 0x29, 0)
}

// unbound removes a command's session binding, because each nexus numbers its own sessions.
func unbound(ctx context.Context) context.Context {
	return context.WithValue(ctx, sessionKey{}, uint64(0))
}

func (p *twoPaths) WriteAt(ctx context.Context, b []byte, off int64) error {
	return p.LUN.WriteAt(unbound(ctx), b, off)
}

func (p *twoPaths) Reservations(ctx context.Context) (Reservations, error) {
	return p.LUN.Reservations(unbound(ctx))
}

func (p *twoPaths) Reserve(ctx context.Context, r ReserveOut) error {
	p.before(r)
	defer p.after(r)
	return p.LUN.Reserve(unbound(ctx), r)
}

// onTwoPaths admits another node with key 0xa, which holds the reservation, and then this one with
// key 0xb on the nexus "first".
func onTwoPaths(t *testing.T, strict bool) (other, g *Guard, p *twoPaths, denied *error) {
	t.Helper()
	m := NewMemory(64*testBlock, testBlock)
	if strict {
		m.Strict()
	}
	other, _ = gate(t, m, "other", 0xa, 5)
	p, denied = &twoPaths{m: m, before: func(ReserveOut) {}, after: func(ReserveOut) {}}, new(error)
	p.use("first")
	g, err := NewGuard(p, GuardOptions{Type: 5, Permit: func() error { return *denied }})
	must(t, err)
	must(t, g.Admit(context.Background(), 0xb))
	return other, g, p, denied
}

// refuses fails unless the target refuses a write of a nexus.
func refuses(t *testing.T, m *Memory, nexus string) {
	t.Helper()
	err := m.Nexus(nexus).WriteAt(context.Background(), block('x'), 0)
	for ua := (*AttentionError)(nil); errors.As(err, &ua); {
		err = m.Nexus(nexus).WriteAt(context.Background(), block('x'), 0)
	}
	if !errors.Is(err, ErrConflict) {
		t.Fatalf("WriteAt on nexus %s = %v, want ErrConflict", nexus, err)
	}
}

// TestOldPathCannotWriteWhenTheUnitIsReset checks that the old path is unregistered before the reset. The
// opposite order would let a write through in between.
func TestOldPathCannotWriteWhenTheUnitIsReset(t *testing.T) {
	ctx := context.Background()
	for _, strict := range []bool{false, true} {
		_, g, p, _ := onTwoPaths(t, strict)
		for _, path := range [][2]string{{"first", "second"}, {"second", "first"}} {
			p.use(path[1])
			resets := p.m.Resets()
			must(t, g.Settle(ctx, func() error {
				refuses(t, p.m, path[0])
				return p.ResetUnit(ctx)
			}))
			if p.m.Resets() != resets+1 {
				t.Fatalf("Settle caused %d resets, want 1", p.m.Resets()-resets)
			}
			must(t, g.WriteAt(ctx, block('b'), 0))
		}
		p.use("second")
		must(t, RemoveOtherPaths(ctx, p, 0xb))
		refuses(t, p.m, "first")
	}
}

// TestResetOnAnotherPathIsRepeated checks that a reset is repeated if the path changes between the
// verification and the reset.
func TestResetOnAnotherPathIsRepeated(t *testing.T) {
	ctx := context.Background()
	_, g, p, _ := onTwoPaths(t, false)
	must(t, g.Settle(ctx, func() error {
		if p.Session() == 1 {
			p.use("second")
		}
		return p.ResetUnit(ctx)
	}))
	refuses(t, p.m, "first")
}

// TestFenceWhileThePathChanges fences the node at each step of a path change, and checks that it writes on
// neither path. While a strict target briefly has no key for the node, the lease stops the writes.
func TestFenceWhileThePathChanges(t *testing.T) {
	ctx := context.Background()
	for _, strict := range []bool{false, true} {
		for point, fenced := 0, true; fenced; point++ {
			other, g, p, denied := onTwoPaths(t, strict)
			step := 0
			fenced = false
			p.before = func(ReserveOut) {
				if step++; step-1 != point {
					return
				}
				r, err := readReservations(ctx, other.LUN())
				must(t, err)
				if !r.Has(0xb) {
					*denied = errors.New("the lease is over")
				}
				_, err = Fence(ctx, other.LUN(), FenceRequest{Own: 0xa, Victim: 0xb, Type: 5})
				must(t, err)
				fenced = true
			}
			p.after = p.before
			p.use("second")
			if err := g.WriteAt(ctx, block('b'), 0); fenced != errors.Is(err, ErrFenced) || !fenced && (err != nil || point < 6) {
				t.Fatalf("strict %v, step %d, fenced %v: WriteAt = %v, want ErrFenced if fenced, else nil after at least 6 steps",
					strict, point, fenced, err)
			}
			refuses(t, p.m, "first")
		}
	}
}
