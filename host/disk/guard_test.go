package disk

import (
	"context"
	"errors"
	"testing"
)

// gate returns a Guard for the named nexus of m, with a revocable permit.
func gate(t *testing.T, m *Memory, name string, key Key, kind Type) (*Guard, *error) {
	t.Helper()
	denied := new(error)
	g, err := NewGuard(m.Nexus(name), GuardOptions{Type: kind, Permit: func() error { return *denied }})
	must(t, err)
	if err := g.WriteAt(context.Background(), block('x'), 0); !errors.Is(err, ErrFenced) {
		t.Fatalf("WriteAt before the first Admit = %v, want ErrFenced", err)
	}
	must(t, g.Admit(context.Background(), key))
	return g, denied
}

func wantFenced(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, ErrFenced) {
		t.Fatalf("got %v, want fenced", err)
	}
}

// TestGuardIsFenced checks that a preempted node stays fenced, whatever happens to the target, until it is
// admitted with a new key.
func TestGuardIsFenced(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	a, _ := gate(t, m, "a", 0xa, 5)
	b, _ := gate(t, m, "b", 0xb, 5)
	must(t, a.WriteAt(ctx, block('a'), 0))
	must(t, b.WriteAt(ctx, block('b'), testBlock))
	_, err := Fence(ctx, a.LUN(), FenceRequest{Own: 0xa, Victim: 0xb, Type: 5})
	must(t, err)
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	m.Restart(true) // the target now accepts any write, so only the gate protects the LUN
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	wantFenced(t, b.Flush(ctx))
	must(t, b.ReadAt(ctx, block(0), 0))
	must(t, a.WriteAt(ctx, block('a'), 0))
	must(t, b.Admit(ctx, 0xb2))
	must(t, b.WriteAt(ctx, block('b'), 0))
	must(t, b.Close())
	if err := b.ReadAt(ctx, block(0), 0); !errors.Is(err, ErrClosed) {
		t.Fatalf("ReadAt after Close = %v, want ErrClosed", err)
	}
}

// TestGuardAfterSessionLoss checks that a node continues after a new login on both kinds of target, and
// leaves no duplicate key.
func TestGuardAfterSessionLoss(t *testing.T) {
	ctx := context.Background()
	for _, keep := range []bool{true, false} {
		for _, kind := range []Type{1, 5} {
			m := NewMemory(64*testBlock, testBlock)
			a, _ := gate(t, m, "a", 0xa, kind)
			m.Relogin("a", keep)
			must(t, a.WriteAt(ctx, block('a'), 0))
			r, err := a.LUN().Reservations(ctx)
			must(t, err)
			if len(r.Keys) != 1 || r.Type != kind {
				t.Errorf("keep %v, type %d: reservations after a new login = %+v, want that type with one key", keep, kind, r)
			}
		}
	}
}

// TestGuardWithLeftoverKey covers a key that is still registered for a node's old nexus while another node
// holds the reservation.
func TestGuardWithLeftoverKey(t *testing.T) {
	ctx := context.Background()
	for _, strict := range []bool{false, true} {
		m := NewMemory(64*testBlock, testBlock)
		if strict {
			m.Strict()
		}
		a, _ := gate(t, m, "a", 0xa, 5)
		gate(t, m, "b", 0xb, 5)
		b, _ := gate(t, m, "b renamed", 0xb, 5)
		must(t, b.WriteAt(ctx, block('b'), 0))
		must(t, a.WriteAt(ctx, block('a'), 0))
		r, err := a.LUN().Reservations(ctx)
		must(t, err)
		if len(r.Keys) != 2 || !r.Has(0xb) {
			t.Errorf("strict %v: reservations = %+v, want two keys, including 0xb", strict, r)
		}
	}
}

// TestGuardFencedWhileAway checks that the guard notices that its key was removed while there was no session.
func TestGuardFencedWhileAway(t *testing.T) {
	ctx := context.Background()
	for _, keep := range []bool{true, false} {
		m := NewMemory(64*testBlock, testBlock)
		a, _ := gate(t, m, "a", 0xa, 5)
		b, _ := gate(t, m, "b", 0xb, 5)
		m.Relogin("b", keep)
		_, err := Fence(ctx, a.LUN(), FenceRequest{Own: 0xa, Victim: 0xb, Type: 5})
		must(t, err)
		wantFenced(t, b.WriteAt(ctx, block('x'), 0))
		r, err := a.LUN().Reservations(ctx)
		must(t, err)
		if r.Has(0xb) {
			t.Errorf("keep %v: the fenced node registered again", keep)
		}
	}
}

// TestGuardFencedBetween removes the key just before each step of the verification in turn. The node must
// never write afterwards, and must leave no key.
func TestGuardFencedBetween(t *testing.T) {
	ctx := context.Background()
	for _, keep := range []bool{true, false} {
		for step := 1; step <= 12; step++ {
			m := NewMemory(64*testBlock, testBlock)
			a, _ := gate(t, m, "a", 0xa, 5)
			n, armed := 0, false
			f := NewFaulty(m.Nexus("b"), func(op Op) error {
				if !armed || op.Done {
					return nil
				}
				if n++; n == step {
					_, err := Fence(ctx, a.LUN(), FenceRequest{Own: 0xa, Victim: 0xb, Type: 5})
					must(t, err)
				}
				return nil
			})
			b, err := NewGuard(f, GuardOptions{Type: 5, Permit: func() error { return nil }})
			must(t, err)
			must(t, b.Admit(ctx, 0xb))
			m.Relogin("b", keep)
			armed = true
			err = b.WriteAt(ctx, block('x'), 0)
			fenced := n >= step
			if fenced {
				wantFenced(t, err)
			}
			wrote := !fenced && err == nil
			r, err := a.LUN().Reservations(ctx)
			must(t, err)
			if r.Has(0xb) != wrote || !r.Has(0xa) || r.Type != 5 {
				t.Errorf("keep %v, step %d: reservations = %+v, wrote = %v; want type 5 with key 0xa, and key 0xb only if the node wrote",
					keep, step, r, wrote)
			}
		}
	}
}

