package block

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"quorate/host/disk"
)

// TestGateSurvivesHiddenRestart restarts the target while the kernel has a write, and hides the unit attention.
// The node must register again, also if another node has reserved the LUN first.
func TestGateSurvivesHiddenRestart(t *testing.T) {
	for name, others := range map[string][]disk.ReserveOut{
		"alone": nil,
		"after another node": {
			{Action: disk.RegisterIgnore, ServiceKey: 0xb},
			{Action: disk.ReserveAction, Key: 0xb, Type: disk.WriteExclusiveRegistrantsOnly},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newArray()
			g := a.admitted(t)
			restart := func() {
				a.lun.Restart(true)
				a.reserveAsOther(t, others...)
			}
			a.beforeWrite.Store(&restart)
			err := g.WriteAt(t.Context(), make([]byte, 512), 0)
			if r := a.reservations(t); err != nil || !r.Has(0xa) || r.Type == 0 {
				t.Errorf("%s: write during a restart = %v with %+v, want success with the key and a reservation", name, err, r)
			}
		})
	}
}

// TestHiddenRestartEndsTheSession checks that the user learns of a restart that kept the keys, because the
// target's cache may be lost.
func TestHiddenRestartEndsTheSession(t *testing.T) {
	for name, next := range map[string]func(*disk.Guard, context.Context) error{"Flush": (*disk.Guard).Flush, "Check": (*disk.Guard).Check} {
		synctest.Test(t, func(t *testing.T) {
			a := newArray()
			g := a.admitted(t)
			session := g.LUN().(disk.Sessioned).Session
			before := session()
			a.lun.Restart(false)
			a.poweredOn.Store(a.reservations(t).Generation)
			if err := next(g, t.Context()); err != nil || session() == before {
				t.Errorf("%s after a restart = %v on session %d, want success on a session after %d", name, err, session(), before)
			}
		})
	}
}

// TestUngatedWriteAfterHiddenRestart is a witness host that wakes after a fence and a restart of the target.
func TestUngatedWriteAfterHiddenRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		lun := a.openLUN(t)
		must(t, lun.Reserve(t.Context(), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xa}))
		a.lun.Restart(true)
		err := lun.WriteAt(t.Context(), bytes.Repeat([]byte{1}, 512), 0)
		stored := make([]byte, 512)
		_, readErr := pastAttentions(func() error { return a.lun.ReadAt(t.Context(), stored, 0) })
		if _, is := errors.AsType[*disk.AttentionError](err); !is || readErr != nil || stored[0] != 0 {
			t.Errorf("write after a restart = %v, and the LUN has %d (%v); want a unit attention and no data", err, stored[0], readErr)
		}
	})
}

// TestHiddenFenceStaysAFence has another user of the path, such as multipathd, take the unit attention.
func TestHiddenFenceStaysAFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		g := a.admitted(t)
		a.reserveAsOther(t, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xb},
			disk.ReserveOut{Action: disk.Preempt, Key: 0xb, ServiceKey: 0xa, Type: disk.WriteExclusiveRegistrantsOnly})
		_, err := pastAttentions(func() error { return a.ports["sda"].nexus.ReadAt(t.Context(), make([]byte, 512), 0) })
		must(t, err)
		if err := g.WriteAt(t.Context(), make([]byte, 512), 0); !errors.Is(err, disk.ErrFenced) || a.reservations(t).Has(0xa) {
			t.Errorf("write after a fence = %v with %+v, want ErrFenced and no key 0xa", err, a.reservations(t))
		}
	})
}

// TestKeysAreReadOnlyAfterAFailure also checks that a harmless failure, such as TASK SET FULL, keeps the session.
func TestKeysAreReadOnlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		g := a.admitted(t)
		session, before := g.LUN().(disk.Sessioned).Session(), a.keyReads.Load()
		for i := range 10 {
			if i == 5 {
				a.ports["sda"].failures.Add(1)
			}
			must(t, g.WriteAt(t.Context(), make([]byte, 512), 0))
		}
		if reads, now := a.keyReads.Load()-before, g.LUN().(disk.Sessioned).Session(); reads != 1 || now != session {
			t.Errorf("ten writes and one failure read the keys %d times and ended on session %d, want once and %d", reads, now, session)
		}
	})
}
