package storagelease

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
)

const span = 2 * time.Second

var (
	background = context.Background()
	owner      = Holder{Cluster: 7, Node: 2, Epoch: 5}
	victim     = Victims{Cluster: 7, Node: 2, Epoch: 5}
	errNoPath  = errors.New("no path")
)

// volume is a Device with a volatile cache.
type volume struct {
	cached, durable []byte
	// before, if set, runs before each command and may fail it.
	before func(command string) error
}

func newVolume() *volume { return &volume{cached: make([]byte, End), durable: make([]byte, End)} }

func (v *volume) do(command string, effect func()) error {
	if v.before != nil {
		if err := v.before(command); err != nil {
			return err
		}
	}
	effect()
	return nil
}

func (v *volume) ReadAt(_ context.Context, p []byte, off int64) error {
	return v.do("read", func() { copy(p, v.cached[off:]) })
}

func (v *volume) WriteAt(_ context.Context, p []byte, off int64) error {
	return v.do("write", func() { copy(v.cached[off:], p) })
}

func (v *volume) Flush(context.Context) error {
	return v.do("flush", func() { copy(v.durable, v.cached) })
}

func (v *volume) losePower() { copy(v.cached, v.durable) }

// beforeCommand runs do once, before the command with this number from now on. It returns whether that has happened.
func (v *volume) beforeCommand(number int, do func() error) (happened *bool) {
	happened = new(false)
	v.before = func(string) error {
		if number--; number >= 0 {
			return nil
		}
		v.before, *happened = nil, true
		return do()
	}
	return happened
}

type node struct {
	now, leaderUntil time.Duration
	facts            Facts
}

func (n *node) Now() time.Duration { return n.now }

func (n *node) LeaderLease() (time.Duration, time.Duration) { return n.leaderUntil, span }

func (n *node) Facts() Facts { return n.facts }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unticketed returns a new lease of a node that has the leader's.
func unticketed() (*Lease, *volume, *node) {
	v, n := newVolume(), &node{now: time.Hour, leaderUntil: time.Hour + span}
	return New(v, 3, owner, n, 0), v, n
}

// lapsed returns a lease with a ticket, whose node has just lost the leader's.
func lapsed(t *testing.T) (*Lease, *volume, *node) {
	t.Helper()
	l, v, n := unticketed()
	must(t, l.Tend(background))
	if l.Due() {
		t.Fatal("a step is due while the leader's lease is fresh, so a healthy node would keep writing to its volumes")
	}
	n.now = n.leaderUntil
	return l, v, n
}

func revoke(t *testing.T, v *volume, who Victims) time.Duration {
	t.Helper()
	wait, err := Revoke(background, v, who, span)
	must(t, err)
	return wait
}

func TestHeartbeatsRenewTheLease(t *testing.T) {
	l, v, n := lapsed(t)
	n.facts.NoCarrier = true
	for range 3 {
		n.now += time.Hour
		must(t, l.Tend(background))
		if left := l.Until() - n.now; left <= span/2 || left > span {
			t.Fatalf("the lease lasts for %v, want almost %v", left, span)
		}
		if s, _ := Read(background, v, 3, owner); s.Counter != uint64(n.now) || s.Facts != n.facts {
			t.Fatalf("standing = %+v, want the counter %d and %+v", s, n.now, n.facts)
		}
	}
	must(t, AskShutdown(background, v, 3, owner))
	must(t, l.Tend(background))
	if !l.ShutdownAsked() {
		t.Error("the node has not seen the request to shut down")
	}
}

func TestDeadNodeIsNotWaitedFor(t *testing.T) {
	_, v, _ := lapsed(t)
	if wait := revoke(t, v, victim); wait != 0 {
		t.Errorf("wait = %v for a node that wrote no heartbeat, want 0", wait)
	}
}

// TestRevocationAtAnyMoment puts a whole revocation, with or without a power failure of the target, before each command of a renewal.
func TestRevocationAtAnyMoment(t *testing.T) {
	for _, powerFails := range []bool{false, true} {
		for command := 0; ; command++ {
			l, v, n := lapsed(t)
			var safeFrom time.Duration
			happened := v.beforeCommand(command, func() error {
				if powerFails {
					v.losePower()
				}
				safeFrom = n.now + revoke(t, v, victim)
				v.losePower()
				return nil
			})
			for range 2 {
				_ = l.Tend(background)
				n.now += span / 8
			}
			if !*happened {
				break
			}
			if err := l.Tend(background); !errors.Is(err, ErrRevoked) || l.Until() > safeFrom {
				t.Errorf("command %d, power failure %v: Tend = %v with a lease until %v, want ErrRevoked and at most %v",
					command, powerFails, err, l.Until(), safeFrom)
			}
		}
	}
}