// TestGuardTargetForgot checks that after a target restart without APTPL, a node registers its key again only
// while it is permitted to.
func TestGuardTargetForgot(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	a, deniedA := gate(t, m, "a", 0xa, 5)
	b, deniedB := gate(t, m, "b", 0xb, 5)
	must(t, a.Check(ctx))
	m.Restart(true)
	*deniedB = errors.New("lease is over")
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	must(t, a.WriteAt(ctx, block('a'), 0))
	r, err := a.LUN().Reservations(ctx)
	must(t, err)
	if !r.Has(0xa) || r.Has(0xb) || r.Type != 5 {
		t.Fatalf("reservations = %+v, want type 5 with key 0xa and without 0xb", r)
	}
	*deniedB = nil // the lease was renewed, so the node was not fenced
	must(t, b.WriteAt(ctx, block('b'), 0))
	*deniedA = errors.New("lease is over")
	wantFenced(t, a.WriteAt(ctx, block('x'), 0))
	*deniedA = nil
	must(t, a.WriteAt(ctx, block('a'), 0))
}

// TestGuardStaleSession checks that a write that passed the gate before the session was lost is not executed
// on the next session.
func TestGuardStaleSession(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	once := false
	f := NewFaulty(m.Nexus("a"), func(op Op) error {
		if op.Kind == OpWrite && !op.Done && !once {
			once = true // the write has passed the gate: restart the target, and consume the unit attention elsewhere
			m.Restart(true)
			wantAttention(t, m.Nexus("a").Flush(ctx), 0x29, 0)
		}
		return nil
	})
	permits := 0
	g, err := NewGuard(f, GuardOptions{Type: 5, Permit: func() error {
		permits++
		if once {
			return errors.New("lease is over")
		}
		return nil
	}})
	must(t, err)
	must(t, g.Admit(ctx, 0xa))
	wantFenced(t, g.WriteAt(ctx, block('x'), 0))
	got := block('?')
	must(t, g.ReadAt(ctx, got, 0))
	if got[0] != 0 {
		t.Fatal("the write was performed on the new session")
	}
}

func TestGuardStrictFlush(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	g, err := NewGuard(m.Nexus("a"), GuardOptions{Type: 1, Permit: func() error { return nil }, StrictFlush: true})
	must(t, err)
	must(t, g.Admit(ctx, 0xa))
	must(t, g.WriteAt(ctx, block('a'), 0))
	must(t, g.Flush(ctx))
	m.Relogin("a", true)
	must(t, g.Flush(ctx))
	must(t, g.WriteAt(ctx, block('a'), 0))
	m.Relogin("a", true)
	must(t, g.WriteAt(ctx, block('b'), testBlock))
	if err := g.Flush(ctx); !errors.Is(err, ErrPathLost) {
		t.Fatalf("Flush after a lost session = %v, want ErrPathLost", err)
	}
	must(t, g.WriteAt(ctx, block('a'), 0))
	must(t, g.Flush(ctx))
}

// TestGuardWitness checks that a type 1 reservation is exclusive to one node.
func TestGuardWitness(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	a, _ := gate(t, m, "a", 0xa, 1)
	b, err := NewGuard(m.Nexus("b"), GuardOptions{Type: 1, Permit: func() error { return nil }})
	must(t, err)
	wantConflict(t, b.Admit(ctx, 0xb))
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	_, err = Fence(ctx, b.LUN(), FenceRequest{Own: 0xb, Victim: 0xa, Type: 1})
	must(t, err)
	must(t, b.Admit(ctx, 0xb))
	must(t, b.WriteAt(ctx, block('b'), 0))
	wantFenced(t, a.WriteAt(ctx, block('x'), 0))
}

func TestGuardOptions(t *testing.T) {
	if _, err := NewGuard(NewMemory(testBlock, testBlock), GuardOptions{Type: 3}); err == nil {
		t.Error("NewGuard with type 3 and no permit succeeded, want an error")
	}
}

// TestGuardHolderLeaves checks that when the reservation's holder unregisters, the other nodes reserve again
// and continue.
func TestGuardHolderLeaves(t *testing.T) {
	ctx := t.Context()
	m := NewMemory(1<<20, 512)
	a, _ := gate(t, m, "a", 0xa, 5)
	b, _ := gate(t, m, "b", 0xb, 5)
	c, _ := gate(t, m, "c", 0xc, 5)
	must(t, a.LUN().Reserve(ctx, ReserveOut{Action: Register, Key: 0xa}))
	for _, g := range []*Guard{b, c} {
		must(t, g.WriteAt(ctx, make([]byte, 512), 0))
	}
	r, err := b.LUN().Reservations(ctx)
	must(t, err)
	if r.Type != WriteExclusiveRegistrantsOnly || r.Has(0xa) || !r.Has(0xb) || !r.Has(0xc) {
		t.Fatalf("reservations = %+v, want type 5 with keys 0xb and 0xc and without 0xa", r)
	}
	wantConflict(t, m.Nexus("stranger").WriteAt(ctx, make([]byte, 512), 0))
}
