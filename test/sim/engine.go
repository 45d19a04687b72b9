package sim

import (
	"container/heap"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"
)

// engine is a virtual clock with an event queue. Only one thing runs at a time: an event, or a coroutine
// until it blocks.
type engine struct {
	now  time.Duration // since the beginning of the run
	seq  uint64
	q    queue
	rand *rand.Rand
	cur  *coroutine // the running coroutine, or nil
	all  map[*coroutine]struct{}
	busy int // number of events at the current instant
	// hash covers the time and process of every event, so it distinguishes runs.
	hash uint64
}

func newEngine(seed uint64) *engine {
	return &engine{rand: rand.New(rand.NewPCG(seed, 0x51e)), all: map[*coroutine]struct{}{}, hash: 14695981039346656037}
}

// maxBusy limits the number of events at one instant, to detect busy loops that never advance the clock.
const maxBusy = 1_000_000

// event is a callback that is scheduled for a time, in a process or (if proc is nil) globally.
type event struct {
	at   time.Duration
	seq  uint64
	proc *process
	do   func()
}

type queue []*event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].seq < q[j].seq
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(*event)) }
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return e
}

// after schedules do to run in process p after d; a nil p means globally. The event is dropped if the process
// has died, and deferred while the process is frozen.
func (e *engine) after(d time.Duration, p *process, do func()) {
	e.seq++
	heap.Push(&e.q, &event{at: e.now + max(d, 0), seq: e.seq, proc: p, do: do})
}

// run advances the clock to until.
func (e *engine) run(until time.Duration) {
	for len(e.q) > 0 && e.q[0].at <= until {
		ev := heap.Pop(&e.q).(*event)
		if ev.at > e.now {
			e.busy = 0
		}
		if e.busy++; e.busy > maxBusy {
			name := "the world"
			if ev.proc != nil {
				name = ev.proc.name
			}
			panic(&Violation{Checker: "progress", At: e.now, What: name + " is busy, and no time passes"})
		}
		e.now = ev.at
		if p := ev.proc; p != nil && p.frozen && !p.dead {
			p.due = append(p.due, ev.do)
			continue
		}
		e.happen(ev.proc, ev.do)
	}
	e.now = until
}

func (e *engine) happen(p *process, do func()) {
	if p != nil {
		if p.dead {
			return
		}
		if p.frozen {
			p.backlog = append(p.backlog, do)
			return
		}
		e.mix(uint64(p.id))
	}
	e.mix(uint64(e.now))
	do()
	if p != nil {
		p.wakeWaiters()
	}
}

// mix adds a number to the run's hash (FNV-1a on 64-bit words).
func (e *engine) mix(v uint64) { e.hash = (e.hash ^ v) * 1099511628211 }

// chance is true once in n times.
func (e *engine) chance(n int) bool { return e.rand.IntN(n) == 0 }

// between returns a random duration from lo to hi.
func (e *engine) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(e.rand.Int64N(int64(hi-lo)+1))
}

// process is a unit that crashes, freezes and resumes as a whole.
type process struct {
	e    *engine
	id   int
	name string
	dead bool
	// frozen is true while the process hangs, or its node has suspended it.
	frozen, hangs, suspended bool

	backlog []func() // messages received while frozen, in order
	due     []func() // timers that expired while frozen
	woke    time.Duration
	mine    []*coroutine
	waits   []*channelWait
	ends    []*ending
}

// ending is a callback that runs when a process dies.
type ending struct{ f func() }

// atEnd registers f to be called when the process is killed, until forget is called.
func (p *process) atEnd(f func()) (forget func()) {
	e := &ending{f}
	p.ends = append(p.ends, e)
	return func() { p.ends = slices.DeleteFunc(p.ends, func(o *ending) bool { return o == e }) }
}

// channelWait is a coroutine of the product's code that waits for one of several channels, which code
// of the same process closes.
type channelWait struct {
	s    *signal
	open []<-chan struct{}
}

func (w *channelWait) over() bool {
	for _, c := range w.open {
		select {
		case <-c:
			return true
		default:
		}
	}
	return false
}

// wakeWaiters wakes the coroutines whose channels were closed.
func (p *process) wakeWaiters() {
	for _, w := range p.waits {
		if !w.s.done && w.over() {
			w.s.fire()
		}
	}
}

// await waits until one of the channels is closed, for d at most; nil channels never are.
func (p *process) await(d time.Duration, open ...<-chan struct{}) {
	w := &channelWait{s: p.e.signal(), open: open}
	if w.over() {
		return
	}
	p.waits = append(p.waits, w)
	w.s.waitFor(d)
	p.waits = slices.DeleteFunc(p.waits, func(o *channelWait) bool { return o == w })
}

// awake reports whether all threads of the process are running.
func (p *process) awake() bool { return !p.dead && !p.frozen && p.e.now >= p.woke }

// maxBacklog limits the messages that are queued for a frozen process.
const maxBacklog = 200

// kill stops the process immediately. Its coroutines are unwound, and their deferred calls have no effect.
func (p *process) kill() {
	if p.dead {
		return
	}
	p.dead = true
	p.backlog = nil
	p.due = nil
	p.waits = nil
	ends := p.ends
	p.ends = nil
	for _, e := range ends {
		e.f()
	}
	// A coroutine that kills its own process continues until it next blocks.
	for _, c := range p.mine {
		if c != p.e.cur {
			c.end()
		}
	}
	p.mine = nil
}

