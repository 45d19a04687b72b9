package sim

import (
	"context"
	"errors"
	"hash/fnv"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/node/localdb"
)

// guardTicks mirrors node/clusterd: it is how long a voter that has just started withholds its vote.
const guardTicks = 10

// replica is the database as consensus drives it. It reports each applied entry to the checkers.
type replica struct {
	w    *world
	by   string // for the checkers
	term uint64 // of the last command
	// incarnation is the cluster's incarnation.
	incarnation uint64
	db          latest
	*localdb.Database
}

func newReplica(w *world, incarnation uint64, by string) *replica {
	r := &replica{w: w, incarnation: incarnation, by: by, Database: localdb.New()}
	r.db = latest{r.Database}
	return r
}

// latest reads the current version of a replica without a view. That is safe, because the simulator runs one thing at a time.
type latest struct{ replica *localdb.Database }

func (l latest) version() (db *cluster.Database) {
	l.replica.Read(func(d *cluster.Database) { db = d })
	return db
}

// State returns the state of the current version.
func (l latest) State() *pb.State { return l.version().State() }

// Holdings returns the holdings of the current version.
func (l latest) Holdings() *cluster.Holdings { return l.version().Holdings() }

// Apply implements consensus.Machine.
func (r *replica) Apply(index, term uint64, data []byte) (uint64, any, error) {
	h := fnv.New64a()
	_, _ = h.Write(data)
	cmd := &pb.Command{}
	if err := proto.Unmarshal(data, cmd); err != nil {
		panic(err)
	}
	res, err := r.Commit(cmd, term)
	if err != nil {
		return 0, nil, err
	}
	r.w.checks.log.applied(r, index, term, h.Sum64(), cmd, res)
	return cmd.Id, res, nil
}

// voter runs a consensus.Voter as consensus.Replica does, on simulated time.
type voter struct {
	c       *clusterd
	v       *consensus.Voter
	db      *replica
	inbox   []func()
	wake    *signal
	ticking bool // a tick is queued
	ctx     *simContext
	stop    bool
	err     error
	done    chan struct{}
	onEnd   []func()
	// changed is called after each change of status or database.
	changed func()
	waiting map[uint64]func(*pb.Result)
	reads   map[uint64]func(uint64)
	witness bool
	gen     uint64
	unhost  func() // of a witness
}

// maxInbox mirrors the limit of package consensus on queued messages.
const maxInbox = 1024

func (c *clusterd) startVoter(cfg consensus.VoterConfig, db *replica, changed func()) (*voter, error) {
	cfg.TickEvery = c.n.w.profile.Tick
	cfg.Machine = db
	cfg.Logger = raftLog{c}
	v := &voter{
		c: c, db: db, ctx: newContext(context.Background()), done: make(chan struct{}), changed: changed,
		waiting: map[uint64]func(*pb.Result){}, reads: map[uint64]func(uint64){}, witness: cfg.Witness, gen: cfg.Generation,
	}
	cfg.Send = func(ms []*raftpb.Message) { c.sendAll(ms, v.gen) }
	var err error
	if v.v, err = consensus.NewVoter(cfg); err != nil {
		return nil, err
	}
	c.p.spawn(v.run)
	c.w.e.after(c.w.e.between(0, c.n.real(cfg.TickEvery)), c.p, v.tick)
	return v, nil
}

// tick advances raft by one tick, and reschedules itself until the voter stops.
func (v *voter) tick() {
	if !v.ticking {
		v.ticking = true
		v.do(func() { v.ticking = false; v.v.Tick(v.c.n.now()) })
	}
	if !v.over() {
		t := v.c.timings()
		v.v.SetTick(t.Short.Tick, t.Long.Tick)
		v.c.w.e.after(v.c.n.real(v.v.TickEvery()), v.c.p, v.tick)
	}
}

func (v *voter) over() bool {
	select {
	case <-v.done:
		return true
	default:
		return false
	}
}

