package resources

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/internal/message"
)

// roleHarness drives a Role and reports the result of each step to it.
type roleHarness struct {
	t   *testing.T
	r   *Role
	now time.Time
}

func newRoleHarness(t *testing.T, all ...Resource) *roleHarness {
	t.Helper()
	if err := CheckNeeds(all); err != nil {
		t.Fatal(err)
	}
	w := &roleHarness{t: t, r: NewRole(all), now: time.Unix(1000, 0)}
	for _, res := range all {
		w.next(res.Name + " probe")
	}
	return w
}

func plain(name string, needs ...string) Resource {
	r := Resource{Name: name, Restarts: 1, Period: time.Minute, Delay: time.Second, LooksAlive: 5 * time.Second}
	for _, n := range needs {
		r.Needs = append(r.Needs, strings.Split(n, "|"))
	}
	return r
}

// next checks that the Role returns these steps, in any order, and completes them. "web start" succeeds; "web
// start: why" fails; "web start..." stays in progress.
func (w *roleHarness) next(want ...string) {
	w.t.Helper()
	var steps, expected []string
	for _, s := range w.r.Next(w.now) {
		steps = append(steps, s.Resource+" "+string(s.Op))
	}
	for _, s := range want {
		s, _, _ = strings.Cut(s, ":")
		expected = append(expected, strings.TrimSuffix(s, "..."))
	}
	slices.Sort(steps)
	slices.Sort(expected)
	if len(expected) == 1 && strings.HasSuffix(expected[0], " probe") { // probes run one after the other
		expected = steps
	}
	if !slices.Equal(steps, expected) {
		w.t.Fatalf("next are %q, want %q", steps, expected)
	}
	for _, s := range want {
		if !strings.HasSuffix(s, "...") && !strings.HasSuffix(s, " cancel") {
			w.done(s)
		}
	}
}

func (w *roleHarness) done(s string) {
	s, why, fails := strings.Cut(s, ": ")
	name, op, _ := strings.Cut(s, " ")
	var err error
	if fails {
		err = errors.New(why)
	}
	w.r.Done(Step{name, Op(op)}, err == nil && Op(op) != Stop && Op(op) != Force && Op(op) != Probe, err, w.now)
}

func (w *roleHarness) pass(d time.Duration) { w.now = w.now.Add(d) }

func (w *roleHarness) is(name string, phase Phase, detail string) {
	w.t.Helper()
	for _, s := range w.r.Statuses(w.now) {
		if s.Name == name && (s.Phase != phase || !strings.Contains(s.Detail, detail)) {
			w.t.Fatalf("%s is %s, %q, want %s, %q", name, s.Phase, s.Detail, phase, detail)
		}
	}
}

func TestRoleStartsInOrderAndStopsInReverse(t *testing.T) {
	w := newRoleHarness(t, plain("site", "web", "ip"), plain("web", "ip"), plain("ip"))
	w.next() // the desired state is not set yet
	w.r.Want(true)
	w.next("ip start...")
	w.next()
	w.done("ip start")
	w.is("site", Offline, "it waits for web")
	w.next("web start")
	w.next("site start")
	if s := w.r.State(w.now); !s.Settled || len(s.Lacks) != 0 || !s.Any {
		t.Fatalf("State after the start = %+v, want settled with all resources running", s)
	}
	w.r.Want(false)
	w.next("site stop...")
	w.next()
	w.done("site stop")
	w.next("web stop")
	w.next("ip stop")
	if s := w.r.State(w.now); !s.Settled || s.Any {
		t.Fatalf("State after the stop = %+v, want settled and stopped", s)
	}
}

func TestSuspectTriggersCheck(t *testing.T) {
	w := newRoleHarness(t, plain("disk"), plain("web", "disk"))
	w.r.Suspect("disk") // the resource is not running
	w.r.Want(true)
	w.next("disk start")
	w.next("web start")
	w.next()
	w.r.Suspect("disk")
	w.next("disk looks-alive: it has no path")
	w.is("disk", Stopping, "it has no path")
}