// hold freezes the process, and cont resumes it with all messages that arrived meanwhile. Expired timers fire
// in random order, as with real threads.
func (p *process) hold() { p.frozen, p.hangs = true, true }

func (p *process) cont() {
	p.hangs = false
	p.wake()
}

// suspend and resume are like hold and cont, for the product's own freeze. A process continues when neither lasts.
func (p *process) suspend() { p.frozen, p.suspended = true, true }

func (p *process) resume() {
	p.suspended = false
	p.wake()
}

func (p *process) wake() {
	if !p.frozen || p.hangs || p.suspended {
		return
	}
	p.frozen, p.woke = false, p.e.now+wakeWithin
	for _, do := range p.backlog {
		p.e.after(0, p, do)
	}
	for _, do := range p.due {
		p.e.after(p.e.between(0, wakeWithin), p, do)
	}
	p.backlog, p.due = nil, nil
}

// wakeWithin is how long it takes until all threads of a process run again.
const wakeWithin = 2 * time.Millisecond

// coroutine runs blocking code in its own goroutine, but never concurrently with anything else.
type coroutine struct {
	p     *process
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
	over  bool
}

// unwound is the panic value that terminates a coroutine of a killed process.
type unwound struct{}

// spawn begins f as a coroutine of the process.
func (p *process) spawn(f func()) {
	if p.dead {
		return
	}
	c := &coroutine{p: p}
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		defer func() {
			c.over = true
			delete(p.e.all, c)
			if r := recover(); r != nil {
				switch r.(type) {
				case unwound:
				case *Violation:
					panic(r)
				default: // capture the stack here, because the panic is recovered on another stack
					panic(&Violation{Checker: "panic", At: p.e.now, What: fmt.Sprintf("%v\n%s", r, stack())})
				}
			}
		}()
		f()
	})
	p.e.all[c] = struct{}{}
	p.tidy()
	p.mine = append(p.mine, c)
	p.e.after(0, p, c.resume)
}

// tidy occasionally removes finished coroutines from the list.
func (p *process) tidy() {
	if len(p.mine) < 32 || len(p.mine)&(len(p.mine)-1) != 0 {
		return
	}
	kept := p.mine[:0]
	for _, c := range p.mine {
		if !c.over {
			kept = append(kept, c)
		}
	}
	clear(p.mine[len(kept):])
	p.mine = kept
}

func (c *coroutine) resume() {
	if c.over {
		return
	}
	before := c.p.e.cur
	c.p.e.cur = c
	defer func() { c.p.e.cur = before }()
	c.next()
}

func (c *coroutine) end() {
	if c.over {
		return
	}
	before := c.p.e.cur
	c.p.e.cur = c
	defer func() { c.p.e.cur = before }()
	c.stop()
	c.over = true
	delete(c.p.e.all, c)
}

// park yields to the engine until the coroutine is resumed.
func (c *coroutine) park() {
	if c.p.dead || !c.yield(struct{}{}) || c.p.dead {
		panic(unwound{})
	}
}

// close terminates all coroutines that are still blocked.
func (e *engine) close() {
	for c := range e.all {
		c.p.dead = true
	}
	for c := range e.all {
		c.end()
	}
}

// signal lets one coroutine wait for a one-time event.
type signal struct {
	c    *coroutine
	done bool
	on   bool // the coroutine waits
}

// signal returns a new signal for the running coroutine.
func (e *engine) signal() *signal {
	if e.cur == nil {
		panic("sim: only a coroutine can wait")
	}
	return &signal{c: e.cur}
}

// fire wakes the waiter. Further calls do nothing.
func (s *signal) fire() {
	if s.done {
		return
	}
	s.done = true
	if s.on {
		s.c.p.e.after(0, s.c.p, s.c.resume)
	}
}

// fireNow is like fire, but resumes the coroutine immediately if nothing else is running. It is an
// optimization for frequent signals.
func (s *signal) fireNow() {
	p := s.c.p
	if s.done || !s.on || p.e.cur != nil || p.frozen || p.dead {
		s.fire()
		return
	}
	s.done = true
	s.c.resume()
}

// wait blocks until the signal has fired.
func (s *signal) wait() {
	if s.done {
		if s.c.p.dead {
			panic(unwound{})
		}
		return
	}
	s.on = true
	s.c.park()
}

// waitFor is like wait with a timeout of d. It reports whether the signal fired in time.
func (s *signal) waitFor(d time.Duration) bool {
	happened := true
	if !s.done {
		s.c.p.e.after(d, s.c.p, func() {
			if !s.done {
				happened = false
				s.fire()
			}
		})
	}
	s.wait()
	return happened
}

// sleep waits for d.
func (e *engine) sleep(d time.Duration) {
	s := e.signal()
	e.after(d, s.c.p, s.fire)
	s.wait()
}

// lock is a mutex for coroutines, which may be held while blocking. It implements sync.Locker.
type lock struct {
	e      *engine
	held   bool
	queued []*signal
}

// Lock implements sync.Locker.
func (l *lock) Lock() {
	for l.held {
		s := l.e.signal()
		l.queued = append(l.queued, s)
		s.wait()
	}
	l.held = true
}

// Unlock implements sync.Locker.
func (l *lock) Unlock() {
	l.held = false
	for len(l.queued) > 0 {
		s := l.queued[0]
		l.queued = l.queued[1:]
		if !s.c.over && !s.c.p.dead {
			s.fire()
			return
		}
	}
}
