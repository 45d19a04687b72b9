package disk

import (
	"context"
	"errors"
	"testing"
)

func wantWithdrawn(t *testing.T, g *Guard, err error) {
	t.Helper()
	if !errors.Is(err, ErrWithdrawn) || Uncertain(err) || !g.Withdrawn() || g.Fenced() != nil {
		t.Fatalf("got %v, fenced %v, want withdrawn", err, g.Fenced())
	}
}

// TestGuardWithdraws checks that a withdrawn node is not fenced when its key is removed, and neither writes
// nor registers until Return, whatever the target does.
func TestGuardWithdraws(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	a, _ := gate(t, m, "a", 0xa, 5)
	b, denied := gate(t, m, "b", 0xb, 5)
	release := m.Hold("b")
	wrote := make(chan error, 1)
	go func() { wrote <- b.WriteAt(ctx, block('b'), 0) }()
	waitInside(m, 1)
	b.Withdraw()
	wantWithdrawn(t, b, b.WriteAt(ctx, block('x'), testBlock))
	release()
	must(t, <-wrote) // the write was already in flight
	for range 2 {
		_, err := Fence(ctx, a.LUN(), abFence)
		must(t, err)
		wantWithdrawn(t, b, b.WriteAt(ctx, block('x'), 0))
		wantWithdrawn(t, b, b.Flush(ctx))
		must(t, b.Check(ctx)) // the LUN responds
		m.Restart(true)
		must(t, a.WriteAt(ctx, block('a'), 0))
		wantWithdrawn(t, b, b.WriteAt(ctx, block('x'), 0))
		must(t, b.Check(ctx))
		if r := m.table.read(); r.Has(0xb) || !r.Has(0xa) {
			t.Fatalf("reservations = %+v, want key 0xa and not 0xb", r)
		}
		*denied = errors.New("lease is over")
		if err := b.Return(ctx); !errors.Is(err, ErrFenced) || !b.Withdrawn() {
			t.Fatalf("Return without a lease = %v, want ErrFenced and the guard still withdrawn", err)
		}
		*denied = nil
		must(t, b.Return(ctx))
		must(t, b.Return(ctx)) // Return is idempotent
		must(t, b.WriteAt(ctx, block('b'), 0))
		must(t, a.Check(ctx))
		b.Withdraw()
	}
	must(t, b.Return(ctx))
	_, err := Fence(ctx, a.LUN(), abFence)
	must(t, err)
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	wantFenced(t, b.Return(ctx))
	b.Withdraw()
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
}

// TestGuardWithdrawsAnywhere withdraws the node and removes its key before each command of a verification or
// a Return. The node must stop writing, and return with exactly one key.
func TestGuardWithdrawsAnywhere(t *testing.T) {
	ctx := context.Background()
	for _, back := range []bool{false, true} {
		for _, keep := range []bool{true, false} {
			for step := 1; step <= 12; step++ {
				m := NewMemory(64*testBlock, testBlock)
				a, _ := gate(t, m, "a", 0xa, 5)
				n, armed := 0, false
				var b *Guard
				f := NewFaulty(m.Nexus("b"), func(op Op) error {
					if !armed || op.Done {
						return nil
					}
					if n++; n == step {
						b.Withdraw()
						_, err := Fence(ctx, a.LUN(), abFence)
						must(t, err)
					}
					return nil
				})
				b, err := NewGuard(f, GuardOptions{Type: 5, Permit: func() error { return nil }})
				must(t, err)
				must(t, b.Admit(ctx, 0xb))
				if back {
					b.Withdraw()
				}
				m.Relogin("b", keep)
				armed = true
				if back {
					err = b.Return(ctx)
				}
				if err == nil {
					err = b.WriteAt(ctx, block('x'), 0)
				}
				armed = false
				if n >= step {
					if err == nil {
						t.Fatalf("back %v, keep %v, step %d: WriteAt of the withdrawn node succeeded, want an error", back, keep, step)
					}
					wantWithdrawn(t, b, b.WriteAt(ctx, block('x'), 0))
					got := block('?')
					must(t, a.ReadAt(ctx, got, 0))
					if got[0] != 0 {
						t.Fatalf("back %v, keep %v, step %d: a write of the withdrawn node reached the LUN", back, keep, step)
					}
					must(t, b.Return(ctx))
				} else {
					must(t, err)
				}
				must(t, b.WriteAt(ctx, block('b'), 0))
				if r := m.table.read(); count(r.Keys, 0xb) != 1 || !r.Has(0xa) || r.Type != 5 {
					t.Errorf("back %v, keep %v, step %d: reservations = %+v, want type 5 with key 0xa and one key 0xb", back, keep, step, r)
				}
			}
		}
	}
}

// TestGuardOnSeveralPaths checks that each path has its own registration, also on a strict target, and that a
// fence removes them all.
func TestGuardOnSeveralPaths(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	m.Strict()
	a, _ := gate(t, m, "a", 0xa, 5)
	b, err := NewGuard(m.Nexus("b"), GuardOptions{Type: 5, Permit: func() error { return nil }, Paths: true})
	must(t, err)
	must(t, b.Admit(ctx, 0xb))
	for range 2 {
		m.Relogin("b", false)
		must(t, b.WriteAt(ctx, block('b'), 0))
	}
	if n := count(m.table.read().Keys, 0xb); n != 3 {
		t.Fatalf("key 0xb has %d registrations, want 3", n)
	}
	_, err = Fence(ctx, a.LUN(), abFence)
	must(t, err)
	m.Relogin("b", false)
	wantFenced(t, b.WriteAt(ctx, block('x'), 0))
	if r := m.table.read(); r.Has(0xb) {
		t.Fatalf("reservations = %+v, want no key 0xb", r)
	}
}
