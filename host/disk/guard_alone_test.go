package disk

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
)

// alone opens a gate for the named nexus of m with AdmitAlone.
func alone(m *Memory, name string, key Key, permit func() error) (*Guard, error) {
	g, err := NewGuard(m.Nexus(name), GuardOptions{Type: WriteExclusiveRegistrantsOnly, Permit: permit})
	if err == nil {
		err = g.AdmitAlone(context.Background(), key)
	}
	return g, err
}

// TestAdmitAloneWaitsForLateWrites checks that AdmitAlone waits for the late writes of any previous owner,
// including this node.
func TestAdmitAloneWaitsForLateWrites(t *testing.T) {
	ctx := context.Background()
	for _, before := range []string{"a", "b"} {
		m := NewMemory(64*testBlock, testBlock)
		free := func() error { return nil }
		old, err := alone(m, before, 0xb, free)
		must(t, err)
		release := m.Hold(before)
		go func() { _ = old.WriteAt(ctx, block('o'), 0) }()
		waitInside(m, 1)
		admitted := make(chan error, 1)
		var next *Guard
		go func() { var err error; next, err = alone(m, "a", 0xa, free); admitted <- err }()
		select {
		case err := <-admitted:
			t.Fatalf("AdmitAlone returned while a write of %s was in progress: %v", before, err)
		case <-time.After(20 * time.Millisecond):
		}
		release()
		must(t, <-admitted)
		must(t, next.WriteAt(ctx, block('n'), 0))
		if r := m.table.read(); !slices.Equal(r.Keys, []Key{0xa}) || r.Type != WriteExclusiveRegistrantsOnly {
			t.Errorf("reservations after AdmitAlone took over from %s = %+v, want type 5 with only key 0xa", before, r)
		}
		if before == "b" {
			wantFenced(t, old.WriteAt(ctx, block('x'), 0))
		}
	}
}

// TestAdmitAloneWithExpiredPermit checks that a node whose permit has expired by the time it reads the keys
// fences no node, since it may see its successor's key.
func TestAdmitAloneWithExpiredPermit(t *testing.T) {
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	var g, next *Guard
	var over error
	late := NewFaulty(m.Nexus("late"), func(op Op) error {
		// The node stalls after Admit, before it reads the other keys.
		if _, admitted, _ := g.state(); op.Kind == OpReservations && !op.Done && admitted && next == nil {
			over = errors.New("lease is over")
			var err error
			next, err = alone(m, "next", 0xb, func() error { return nil })
			must(t, err)
		}
		return nil
	})
	var err error
	g, err = NewGuard(late, GuardOptions{Type: WriteExclusiveRegistrantsOnly, Permit: func() error { return over }})
	must(t, err)
	wantFenced(t, g.AdmitAlone(ctx, 0xa))
	if next == nil {
		t.Fatal("no successor was admitted")
	}
	must(t, next.WriteAt(ctx, block('n'), 0))
	if r := m.table.read(); !r.Has(0xb) {
		t.Errorf("reservations = %+v, want key 0xb to be registered", r)
	}
}
