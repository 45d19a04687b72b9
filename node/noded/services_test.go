package noded

import (
	"sync"
	"testing"

	"quorate/test/kit/wait"
)

// cgroups is a fake service host that records noded's calls.
type cgroups struct {
	mu      sync.Mutex
	there   bool
	running int
	shut    bool
	stuck   bool // the processes cannot be killed
}

func (c *cgroups) Prepare() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.there = true
	return nil
}

func (c *cgroups) Shut() (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.running
	c.shut = true
	if !c.stuck {
		c.running = 0
	}
	return n, nil
}

func (c *cgroups) Admit() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shut = false
	return nil
}

func (c *cgroups) Processes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running
}

// start starts a service, as clusterd would, with or without a lease.
func (c *cgroups) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
}

func (c *cgroups) state() (there, shut bool, running int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.there, c.shut, c.running
}

// TestServicesEndWithTheLease checks that services are killed when the lease ends or if started without one,
// and can run again under the next lease.
func TestServicesEndWithTheLease(t *testing.T) {
	r := newRigWithShortLease(t)
	c := &cgroups{}
	r.services = c
	n := r.start(1, 1)
	if there, shut, _ := c.state(); !there || shut {
		t.Fatalf("with a lease, the services' cgroup exists = %v and is shut = %v, want true and false", there, shut)
	}
	c.start()
	ended := func(what string) {
		t.Helper()
		wait.For(t, what, func() bool { _, shut, running := c.state(); return shut && running == 0 })
	}
	r.leader.set(r.leader.silent, 1, true)
	ended("they ended with the lease")
	c.start()
	ended("one that was started late has ended")
	r.endLapse(n)
	c.start()
	ended("one that was started before the groups are resumed has ended")
	n.resumeGroups(t)
	wait.For(t, "they may run again", func() bool { _, shut, _ := c.state(); return !shut })
}