// TestRenewalAtAnyMoment puts a whole renewal before each command of a revocation.
func TestRenewalAtAnyMoment(t *testing.T) {
	for command := 0; ; command++ {
		l, v, n := lapsed(t)
		happened := v.beforeCommand(command, func() error { _ = l.Tend(background); return nil })
		if safeFrom := n.now + revoke(t, v, victim); l.Until() > safeFrom {
			t.Errorf("command %d: the lease lasts until %v, and the fence waits until %v", command, l.Until(), safeFrom)
		}
		if !*happened {
			return
		}
	}
}

// TestLateTicketGivesNoLease lets the leader's lease end before each command that takes the ticket. A revocation may have come first.
func TestLateTicketGivesNoLease(t *testing.T) {
	for command := range 5 {
		l, v, n := unticketed()
		v.beforeCommand(command, func() error { n.now = n.leaderUntil; return nil })
		for range 3 {
			must(t, l.Tend(background))
		}
		next := New(v, 3, owner, n, 0)
		must(t, next.Tend(background))
		if l.Until() != 0 || next.Until() != 0 {
			t.Errorf("command %d: leases until %v, and %v for the next process, want none", command, l.Until(), next.Until())
		}
	}
}

func TestFailedCommandIsRepeated(t *testing.T) {
	for command := 0; ; command++ {
		l, v, n := unticketed()
		happened := v.beforeCommand(command, func() error { return errNoPath })
		errs := []error{l.Tend(background), l.Tend(background)}
		n.now = n.leaderUntil
		errs = append(errs, l.Tend(background), l.Tend(background))
		if l.Until() <= n.now || *happened && !errors.Is(errors.Join(errs...), errNoPath) {
			t.Errorf("command %d: lease until %v at %v after %v, want a valid lease and the error", command, l.Until(), n.now, errs)
		}
		if command > 8 {
			return
		}
	}
}

func TestNextProcessContinues(t *testing.T) {
	_, v, n := lapsed(t)
	next := New(v, 3, owner, n, 0)
	must(t, next.Tend(background))
	if next.Until() <= n.now {
		t.Error("the next process of the node gets no lease with a valid ticket")
	}
}

func TestNodeIsIdleOnlyWhenTheLeadersLeaseLastsLonger(t *testing.T) {
	for leaderLeft, wantWait := range map[time.Duration]bool{span * 7 / 8: true, span: false} {
		l, v, n := lapsed(t)
		must(t, l.Tend(background))
		n.leaderUntil = n.now + leaderLeft
		must(t, l.Tend(background))
		if wait := revoke(t, v, victim); (wait > 0) != wantWait {
			t.Errorf("the leader's lease lasts for %v: wait = %v, want one: %v", leaderLeft, wait, wantWait)
		}
	}
}

func TestRevokeSelectsItsVictims(t *testing.T) {
	for who, want := range map[Victims]error{
		{Cluster: 7, Node: 2, Epoch: 4}: nil,
		{Cluster: 7, Node: 1, Epoch: 5}: nil,
		{Cluster: 8, Node: 2, Epoch: 5}: nil,
		{Cluster: 7, Node: 2, Epoch: 6}: ErrRevoked,
		{Cluster: 7, Epoch: 5}:          ErrRevoked,
	} {
		l, v, _ := lapsed(t)
		revoke(t, v, who)
		if err := l.Tend(background); !errors.Is(err, want) {
			t.Errorf("after the revocation of %+v, Tend = %v, want %v", who, err, want)
		}
	}
}

func TestRevocationFailsUnlessItIsDurable(t *testing.T) {
	for command := range 4 {
		_, v, _ := lapsed(t)
		v.beforeCommand(command, func() error { return errNoPath })
		if _, err := Revoke(background, v, victim, span); !errors.Is(err, errNoPath) {
			t.Errorf("command %d fails: Revoke = %v, want its error", command, err)
		}
	}
	_, v, _ := lapsed(t)
	v.beforeCommand(2, func() error { v.losePower(); return nil })
	if _, err := Revoke(background, v, victim, span); err == nil {
		t.Error("Revoke succeeded although the target lost the write before the flush")
	}
}

func TestNodeLeavesTheSlotOfItsSuccessorAlone(t *testing.T) {
	l, v, n := lapsed(t)
	successor := New(v, 3, Holder{Cluster: 7, Node: 9, Epoch: 1}, &node{now: time.Hour, leaderUntil: time.Hour + span}, 0)
	must(t, successor.Tend(background))
	before := slices.Clone(v.cached)
	must(t, l.Tend(background))
	if l.Until() > n.now || !slices.Equal(before, v.cached) {
		t.Errorf("a node whose slot was given away has written to it, or has a lease until %v", l.Until())
	}
}
