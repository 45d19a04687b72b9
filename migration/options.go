package migration

import (
	"errors"
	"fmt"
	"time"
)

// SourceOptions are the limits of a migration. Zero fields get defaults.
type SourceOptions struct {
	// PauseLimit is the pause that QEMU aims at (15 ms).
	PauseLimit time.Duration
	// MaxPause is the maximum to which PauseLimit is raised, doubled each time, while the VM
	// changes memory faster than it is copied (500 ms).
	MaxPause time.Duration
	// Remedies are applied one after the other while the copy does not converge, each after
	// RaiseRounds rounds (10), or after two rounds that took RaiseAfter (10 s). If a round of a second
	// or more shows that the copy does not converge, the next useful remedy is applied at once.
	Remedies    []Remedy
	RaiseRounds int64
	RaiseAfter  time.Duration
	// Bandwidth limits the copy, in bytes per second (0: no limit), and MaxBandwidth replaces it if
	// the copy does not converge (0: no limit).
	Bandwidth, MaxBandwidth int64
	// Timeout limits the time until the switch, even if the copy makes progress (0: no limit).
	Timeout time.Duration
	// ProgressTimeout is how long the memory that remains after a round may fail to shrink, once no remedy
	// is left (30 min). It is extended until that memory has been copied four times.
	ProgressTimeout time.Duration
	// StallTimeout is how long QEMU may copy nothing at all (2 min).
	StallTimeout time.Duration
	// PrepareTimeout is how long the target may take to become ready (60 s).
	PrepareTimeout time.Duration
	// FinishTimeout limits the final transfer, during which the VM is paused, in addition to the
	// allowed pause (15 s).
	FinishTimeout time.Duration
	// KillTimeout is how long to wait for the end of a target's process (5 s).
	KillTimeout time.Duration
	// ResumeGrace is how long QEMU may take to resume automatically (1 s).
	ResumeGrace time.Duration
	// AbortTimeout is how long a source may take to run again (60 s).
	AbortTimeout time.Duration
	// RunTimeout is how long a target that owns the VM may take to report that it runs (20 s).
	RunTimeout time.Duration
	// Retry is the time between two attempts of the same operation (250 ms).
	Retry time.Duration
}

// TargetOptions are the limits on the target. Zero fields get defaults.
type TargetOptions struct {
	// Patience is how long a fully loaded target keeps the VM while the source, which still owns it, is
	// silent (60 s).
	Patience time.Duration
	// StartTimeout is how long an owner tries to resume the VM (15 s).
	StartTimeout time.Duration
	// Retry is the time between two attempts of the same operation (250 ms).
	Retry time.Duration
}

// orDefault sets a zero duration to its default.
func orDefault(d *time.Duration, def time.Duration) {
	if *d == 0 {
		*d = def
	}
}

func (o SourceOptions) withDefaults() SourceOptions {
	orDefault(&o.PauseLimit, 15*time.Millisecond)
	orDefault(&o.MaxPause, 500*time.Millisecond)
	if o.RaiseRounds == 0 {
		o.RaiseRounds = 10
	}
	orDefault(&o.RaiseAfter, 10*time.Second)
	if o.Remedies == nil {
		o.Remedies = DefaultRemedies()
	}
	orDefault(&o.ProgressTimeout, 30*time.Minute)
	orDefault(&o.StallTimeout, 2*time.Minute)
	orDefault(&o.PrepareTimeout, time.Minute)
	orDefault(&o.FinishTimeout, 15*time.Second)
	orDefault(&o.KillTimeout, 5*time.Second)
	orDefault(&o.ResumeGrace, time.Second)
	orDefault(&o.AbortTimeout, time.Minute)
	orDefault(&o.RunTimeout, 20*time.Second)
	orDefault(&o.Retry, 250*time.Millisecond)
	return o
}

func (o TargetOptions) withDefaults() TargetOptions {
	orDefault(&o.Patience, time.Minute)
	orDefault(&o.StartTimeout, 15*time.Second)
	orDefault(&o.Retry, 250*time.Millisecond)
	return o
}

// Validate returns all errors in the options, after setting defaults.
func (o SourceOptions) Validate() error {
	o = o.withDefaults()
	faults := notNegative(map[string]time.Duration{
		"PauseLimit": o.PauseLimit, "MaxPause": o.MaxPause, "Timeout": o.Timeout, "PrepareTimeout": o.PrepareTimeout, "RaiseAfter": o.RaiseAfter,
		"FinishTimeout": o.FinishTimeout, "KillTimeout": o.KillTimeout, "ResumeGrace": o.ResumeGrace,
		"AbortTimeout": o.AbortTimeout, "RunTimeout": o.RunTimeout, "Retry": o.Retry,
		"ProgressTimeout": o.ProgressTimeout, "StallTimeout": o.StallTimeout,
	})
	if o.MaxPause < o.PauseLimit {
		faults = append(faults, fmt.Errorf("migration: MaxPause %v is less than PauseLimit %v", o.MaxPause, o.PauseLimit))
	}
	if o.RaiseRounds < 0 {
		faults = append(faults, fmt.Errorf("migration: RaiseRounds %d is negative", o.RaiseRounds))
	}
	if o.Bandwidth < 0 || o.MaxBandwidth < 0 {
		faults = append(faults, fmt.Errorf("migration: a bandwidth is negative: Bandwidth %d, MaxBandwidth %d", o.Bandwidth, o.MaxBandwidth))
	}
	if o.AbortTimeout < o.KillTimeout {
		faults = append(faults, fmt.Errorf("migration: AbortTimeout %v is less than KillTimeout %v, which it includes",
			o.AbortTimeout, o.KillTimeout))
	}
	return errors.Join(faults...)
}

// Validate returns all errors in the options.
func (o TargetOptions) Validate() error {
	o = o.withDefaults()
	return errors.Join(notNegative(map[string]time.Duration{
		"Patience": o.Patience, "StartTimeout": o.StartTimeout, "Retry": o.Retry,
	})...)
}

func notNegative(all map[string]time.Duration) (faults []error) {
	for name, d := range all {
		if d < 0 {
			faults = append(faults, fmt.Errorf("migration: %s %v is negative", name, d))
		}
	}
	return faults
}
