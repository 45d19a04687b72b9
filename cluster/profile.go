package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"quorate/internal/catalog"
)

// Profile is a named set of timings. They depend on each other, and are checked as a whole.
type Profile struct {
	Name string
	// Tick is raft's unit of time and the interval of its heartbeats.
	Tick time.Duration
	// Election is for how long a leader must be silent before another may be
	// elected: ten ticks.
	Election time.Duration
	// WitnessBeat is the interval of the witness's heartbeat. Challenge is how long the heartbeat must have
	// stopped before another node takes over the witness.
	WitnessBeat, Challenge time.Duration
	// LeaseBeat is the interval at which a node renews its lease, Lease for
	// how long it lasts.
	LeaseBeat, Lease time.Duration
	// Dead is how long a node must be silent on every path to be declared dead.
	Dead time.Duration
	// PathLost is how long a node that is alive may have no path to a volume that it uses, before
	// it is declared dead.
	PathLost time.Duration
}

const ms = time.Millisecond

var profiles = [...]Profile{
	{"normal", 150 * ms, 1500 * ms, 200 * ms, 1200 * ms, 250 * ms, 3000 * ms, 1500 * ms, 8000 * ms},
	{"fast", 50 * ms, 500 * ms, 80 * ms, 400 * ms, 100 * ms, 1200 * ms, 500 * ms, 4000 * ms},
	{"wan", 500 * ms, 5000 * ms, 500 * ms, 4000 * ms, 1000 * ms, 10000 * ms, 5000 * ms, 20000 * ms},
}

// At returns the profile's timings for a database format. A leader of an earlier version grants the longer
// lease of the normal profile, so the shorter timings are used only when no node can run such a version.
func (p Profile) At(format uint32) Profile {
	if p.Name == defaultSensitivity && format >= LeaseFormat {
		p.Tick = 140 * ms
		p.Election = 1400 * ms
		p.WitnessBeat = 100 * ms
		p.LeaseBeat = 125 * ms
		p.Lease = 2300 * ms
	}
	return p
}

// Profiles returns the named profiles, with the timings of the first database format: see Profile.At.
func Profiles() []Profile { return slices.Clone(profiles[:]) }

// ProfileNamed returns a profile, with the timings of the first database format: see ProfileOf.
func ProfileNamed(name string) (Profile, error) {
	for _, p := range profiles {
		if p.Name == name {
			return p, nil
		}
	}
	return Profile{}, catalog.NoSuchProfile.Err(name)
}

// Validate checks the timings against each other, and names every fault.
func (p Profile) Validate() error {
	var errs []error
	bad := func(format string, a ...any) { errs = append(errs, fmt.Errorf(format, a...)) }
	if p.Election != 10*p.Tick {
		bad("election %v must be ten ticks of %v", p.Election, p.Tick)
	}
	if p.Challenge >= p.Election {
		bad("challenge window %v must be shorter than the election timeout %v: otherwise a healthy leader steps down while the witness "+
			"changes hosts", p.Challenge, p.Election)
	}
	if p.Challenge < 4*p.WitnessBeat {
		bad("challenge window %v must be four witness heartbeats of %v at least", p.Challenge, p.WitnessBeat)
	}
	if p.Lease < p.Election+2*p.LeaseBeat {
		bad("lease %v must outlast an election of %v and two renewals of %v: else every election stops services",
			p.Lease, p.Election, p.LeaseBeat)
	}
	if p.Dead < p.Election {
		bad("a node must be silent for an election timeout %v at least, not %v, before it is dead", p.Election, p.Dead)
	}
	if p.PathLost < p.Lease {
		bad("a lost path must last for a lease %v at least, not %v", p.Lease, p.PathLost)
	}
	return errors.Join(errs...)
}

// HeldUp is how long a node may leave a request of the coordinator of a volume unanswered while
// others wait: longer than a node needs to find another path to the LUN.
func (p Profile) HeldUp() time.Duration { return p.PathLost * 5 / 2 }

// LeaseMargin is the time that the leader adds to a lease to allow for clock drift. It exceeds the margin
// that the nodes subtract.
func (p Profile) LeaseMargin() time.Duration { return p.Lease/200 + 20*time.Millisecond }

// Budget holds the time allowed for each phase of a failover.
type Budget struct {
	// The phases are: Arbitrate, electing a new leader if the lost node was the leader; Detect, declaring the
	// node dead; Fence, fencing it; Place, assigning its groups to other nodes; Start, starting a VM's
	// process.
	Arbitrate, Detect, Fence, Place, Start time.Duration
}

// Budget returns the budget of the profile. A lease runs from the last sign of life of a node.
func (p Profile) Budget() Budget {
	return Budget{
		Arbitrate: 2 * p.Election, Detect: p.Dead + p.Tick, Fence: p.Lease + p.LeaseMargin() - p.Dead + p.Tick, Place: p.Tick, Start: 1500 * ms,
	}
}
