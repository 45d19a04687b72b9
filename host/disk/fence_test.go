package disk

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// fencePair returns a LUN with a type 5 reservation, and a and b registered.
func fencePair(t *testing.T) *Memory {
	t.Helper()
	ctx := context.Background()
	m := NewMemory(64*testBlock, testBlock)
	a, b := m.Nexus("a"), m.Nexus("b")
	must(t, a.Reserve(ctx, ReserveOut{Action: RegisterIgnore, ServiceKey: 0xa}))
	must(t, b.Reserve(ctx, ReserveOut{Action: RegisterIgnore, ServiceKey: 0xb}))
	must(t, a.Reserve(ctx, ReserveOut{Action: ReserveAction, Key: 0xa, Type: 5}))
	return m
}

var abFence = FenceRequest{Own: 0xa, Victim: 0xb, Type: 5}

func proved(t *testing.T, m *Memory, p Proof) {
	t.Helper()
	r := m.table.read()
	if p.Victim != 0xb || p.LUN != m.info.ID || r.Has(0xb) || !r.Has(0xa) || r.Type != 5 {
		t.Fatalf("proof = %+v with reservations %+v, want victim 0xb on this LUN, and type 5 with key 0xa and not 0xb", p, r)
	}
}

// TestFenceWaitsForLateWrites checks that Fence returns no proof while a write is in flight.
func TestFenceWaitsForLateWrites(t *testing.T) {
	ctx := context.Background()
	m := fencePair(t)
	release := m.Hold("b")
	wrote := make(chan error, 1)
	go func() { wrote <- m.Nexus("b").WriteAt(ctx, block('b'), 0) }()
	waitInside(m, 1)
	short, cancel := context.WithCancel(ctx)
	f := NewFaulty(m.Nexus("a"), func(op Op) error {
		if op.Kind == OpReset {
			cancel()
		}
		return nil
	})
	if _, err := Fence(short, f, abFence); !errors.Is(err, ErrNotFenced) || !errors.Is(err, context.Canceled) {
		t.Fatalf("cancelled Fence with a write in flight = %v, want ErrNotFenced and context.Canceled", err)
	}
	done := make(chan error, 1)
	var p Proof
	go func() {
		var err error
		p, err = Fence(ctx, m.Nexus("a"), abFence)
		done <- err
	}()
	release()
	must(t, <-wrote)
	must(t, <-done)
	proved(t, m, p)
}

// ender is a LUN that records EndSessions calls for registered keys, and fails them.
type ender struct {
	LUN
	asked []Key
}

func (e *ender) EndSessions(ctx context.Context, victim Key) error {
	if r, err := readReservations(ctx, e.LUN); err == nil && r.Has(victim) {
		e.asked = append(e.asked, victim)
	}
	return ErrUnsupported
}

// TestFenceEndsSessions checks that the victim's sessions are terminated before the key that identifies them
// is removed, and that the fence succeeds if they cannot be terminated.
func TestFenceEndsSessions(t *testing.T) {
	m := fencePair(t)
	e := &ender{LUN: m.Nexus("a")}
	proof, err := Fence(context.Background(), e, abFence)
	must(t, err)
	proved(t, m, proof)
	if len(e.asked) != 1 || e.asked[0] != 0xb {
		t.Errorf("Fence called EndSessions for keys %v, want only 0xb", e.asked)
	}
}

// keptSessions is a LUN of the given vendor whose EndSessions returns err. It records the time of the first reset.
type keptSessions struct {
	LUN
	vendor string
	err    error
	reset  time.Time
}

func (k *keptSessions) EndSessions(context.Context, Key) error { return k.err }

func (k *keptSessions) Info() Info {
	info := k.LUN.Info()
	info.Vendor = k.vendor
	return info
}

func (k *keptSessions) ResetUnit(ctx context.Context) error {
	if k.reset.IsZero() {
		k.reset = time.Now()
	}
	return k.LUN.ResetUnit(ctx)
}