func TestRoleRestartsWhatFailed(t *testing.T) {
	w := newRoleHarness(t, plain("ip"), plain("web", "ip"))
	w.r.Want(true)
	w.next("ip start")
	w.next("web start")
	w.pass(5 * time.Second)
	w.next("ip looks-alive: it is gone", "web looks-alive")
	w.next("web stop") // dependents are stopped first
	w.next("ip stop")
	w.next() // after the delay
	w.pass(time.Second)
	w.next("ip start")
	w.next("web start")
	w.pass(5 * time.Second)
	w.next("ip looks-alive: it is gone again", "web looks-alive")
	if s := w.r.State(w.now); s.Failed != "ip: it is gone again" || !s.Any {
		t.Fatalf("State = %+v, want failed because of ip and still partly running", s)
	}
	w.next("web stop")
	w.next("ip stop")
	w.pass(time.Hour)
	w.next()
	w.r.Want(true) // a new request retries the group
	w.next("ip start")
}

// TestGroupThatCanOnlyRunElsewhereFailsAtOnce checks that such a group fails without restarts, unless the
// failed resource is optional or is being stopped.
func TestGroupThatCanOnlyRunElsewhereFailsAtOnce(t *testing.T) {
	stays := plain("log")
	stays.Stays = true
	w := newRoleHarness(t, plain("disk"), plain("web", "disk"), stays)
	w.r.Want(true)
	w.next("disk start", "log start")
	w.next("web start")
	w.r.Elsewhere(true)
	w.next() // the group keeps running until a resource fails
	w.pass(5 * time.Second)
	w.next("disk looks-alive", "web looks-alive", "log looks-alive: it is gone")
	if s := w.r.State(w.now); s.Failed != "" {
		t.Fatalf("State after an optional resource failed = %+v, want not failed", s)
	}
	w.next("log stop")
	w.pass(5 * time.Second)
	w.next("disk looks-alive", "web looks-alive: its disk fails", "log start")
	if s := w.r.State(w.now); s.Failed != "web: its disk fails" {
		t.Fatalf("State = %+v, want failed because of web", s)
	}
	w.next("web stop", "log stop")
	w.next("disk stop")
	if s := w.r.State(w.now); !s.Settled || s.Any {
		t.Fatalf("State after the stop = %+v, want settled and stopped", s)
	}
}

func TestOldFailuresExpire(t *testing.T) {
	w := newRoleHarness(t, plain("web"))
	w.r.Want(true)
	for range 5 {
		w.next("web start")
		w.pass(time.Minute)
		w.next("web looks-alive: crashed")
		w.next("web stop")
		w.pass(time.Second)
	}
	w.next("web start")
}

func TestRoleSurvivesOptionalResourceFailure(t *testing.T) {
	stays := plain("log", "ip")
	stays.Stays, stays.Restarts = true, 0
	w := newRoleHarness(t, plain("ip"), stays, plain("web", "ip"), plain("tail", "log"))
	w.r.Want(true)
	w.next("ip start")
	w.next("web start", "log start: no room")
	w.next("log stop")
	w.next()
	if s := w.r.State(w.now); !s.Settled || s.Failed != "" || !slices.Equal(s.Lacks, []string{"log", "tail"}) {
		t.Fatalf("State = %+v, want settled, not failed, and lacking log and tail", s)
	}
	w.is("log", Failed, "it failed once: it failed to start: no room")
	w.pass(time.Minute) // then the resource may start again
	w.next("ip looks-alive", "web looks-alive", "log start")
	w.next("tail start")
}

// TestOneOfTwoIsEnough checks that a resource with two alternative dependencies keeps running when one fails.
func TestOneOfTwoIsEnough(t *testing.T) {
	w := newRoleHarness(t, plain("a"), plain("b"), plain("web", "a|b"))
	w.r.Want(true)
	w.next("a start", "b start...")
	w.next("web start")
	w.done("b start")
	w.pass(5 * time.Second)
	w.next("a looks-alive: gone", "b looks-alive", "web looks-alive")
	w.next("a stop")
	w.pass(time.Second)
	w.next("a start")
	w.r.Want(false)
	w.next("web stop")
	w.next("a stop", "b stop")
}

func TestStopThatFailsIsForced(t *testing.T) {
	w := newRoleHarness(t, plain("disk"), plain("db", "disk"))
	w.r.Want(true)
	w.next("disk start")
	w.next("db start")
	w.r.Want(false)
	w.next("db stop: it hangs")
	w.next("db force: it sleeps in the kernel")
	w.is("db", Stopping, "it cannot be killed: it sleeps in the kernel")
	w.next() // the disk keeps running
	w.pass(forceRetryInterval)
	w.next("db force")
	w.is("db", Offline, "killed because its stop failed: it hangs")
	w.next("disk stop")
}

