package resources

import (
	"slices"
	"strings"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Resource is a resource of a group, as its owner node runs it.
type Resource struct {
	Name string
	// Needs lists the dependencies: the resource runs only while at least one resource of each list runs.
	Needs [][]string
	// LooksAlive and IsAlive are the intervals of the quick check and the thorough check.
	LooksAlive, IsAlive time.Duration
	// Restarts is how often the resource is restarted on its node within Period, each time after Delay.
	Restarts      int
	Period, Delay time.Duration
	// Stays is true if a failure of the resource does not fail the group.
	Stays bool
}

// Op is an operation on a resource.
type Op string

// The operations. The result of all but Cancel is reported with Done.
const (
	// Probe finds out whether the resource runs, if that is unknown.
	Probe Op = "probe"
	Start Op = "start"
	Stop  Op = "stop"
	// Force forcibly stops a resource whose stop has failed, so that it can no longer be used.
	Force Op = "force"
	// LooksAlive is a quick check, IsAlive a thorough one.
	LooksAlive Op = "looks-alive"
	IsAlive    Op = "is-alive"
	// Cancel cancels a start in progress; the operation ends when the start does.
	Cancel Op = "cancel"
)

// Step is one operation to do now.
type Step struct {
	Resource string
	Op       Op
}

// Phase is the state of a resource.
type Phase string

// The phases.
const (
	Unknown  Phase = "unknown" // not probed yet
	Offline  Phase = "offline" // fully stopped
	Starting Phase = "starting"
	Online   Phase = "online"
	Stopping Phase = "stopping"
	Failed   Phase = "failed" // needs cleanup, or failed too often and stays stopped
)

// forceRetryInterval is the delay before a failed forced stop is retried.
const forceRetryInterval = 5 * time.Second

// Status is the state of a resource for operators.
type Status struct {
	Name   string
	Phase  Phase
	Detail string
	// Failures counts the failures within its period; Fault is the reason of the last one.
	Failures []time.Time
	Fault    string
	// Unstopped is the error of the last stop, if it failed.
	Unstopped string
	// CodedDetail is Detail with its code.
	CodedDetail message.Text
	// CodedFault is Fault with its code.
	CodedFault message.Text
	// CodedUnstopped is Unstopped with its code.
	CodedUnstopped message.Text
}

// State is the state of a group for operators.
type State struct {
	// Known: all resources have been probed.
	Known bool
	// Any is true if any resource may be running.
	Any bool
	// Settled: the wanted state is reached as far as possible, and only checks are in progress.
	Settled bool
	// Failed is the reason why the group failed on this node. Once all its resources have stopped, it can
	// move to another node.
	Failed string
	// Forced: the last stop of one of its resources has failed.
	Forced bool
	// Wants is true once the desired state is known. Until then nothing is started or stopped.
	Wants bool
	// Lacks are the resources that should run but do not.
	Lacks []string
	// CodedFailed is Failed with its code.
	CodedFailed message.Text
}

// resourceState is the state that a Role keeps for each resource.
type resourceState struct {
	Resource
	phase Phase // Unknown, Offline, Online or Failed
	op    Op    // operation in progress; empty: none
	// cancelled: the start in progress was cancelled.
	cancelled bool
	force     bool         // a normal stop has failed
	unstopped message.Text // the error of the failed stop
	failures  []time.Time
	fault     message.Text
	detail    message.Text
	notBefore time.Time
	looks, is time.Time // time of the next check
}

// Role decides, on a group's owner node, which resources to start, stop or check next. It is a state machine:
// Next returns the operations to run now, and Done takes their results. Each resource has only one operation
// at a time.
//
// Invariants: a resource is started only while its dependencies run, and stopped only when none of its
// dependents runs.
type Role struct {
	parts []*resourceState
	wants bool
	up    bool // the group should run
	fault message.Text
	// elsewhere: see Elsewhere.
	elsewhere bool
}

// NewRole returns a Role whose resources are in an unknown state.
func NewRole(all []Resource) *Role {
	r := &Role{}
	r.Set(all)
	return r
}

// Set replaces the list of resources. Removed resources must be stopped already.
func (r *Role) Set(all []Resource) {
	var parts []*resourceState
	for _, res := range all {
		p := r.part(res.Name)
		if p == nil {
			p = &resourceState{phase: Unknown}
		}
		p.Resource = res
		parts = append(parts, p)
	}
	r.parts = parts
}

// Recall sets how often resources have failed before, as recorded by another process.
func (r *Role) Recall(name string, failures []time.Time, fault message.Text) {
	if p := r.part(name); p != nil && len(p.failures) == 0 {
		p.failures, p.fault = slices.Clone(failures), fault
	}
}

// Want sets whether the group should run. A failed or stopped group is retried.
func (r *Role) Want(up bool) {
	retry := r.wants && (!r.up || !r.fault.IsZero())
	r.wants = true
	r.up = up
	r.fault = message.Text{}
	if !up {
		return
	}
	for _, p := range r.parts {
		if retry || len(p.failures) > p.Restarts && !p.Stays {
			p.failures, p.notBefore = nil, time.Time{}
		}
	}
}

// Elsewhere sets whether the group can run only on another node. If so, failed resources are not restarted
// here.
func (r *Role) Elsewhere(is bool) { r.elsewhere = is }

// Suspect schedules an immediate check of a running resource, because another component has reported it as
// failing.
func (r *Role) Suspect(name string) {
	if p := r.part(name); p != nil {
		p.looks = time.Time{}
	}
}

func (r *Role) part(name string) *resourceState {
	for _, p := range r.parts {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// shouldRun reports whether the group is wanted online and has not failed.
func (r *Role) shouldRun() bool { return r.wants && r.up && r.fault.IsZero() }

// runs reports whether a resource is available to its dependents.
func (p *resourceState) runs() bool {
	return p != nil && p.phase == Online && (p.op == "" || p.op == LooksAlive || p.op == IsAlive)
}

// off reports whether the resource is stopped and has no operation in progress.
func (p *resourceState) off() bool { return p.phase == Offline && p.op == "" }

// dependenciesMet reports whether the dependencies of p are running, ignoring the resource named but.
func (r *Role) dependenciesMet(p *resourceState, but string) bool {
	for _, any := range p.Needs {
		if !slices.ContainsFunc(any, func(name string) bool { return name != but && r.part(name).runs() }) {
			return false
		}
	}
	return true
}

// hasActiveDependents reports whether p cannot be stopped yet, because a resource that may be running depends
// on it.
func (r *Role) hasActiveDependents(p *resourceState) bool {
	return slices.ContainsFunc(r.parts, func(d *resourceState) bool {
		names := slices.ContainsFunc(d.Needs, func(any []string) bool { return slices.Contains(any, p.Name) })
		return names && !d.off() && (!r.shouldRun() || !r.dependenciesMet(d, p.Name))
	})
}

// exhausted reports whether a resource has failed more often than it may restart.
func (p *resourceState) exhausted(now time.Time) bool {
	p.forget(now)
	return len(p.failures) > p.Restarts
}

// forget removes failures that are older than the period, and recalled ones from a clock that was ahead, with their delay.
func (p *resourceState) forget(now time.Time) {
	inFuture := func(at time.Time) bool { return at.Sub(now) >= p.Period }
	if slices.ContainsFunc(p.failures, inFuture) {
		p.notBefore = time.Time{}
	}
	p.failures = slices.DeleteFunc(p.failures, func(at time.Time) bool { return now.Sub(at) >= p.Period || inFuture(at) })
}

// Next returns the operations to do now. Each is considered in progress until Done.
func (r *Role) Next(now time.Time) []Step {
	var out []Step
	// Iterate backwards, so that resources are stopped before their dependencies.
	for i := range r.parts {
		p := r.parts[len(r.parts)-1-i]
		op := r.next(p, now)
		switch op {
		case "":
			continue
		case Cancel:
			p.cancelled = true
		default:
			p.op = op
		}
		out = append(out, Step{p.Name, op})
	}
	return out
}

func (r *Role) next(p *resourceState, now time.Time) Op {
	end := r.wants && (!r.shouldRun() || !r.dependenciesMet(p, "")) // the resource must be stopped
	switch {
	case p.op == Start && end && !p.cancelled:
		return Cancel
	case p.op != "":
		return ""
	case p.phase == Unknown:
		return Probe
	case !r.wants && p.phase != Online:
		return ""
	case p.phase == Failed && p.force:
		if now.Before(p.notBefore) || r.hasActiveDependents(p) {
			return ""
		}
		return Force
	case p.phase == Failed && !r.hasActiveDependents(p), p.phase == Online && end && !r.hasActiveDependents(p):
		return Stop
	case p.phase == Online && !end && p.IsAlive > 0 && !now.Before(p.is):
		return IsAlive
	case p.phase == Online && !end && p.LooksAlive > 0 && !now.Before(p.looks):
		return LooksAlive
	case p.phase == Offline && r.known() && !end && !now.Before(p.notBefore) && !p.exhausted(now):
		return Start
	}
	return ""
}

// known reports whether all resources have been probed. Until then it is unknown what must be stopped first.
func (r *Role) known() bool {
	return !slices.ContainsFunc(r.parts, func(p *resourceState) bool { return p.phase == Unknown })
}

// Done takes the result of an operation: whether the resource runs now, and the error. A check that
// finds it neither running nor cleanly stopped has an error.
func (r *Role) Done(s Step, runs bool, err error, now time.Time) {
	p := r.part(s.Resource)
	if p == nil || p.op != s.Op {
		return
	}
	cancelled := p.cancelled
	p.op, p.cancelled = "", false
	switch s.Op {
	case Probe:
		p.phase = Offline
		if err != nil {
			p.phase, p.detail = Failed, message.OfError(err)
		} else if runs {
			r.online(p, now)
		}
	case Start:
		switch {
		case err == nil:
			r.online(p, now)
		case cancelled:
			p.phase = Failed // a partial start must be cleaned up
		default:
			r.fail(p, catalog.ResourceStartFailed.With(message.OfError(err)), now)
		}
	case LooksAlive, IsAlive:
		switch {
		case err != nil:
			r.fail(p, message.OfError(err), now)
		case !runs:
			r.fail(p, catalog.ResourceEnded.With(), now)
		case s.Op == IsAlive:
			p.is, p.looks = now.Add(p.IsAlive), now.Add(p.LooksAlive)
		default:
			p.looks = now.Add(p.LooksAlive)
		}
	case Stop:
		if err != nil {
			p.phase = Failed
			p.force = true
			p.unstopped = message.OfError(err)
			p.notBefore = now
			p.detail = catalog.ResourceStopFailed.With(p.unstopped)
			return
		}
		r.offline(p, message.Text{})
	case Force:
		if err != nil {
			p.notBefore, p.detail = now.Add(forceRetryInterval), catalog.ResourceUnkillable.With(message.OfError(err), p.unstopped)
			return
		}
		r.offline(p, catalog.ResourceKilled.With(p.unstopped))
	}
}

func (r *Role) online(p *resourceState, now time.Time) {
	p.phase = Online
	p.detail = message.Text{}
	p.unstopped = message.Text{}
	p.looks, p.is = now.Add(p.LooksAlive), now.Add(p.IsAlive)
}

func (r *Role) offline(p *resourceState, detail message.Text) {
	p.phase = Offline
	p.force = false
	p.detail = detail
	p.notBefore = time.Time{}
	if len(p.failures) > 0 {
		p.notBefore = p.failures[len(p.failures)-1].Add(p.Delay)
	}
}

// fail records a failure of a resource, and fails the group if the resource may not restart.
func (r *Role) fail(p *resourceState, why message.Text, now time.Time) {
	p.phase = Failed
	p.fault = why
	p.detail = why
	p.failures = append(p.failures, now)
	if (r.elsewhere || p.exhausted(now)) && !p.Stays && r.shouldRun() {
		r.fault = catalog.WithCause.With(p.Name, why)
	}
}

// State returns the state of the group.
func (r *Role) State(now time.Time) State {
	s := State{Known: r.known(), Failed: r.fault.String(), CodedFailed: r.fault, Wants: r.wants, Settled: true}
	for _, p := range r.parts {
		s.Any, s.Forced = s.Any || !p.off(), s.Forced || !p.unstopped.IsZero()
		switch {
		case p.runs() && (r.shouldRun() || !r.wants), p.off() && !r.shouldRun():
		case p.off() && (p.exhausted(now) || !r.dependenciesMet(p, "")): // settled as far as possible
			s.Lacks = append(s.Lacks, p.Name)
		default:
			s.Settled = false
			s.Lacks = append(s.Lacks, p.Name)
		}
	}
	return s
}

// Statuses returns the states of the resources, in their order.
func (r *Role) Statuses(now time.Time) []Status {
	var out []Status
	for _, p := range r.parts {
		p.forget(now)
		s := Status{
			Name: p.Name, Phase: p.phase, Detail: p.detail.String(), CodedDetail: p.detail, Failures: slices.Clone(p.failures),
			Fault: p.fault.String(), CodedFault: p.fault, Unstopped: p.unstopped.String(), CodedUnstopped: p.unstopped,
		}
		switch {
		case p.op == Start:
			s.Phase = Starting
			s.Detail, s.CodedDetail = "", message.Text{}
		case p.op == Stop, p.op == Force, p.phase == Failed:
			s.Phase = Stopping
		case p.phase == Offline && len(p.failures) > p.Restarts && r.wants && r.up:
			detailText := catalog.ResourceFailedRepeatedly.With(Often(len(p.failures)), p.fault)
			s.Phase = Failed
			s.Detail, s.CodedDetail = detailText.String(), detailText
		case p.phase == Offline && r.shouldRun() && !r.dependenciesMet(p, ""):
			detailText := catalog.ResourceWaits.With(message.Join(r.waitsFor(p), ", "))
			s.Detail, s.CodedDetail = detailText.String(), detailText
		}
		out = append(out, s)
	}
	return out
}

// waitsFor describes which needed resources do not run.
func (r *Role) waitsFor(p *resourceState) []message.Text {
	var out []message.Text
	for _, any := range p.Needs {
		if !slices.ContainsFunc(any, func(name string) bool { return r.part(name).runs() }) {
			out = append(out, message.Plain(strings.Join(any, " or ")))
		}
	}
	return out
}

// CheckNeeds validates the dependencies between the resources of a group.
func CheckNeeds(all []Resource) error {
	by := map[string]Resource{}
	for _, res := range all {
		by[res.Name] = res
	}
	for _, res := range all {
		for _, any := range res.Needs {
			if len(any) == 0 {
				return catalog.DependencyEmpty.Err(res.Name)
			}
			for _, name := range any {
				if _, known := by[name]; !known {
					return catalog.NoSuchDependency.Err(res.Name, name)
				}
			}
		}
	}
	done := map[string]bool{}
	for _, res := range all {
		if way := findCycle(by, res.Name, nil, done); way != nil {
			return catalog.DependencyCycle.Err(message.ListOf(way, ", "))
		}
	}
	return nil
}

// findCycle returns a dependency cycle that is reachable from name, or nil.
func findCycle(by map[string]Resource, name string, way []string, done map[string]bool) []string {
	if i := slices.Index(way, name); i >= 0 {
		return append(way[i:], name)
	}
	if done[name] {
		return nil
	}
	for _, any := range by[name].Needs {
		for _, next := range any {
			if found := findCycle(by, next, append(slices.Clip(way), name), done); found != nil {
				return found
			}
		}
	}
	done[name] = true
	return nil
}

// Often formats a number of times, as in "once" or "3 times".
func Often(times int) message.Text {
	if times == 1 {
		return catalog.Once.With()
	}
	return catalog.Times.With(times)
}