// do queues f for the voter's loop.
func (v *voter) do(f func()) {
	if len(v.inbox) >= maxInbox || v.over() {
		return
	}
	v.inbox = append(v.inbox, f)
	v.poke()
}

func (v *voter) poke() {
	if v.wake != nil {
		v.wake.fireNow()
	}
}

// step queues a raft message for the voter.
func (v *voter) step(m *raftpb.Message, generation uint64) {
	v.do(func() {
		switch err := v.v.Step(m, generation); {
		case errors.Is(err, consensus.ErrOutdated):
			v.err = err
		case errors.Is(err, consensus.ErrLostEntries): // no simulated disk loses what it has acknowledged
			v.c.n.w.fail("raft", "%s: voter %d: %v", v.c.n.name, m.GetTo(), err)
		}
	})
}

// run is the voter's main loop.
func (v *voter) run() {
	defer v.finish()
	for {
		if err := v.settle(); err != nil {
			v.err = err
		}
		if v.err != nil || v.stop {
			return
		}
		for len(v.inbox) == 0 && !v.stop {
			v.wake = v.c.n.w.e.signal()
			v.wake.wait()
			v.wake = nil
		}
		batch := v.inbox[:min(len(v.inbox), 64)]
		v.inbox = v.inbox[len(batch):]
		for _, f := range batch {
			f()
			if v.err != nil {
				return
			}
		}
	}
}

func (v *voter) finish() {
	if v.c.p.dead {
		return
	}
	close(v.done)
	for _, f := range v.onEnd {
		f()
	}
	if !v.witness && v.err != nil {
		v.c.n.w.tell(v.c.n.name, "its replica ended: %v", v.err)
		v.c.restart()
	}
}

func (v *voter) settle() error {
	for {
		out, err := v.v.Process(v.ctx, v.c.n.now)
		if err != nil || !out.Progress {
			return err
		}
		if len(out.Applied) > 0 || out.Restored {
			v.c.others = nil
		}
		for _, a := range out.Applied {
			if f := v.waiting[a.ID]; f != nil {
				delete(v.waiting, a.ID)
				f(a.Result.(*pb.Result))
			}
		}
		for _, r := range out.Reads {
			if f := v.reads[r.ID]; f != nil {
				delete(v.reads, r.ID)
				f(r.Index)
			}
		}
		v.c.n.w.checks.voted(v)
		v.changed()
	}
}

// Done implements witness.Instance.
func (v *voter) Done() <-chan struct{} { return v.done }

// Err implements witness.Instance.
func (v *voter) Err() error { return v.err }

// Stop implements witness.Instance: it waits until the voter touches its log no
// more.
func (v *voter) Stop() {
	v.unhost()
	if v.c.p.dead || v.over() {
		return
	}
	v.stop = true
	v.ctx.cancel(context.Canceled)
	v.poke()
	s := v.c.n.w.e.signal()
	v.onEnd = append(v.onEnd, s.fire)
	s.wait()
}

// raftLog turns raft's panics into violations, and drops the rest.
type raftLog struct{ c *clusterd }

func (l raftLog) Debug(...any)            {}
func (l raftLog) Debugf(string, ...any)   {}
func (l raftLog) Info(...any)             {}
func (l raftLog) Infof(string, ...any)    {}
func (l raftLog) Warning(...any)          {}
func (l raftLog) Warningf(string, ...any) {}
func (l raftLog) Error(...any)            {}
func (l raftLog) Errorf(string, ...any)   {}
func (l raftLog) Fatal(v ...any)          { l.Panicf("%v", v) }
func (l raftLog) Fatalf(f string, v ...any) {
	l.Panicf(f, v...)
}
func (l raftLog) Panic(v ...any) { l.Panicf("%v", v) }
func (l raftLog) Panicf(f string, v ...any) {
	l.c.n.w.fail("raft", l.c.n.name+": "+f, v...)
}