func TestUnwantedStartIsCancelled(t *testing.T) {
	w := newRoleHarness(t, plain("web"))
	w.r.Want(true)
	w.next("web start...")
	w.r.Want(false)
	w.next("web cancel")
	w.next()
	w.done("web start: killed")
	w.next("web stop")
	if s := w.r.Statuses(w.now)[0]; len(s.Failures) != 0 {
		t.Fatalf("the cancelled start is counted as a failure: %+v", s)
	}
}

// TestNewProcessProbesResources checks that a new process probes the resources, and starts and stops nothing until the
// desired state is set.
func TestNewProcessProbesResources(t *testing.T) {
	w := &roleHarness{t: t, r: NewRole([]Resource{plain("ip"), plain("web", "ip")}), now: time.Unix(1000, 0)}
	w.r.Recall("web", []time.Time{w.now.Add(-time.Second)}, message.Plain("crashed"))
	w.r.Next(w.now)
	if w.r.State(w.now).Known {
		t.Fatal("the group's state is known before its resources were probed")
	}
	w.r.Done(Step{"ip", Probe}, true, nil, w.now)
	w.r.Done(Step{"web", Probe}, false, errors.New("half of it runs"), w.now)
	if s := w.r.State(w.now); !s.Known || !s.Any || s.Wants {
		t.Fatalf("State after probing = %+v, want known, partly running and no desired state", s)
	}
	w.next()
	w.r.Want(true)
	w.next("web stop")
	w.next("web start")
	w.pass(5 * time.Second)
	w.next("ip looks-alive", "web looks-alive: crashed")
	if s := w.r.State(w.now); s.Failed == "" {
		t.Fatal("the recalled earlier failure is not counted")
	}
}

func TestInvalidDependencies(t *testing.T) {
	for want, all := range map[string][]Resource{
		"a needs b, but there is no such resource": {plain("a", "b")},
		"circular dependency: a, b, a":             {plain("a", "b"), plain("b", "a|c"), plain("c")},
		"circular dependency: a, a":                {plain("a", "a")},
		"an empty entry in its dependencies":       {{Name: "a", Needs: [][]string{{}}}},
	} {
		if err := CheckNeeds(all); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// TestRoleInAnyOrder checks the invariants of random groups whose steps take random time and may fail.
func TestRoleInAnyOrder(t *testing.T) {
	for seed := range uint64(3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playRole(t, rand.New(rand.NewPCG(seed, 7))) })
		if t.Failed() {
			return
		}
	}
}

func playRole(t *testing.T, rnd *rand.Rand) {
	p := newRolePlay(t, rnd)
	for range 60 {
		if rnd.IntN(10) == 0 {
			p.wants = rnd.IntN(3) > 0
			p.role.Want(p.wants)
		}
		p.step()
	}
	p.faults = 0
	p.wants = false
	p.role.Want(false)
	for range 200 {
		p.step()
	}
	if s := p.role.State(p.now); s.Any || !s.Settled {
		t.Fatalf("state of the unwanted group = %+v, want settled with nothing running; statuses: %+v", s, p.role.Statuses(p.now))
	}
	for name, runs := range p.serves {
		if runs {
			t.Fatalf("resource %s still runs after the group was stopped", name)
		}
	}
	p.wants = true
	p.role.Want(true)
	for range 200 {
		p.step()
	}
	if s := p.role.State(p.now); !s.Settled || len(s.Lacks) > 0 || s.Failed != "" {
		t.Fatalf("state of the wanted group = %+v, want settled with nothing lacking or failed; statuses: %+v", s, p.role.Statuses(p.now))
	}
}

// rolePlay simulates the resources that a Role starts and stops.
type rolePlay struct {
	t      *testing.T
	rnd    *rand.Rand
	role   *Role
	now    time.Time
	wants  bool
	faults int // failure rate in percent
	byName map[string]Resource
	serves map[string]bool // the resources that are really running
	said   map[string]bool // the state last reported to the Role
	busy   map[string]Op
}