func TestResetWaitsUntilTheTargetClosesAKeptSession(t *testing.T) {
	for name, c := range map[string]struct {
		vendor string
		err    error
		typ    Type
		want   time.Duration
	}{
		"session ended":             {vendorLIO, nil, WriteExclusiveRegistrantsOnly, 0},
		"login refused":             {"QNAP", ErrPathLost, WriteExclusiveRegistrantsOnly, endSessionsTimeout},
		"login refused for witness": {vendorLIO, ErrPathLost, WriteExclusive, 0},
		"kernel's LUN on LIO":       {vendorLIO, ErrUnsupported, WriteExclusiveRegistrantsOnly, endSessionsTimeout},
		"kernel's LUN on an array":  {"NETAPP", ErrUnsupported, WriteExclusiveRegistrantsOnly, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMemory(64*testBlock, testBlock)
				lun := &keptSessions{LUN: m.Nexus("a"), vendor: c.vendor, err: c.err}
				must(t, lun.Reserve(t.Context(), ReserveOut{Action: RegisterIgnore, ServiceKey: 0xa}))
				must(t, m.Nexus("b").Reserve(t.Context(), ReserveOut{Action: RegisterIgnore, ServiceKey: 0xb}))
				begin := time.Now()
				_, err := Fence(t.Context(), lun, FenceRequest{Own: 0xa, Victim: 0xb, Type: c.typ})
				must(t, err)
				if got := lun.reset.Sub(begin); got != c.want {
					t.Errorf("the reset was sent after %v, want %v", got, c.want)
				}
			})
		})
	}
}

// TestFenceFailures drops each command or its response in turn, once or permanently. A proof must require an
// acknowledged reset and keys that were read back.
func TestFenceFailures(t *testing.T) {
	ctx := context.Background()
	for _, fault := range []error{
		ErrPathLost, &AttentionError{ASC: 0x29}, &AttentionError{ASC: 0x2a, ASCQ: 0x03}, ErrConflict, &SenseError{Key: 4},
	} {
		for _, after := range []bool{false, true} {
			for _, forGood := range []bool{false, true} {
				for step := 1; step <= 6; step++ {
					t.Run(fmt.Sprintf("%v/after=%v/good=%v/%d", fault, after, forGood, step), func(t *testing.T) {
						m := fencePair(t)
						n := 0
						resetAt := 0
						readAt := 0
						f := NewFaulty(m.Nexus("a"), func(op Op) error {
							if !op.Done {
								n++
							}
							if op.Done == after && (n == step || forGood && n > step) {
								return fault
							}
							switch {
							case op.Done && op.Kind == OpReset:
								resetAt = n
							case op.Done && op.Kind == OpReservations:
								readAt = n
							}
							return nil
						})
						p, err := Fence(ctx, f, abFence)
						if err != nil {
							if !errors.Is(err, ErrNotFenced) {
								t.Fatalf("Fence = %v, want nil or ErrNotFenced", err)
							}
							return
						}
						if resetAt == 0 || readAt < resetAt {
							t.Fatalf("Fence returned a proof with the reset at command %d and the read at %d of %d, want a reset and then a read",
								resetAt, readAt, n)
						}
						proved(t, m, p)
					})
				}
			}
		}
	}
}

// TestFenceRestart restarts the target before each step. Any proof must describe the state after the restart.
func TestFenceRestart(t *testing.T) {
	ctx := context.Background()
	for _, forget := range []bool{false, true} {
		for step := 1; step <= 5; step++ {
			m := fencePair(t)
			n := 0
			f := NewFaulty(m.Nexus("a"), func(op Op) error {
				if !op.Done {
					if n++; n == step {
						m.Restart(forget)
					}
				}
				return nil
			})
			p, err := Fence(ctx, f, abFence)
			switch {
			case err == nil && forget:
				t.Errorf("restart at step %d: Fence returned a proof although the target lost its keys", step)
			case err == nil:
				proved(t, m, p)
			case !forget:
				t.Errorf("restart at step %d: Fence on a target that keeps its keys = %v, want nil", step, err)
			}
		}
	}
}

func TestFenceRefuses(t *testing.T) {
	ctx := context.Background()
	m := fencePair(t)
	for name, req := range map[string]FenceRequest{
		"itself":        {Own: 0xa, Victim: 0xa, Type: 5},
		"no key":        {Victim: 0xb, Type: 5},
		"no type":       {Own: 0xa, Victim: 0xb},
		"wrong type":    {Own: 0xa, Victim: 0xb, Type: 1},
		"not there":     {Own: 0xc, Victim: 0xb, Type: 5},
		"no such nexus": {Own: 0xb, Victim: 0xa, Type: 5},
	} {
		if _, err := Fence(ctx, m.Nexus("a"), req); !errors.Is(err, ErrNotFenced) {
			t.Errorf("%s: Fence = %v, want ErrNotFenced", name, err)
		}
	}
	if r := m.table.read(); !r.Has(0xa) || !r.Has(0xb) {
		t.Errorf("reservations after the refused fences = %+v, want keys 0xa and 0xb", r)
	}
	// Fence is idempotent: the second call returns a proof too.
	for range 2 {
		p, err := Fence(ctx, m.Nexus("a"), abFence)
		must(t, err)
		proved(t, m, p)
	}
}
