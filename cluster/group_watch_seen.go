package cluster

import "time"

// maxUnseen is the longest time between two checks of a VM. After a longer time all durations
// start again: its node, or clusterd there, may have hung too.
const maxUnseen = 20 * time.Second

// GuestSight is the result of one health check of a VM.
type GuestSight struct {
	// Runs is true if the vCPUs are running. A guest that is paused, saved or being migrated does not
	// respond.
	Runs bool
	// Unseen is true if QEMU did not respond. Hangs is true if it did not respond to a second request with a
	// longer timeout either, although it is not waiting for a disk or a CPU.
	Unseen, Hangs bool
	// Disk is true if the VM's disk responds.
	Disk bool
	// Agent is true if the guest agent has opened its port, and Answers if the agent responds.
	Agent, Answers bool
	// Service is the state of the watched service, if it could be checked. Blind is why it can
	// never be checked, or empty.
	Service ServiceSight
	Blind   string
}

// ServiceSight is the state of a service at one check.
type ServiceSight int

// The states of a service at one check.
const (
	ServiceUnseen ServiceSight = iota
	ServiceWell
	ServiceDown
)

// GuestSights computes from single checks how long conditions have lasted. The zero value has no
// checks.
type GuestSights struct{ last, silent, down, disk, hung time.Time }

// Add adds a check at a time of a monotonic clock. Durations start again if the guest is not at
// fault: while its disk does not respond, the guest may not answer either.
func (s *GuestSights) Add(at time.Time, see GuestSight) LocalGuest {
	if at.Sub(s.last) > maxUnseen {
		*s = GuestSights{}
	}
	s.last = at
	since := func(t *time.Time, bad bool) time.Duration {
		switch {
		case !bad:
			*t = time.Time{}
			return 0
		case t.IsZero():
			*t = at
		}
		return max(at.Sub(*t), 1) // the condition holds, even if it began just now
	}
	well := see.Runs && see.Disk
	return LocalGuest{
		Agent: see.Agent, ServiceWell: see.Service == ServiceWell, Blind: see.Blind, Unseen: see.Unseen || !see.Runs,
		Silent:      since(&s.silent, well && see.Agent && !see.Answers),
		ServiceDown: since(&s.down, well && see.Service == ServiceDown),
		DiskSilent:  since(&s.disk, !see.Disk),
		Hung:        since(&s.hung, see.Disk && see.Hangs),
	}
}