func newRolePlay(t *testing.T, rnd *rand.Rand) *rolePlay {
	all := randomResources(rnd)
	p := &rolePlay{
		t: t, rnd: rnd, role: NewRole(all), now: time.Unix(5000, 0), faults: 10,
		byName: map[string]Resource{}, serves: map[string]bool{}, said: map[string]bool{}, busy: map[string]Op{},
	}
	for _, r := range all {
		p.byName[r.Name] = r
		p.serves[r.Name] = rnd.IntN(2) == 0 // left over from a previous process
	}
	return p
}

func randomResources(rnd *rand.Rand) []Resource {
	var all []Resource
	for i := range 1 + rnd.IntN(6) {
		r := plain(fmt.Sprintf("r%d", i))
		r.Stays, r.Restarts = rnd.IntN(3) == 0, rnd.IntN(4)
		if rnd.IntN(2) == 0 {
			r.IsAlive = 7 * time.Second
		}
		for range rnd.IntN(3) {
			var any []string
			for range 1 + rnd.IntN(2) {
				if i > 0 {
					any = append(any, fmt.Sprintf("r%d", rnd.IntN(i)))
				}
			}
			if len(any) > 0 {
				r.Needs = append(r.Needs, any)
			}
		}
		all = append(all, r)
	}
	rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// served reports whether a resource's dependencies are running and not being stopped.
func (p *rolePlay) served(name string) bool {
	for _, any := range p.byName[name].Needs {
		if !slices.ContainsFunc(any, func(n string) bool { return p.said[n] && p.busy[n] != Stop && p.busy[n] != Force }) {
			return false
		}
	}
	return true
}

// step starts the operations that the Role requests, and completes some pending ones.
func (p *rolePlay) step() {
	for _, s := range p.role.Next(p.now) {
		p.begin(s)
	}
	for _, name := range slices.Sorted(keysOf(p.busy)) {
		op := p.busy[name]
		if p.rnd.IntN(3) != 0 {
			continue
		}
		var err error
		if p.rnd.IntN(100) < p.faults {
			err = errors.New("it fails")
		}
		switch op {
		case Start:
			p.serves[name] = err == nil || p.rnd.IntN(2) == 0
		case Stop, Force:
			p.serves[name] = err != nil
		}
		delete(p.busy, name)
		p.said[name] = p.serves[name] && err == nil
		p.role.Done(Step{name, op}, p.serves[name], err, p.now)
	}
	for _, name := range slices.Sorted(keysOf(p.serves)) {
		if p.rnd.IntN(1000) < p.faults {
			p.serves[name] = false // the resource crashes
		}
	}
	p.now = p.now.Add(time.Duration(p.rnd.IntN(1000)) * time.Millisecond)
}

// begin checks that a step is allowed now, and starts it.
func (p *rolePlay) begin(s Step) {
	if s.Op == Cancel {
		if p.busy[s.Resource] != Start {
			p.t.Fatalf("%s is cancelled, but no start is in progress", s.Resource)
		}
		return
	}
	if p.busy[s.Resource] != "" {
		p.t.Fatalf("resource %s: step %s began while step %s was in progress", s.Resource, s.Op, p.busy[s.Resource])
	}
	if s.Op == Start && !p.served(s.Resource) {
		p.t.Fatalf("%s starts while its dependencies do not run: %v", s.Resource, p.serves)
	}
	if s.Op == Start && !p.wants {
		p.t.Fatalf("%s starts, and nobody wants it", s.Resource)
	}
	p.busy[s.Resource] = s.Op
	for name := range p.byName { // a resource being stopped must have no running dependents
		if (s.Op == Stop || s.Op == Force) && (p.said[name] || p.busy[name] == Start) && name != s.Resource && !p.served(name) {
			for _, any := range p.byName[name].Needs {
				if slices.Contains(any, s.Resource) {
					p.t.Fatalf("%s is stopped, and %s, which needs it, runs", s.Resource, name)
				}
			}
		}
	}
}

func keysOf[V any](m map[string]V) func(func(string) bool) {
	return func(yield func(string) bool) {
		for k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

func TestFailuresFromTheFutureDelayNoStart(t *testing.T) {
	w := newRoleHarness(t, plain("ip"))
	later := w.now.AddDate(1, 0, 0)
	p := w.r.part("ip")
	p.failures = slices.Repeat([]time.Time{later}, p.Restarts+1)
	p.notBefore = later
	if p.exhausted(w.now) || w.now.Before(p.notBefore) {
		t.Errorf("the resource has the failures %v, and waits until %v; want neither", p.failures, p.notBefore)
	}
}
