package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestGuestThatHungAsItMovedIsFound checks that a pause during a migration does not reset the knowledge that
// the guest has an agent.
func TestGuestThatHungAsItMovedIsFound(t *testing.T) {
	w, h := &pb.Watch{Agent: true, AfterMs: 10_000}, &pb.GuestHealth{Agent: pb.Health_HEALTH_WELL}
	var s GuestSights
	var due bool
	for i, see := range []GuestSight{
		{Disk: true}, {Runs: true, Disk: true, Agent: true}, {Runs: true, Disk: true, Agent: true}, {Runs: true, Disk: true, Agent: true},
	} {
		if due {
			t.Errorf("the guest is considered failed too early, before check %d", i)
		}
		h, due = healthOf(w, h, s.Add(t0.Add(time.Duration(i)*5*time.Second), see))
	}
	if !due || h.Agent != pb.Health_HEALTH_FAILED {
		t.Errorf("after 10 s of silence, health of the guest agent = %v and due = %v, want HEALTH_FAILED and true", h.Agent, due)
	}
}

// TestGuestIsSilentOnlyWhileItCouldAnswer checks that silence is not counted while the guest boots, has no
// agent, is paused, saved or migrated, has a stalled disk, or is not checked.
func TestGuestIsSilentOnlyWhileItCouldAnswer(t *testing.T) {
	well := GuestSight{Runs: true, Disk: true, Agent: true, Answers: true, Service: ServiceWell}
	hangs := GuestSight{Runs: true, Disk: true, Agent: true}
	down := GuestSight{Runs: true, Disk: true, Agent: true, Answers: true, Service: ServiceDown}
	const every = 5 * time.Second
	for name, c := range map[string]struct {
		looks        []GuestSight
		silent, gone time.Duration // durations for the agent and for the service
	}{
		"well":                       {[]GuestSight{well, well}, 0, 0},
		"hangs":                      {[]GuestSight{well, hangs, hangs, hangs}, 2 * every, 0},
		"hung for a moment":          {[]GuestSight{hangs, hangs, well}, 0, 0},
		"its service is down":        {[]GuestSight{down, down, down, down}, 0, 3 * every},
		"boots, or has no agent":     {[]GuestSight{hangs, hangs, {Runs: true, Disk: true}}, 0, 0},
		"is paused, saved or moved":  {[]GuestSight{hangs, hangs, {Disk: true}, hangs, hangs}, every, 0},
		"its disk does not answer":   {[]GuestSight{hangs, hangs, {Runs: true, Agent: true}, hangs, hangs}, every, 0},
		"its service, while it hung": {[]GuestSight{down, down, hangs, down}, 0, 1},
	} {
		var s GuestSights
		var got LocalGuest
		for i, see := range c.looks {
			got = s.Add(t0.Add(time.Duration(i)*every), see)
		}
		if got.Silent != c.silent || got.ServiceDown != c.gone {
			t.Errorf("%s: silent for %v and without its service for %v, want %v and %v", name, got.Silent, got.ServiceDown, c.silent, c.gone)
		}
	}
	var s GuestSights
	s.Add(t0, hangs)
	s.Add(t0.Add(every), hangs)
	if got := s.Add(t0.Add(time.Hour), hangs); got.Silent != 1 {
		t.Errorf("Silent after an hour without checks = %v, want 1ns", got.Silent)
	}
	stuck := GuestSight{Disk: true, Unseen: true, Hangs: true}
	for name, c := range map[string]struct {
		looks []GuestSight
		hung  time.Duration
	}{
		"hangs":                        {[]GuestSight{well, stuck, stuck, stuck}, 2 * every},
		"is slow":                      {[]GuestSight{stuck, stuck, {Disk: true, Unseen: true}}, 0},
		"its disk does not answer":     {[]GuestSight{stuck, stuck, {Unseen: true, Hangs: true}}, 0},
		"hangs on, with its disk back": {[]GuestSight{stuck, {Unseen: true, Hangs: true}, stuck, stuck}, every},
	} {
		var s GuestSights
		var got LocalGuest
		for i, see := range c.looks {
			got = s.Add(t0.Add(time.Duration(i)*every), see)
		}
		if got.Hung != c.hung || !got.Unseen {
			t.Errorf("%s: QEMU has hung for %v, want %v", name, got.Hung, c.hung)
		}
	}
	s = GuestSights{}
	s.Add(t0, GuestSight{Runs: true})
	if got := s.Add(t0.Add(every), GuestSight{}); got.DiskSilent != every {
		t.Errorf("DiskSilent while the disk stalls the VM = %v, want %v", got.DiskSilent, every)
	}
}
