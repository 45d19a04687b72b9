package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"quorate/node/localdb"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/node/agent"
	"quorate/quorum"
)

// clusterd simulates a node's clusterd: it replaces the wiring of node/clusterd around the product's real
// voter, controller, agent, leases and witness host.
type clusterd struct {
	n       *node
	w       *world
	p       *process
	v       *voter
	db      latest
	routes  *consensus.Routes
	leases  *cluster.Leases
	control *cluster.Controller
	term    uint64 // of control
	busy    map[string]bool
	agent   *agent.Agent
	others  []uint64
	// incarnation is the cluster incarnation that this node follows.
	incarnation uint64

	hostings map[uint64]*hosting // by voter
	here     bool                // the voter was told that this node hosts a witness
	leads    bool
	onChange []func() // called once, when the voter's status may have changed
}

// These intervals and timeouts mirror those of node/clusterd.
const (
	describeInterval = 5 * time.Second
	leaderInterval   = 50 * time.Millisecond
	proposeTimeout   = 6 * time.Second
	readTimeout      = 3 * time.Second
	retryPropose     = 400 * time.Millisecond
	openTimeout      = 5 * time.Second
	againAfter       = 5 * time.Second
)

func (n *node) startClusterd() {
	if n.clusterd != nil || n.tool != nil || !n.powered || n.frozen || !n.member || n.runsImage(hangingImage) {
		return
	}
	p := n.process("clusterd")
	c := &clusterd{
		n: n, w: n.w, p: p, routes: consensus.NewRoutes(n.id), leases: cluster.NewLeases(n.w.profile),
		busy: map[string]bool{}, hostings: map[uint64]*hosting{},
	}
	n.clusterd = c
	n.starts++
	p.spawn(c.start)
}

func (c *clusterd) start() {
	log, state, err := consensus.OpenLog(context.Background(), c.n.disk, c.n.logOptions())
	if errors.Is(err, errDisk) {
		c.restart() // retried until the disk works again
		return
	}
	if err != nil {
		c.w.fail("log", "%s cannot read its log any more: %v", c.n.name, err)
	}
	c.incarnation, err = cluster.IncarnationOf(state.Snapshot.GetData(), c.n.promised)
	if errors.Is(err, cluster.ErrSuperseded) {
		c.n.run("put its log aside", func(*process) error { return c.n.replaceLog(&raftpb.Snapshot{}) })
		return
	}
	db := newReplica(c.w, c.incarnation, c.n.name)
	c.db = db.db
	c.v, err = c.startVoter(consensus.VoterConfig{ID: c.n.id, Log: log, State: state, Guard: guardTicks},
		db, c.observe)
	if err != nil {
		c.w.fail("log", "%s cannot start: %v", c.n.name, err)
	}
	c.observe()
	if err := c.startAgent(db); err != nil {
		panic(err)
	}
	c.n.every(c.p, describeInterval, c.describe)
	if c.w.triesVerdict() {
		c.n.every(c.p, checksEvery, c.reportChecks)
	}
	c.n.every(c.p, keepAliveTicks*c.w.profile.Tick, c.keepAlive)
}

// restart restarts clusterd after its replica has stopped by itself.
func (c *clusterd) restart() {
	n := c.n
	c.w.e.after(0, nil, func() {
		if n.clusterd != c {
			return
		}
		n.killClusterd()
		c.w.e.after(againAfter, nil, n.startClusterd)
	})
}

// keepAliveTicks is the number of ticks between keep-alives. The product sends one per tick; fewer make the
// simulation faster.
const keepAliveTicks = 2

// keepAlive sends the keep-alives that the transport adds to raft's messages on each path.
func (c *clusterd) keepAlive() bool {
	peers := c.peers()
	switch st := c.v.v.Status(); {
	case st.IsLeader:
		return true // the node sends heartbeats anyway
	case len(peers) >= manyNodes && c.leaderNode() != 0 && c.leaderNode() != c.n.id:
		peers = []uint64{c.leaderNode()} // only the leader tracks keep-alives
	}
	for _, id := range peers {
		c.frame(id, nil, 0)
	}
	return true
}

// manyNodes is the cluster size from which periodic work runs less often, to keep the simulation fast.
const manyNodes = 8

func (c *clusterd) many() bool { return len(c.w.nodes) >= manyNodes }

// peers returns the IDs of the other nodes. The result is cached until the database changes.
func (c *clusterd) peers() []uint64 {
	if c.others == nil {
		ids := slices.Sorted(maps.Keys(c.db.State().Nodes))
		if c.db.State().Cluster == nil {
			ids = slices.Clone(c.n.known)
		}
		c.others = slices.DeleteFunc(ids, func(id uint64) bool { return id == c.n.id })
	}
	return c.others
}

// sendAll routes messages as consensus.Transport does.
func (c *clusterd) sendAll(ms []*raftpb.Message, generation uint64) {
	for _, m := range ms {
		c.w.checks.sent(c, m)
		gen := c.routes.Generation(m.GetTo(), generation)
		targets, local := c.routes.Targets(m.GetTo(), c.peers())
		if local {
			c.deliver(proto.Clone(m).(*raftpb.Message), gen)
		}
		for _, id := range targets {
			c.frame(id, m, gen)
		}
	}
}

func (c *clusterd) frame(to uint64, m *raftpb.Message, generation uint64) {
	from := c.n.id
	hosted := c.routes.Hosting()
	incarnation := c.incarnation
	if m != nil {
		m = proto.Clone(m).(*raftpb.Message)
	}
	c.w.send(from, to, func() {
		n := c.w.node(to)
		if n == nil {
			return
		}
		d := n.clusterd
		if d == nil || d.v == nil || d.p.frozen && len(d.p.backlog) > maxBacklog {
			return
		}
		c.w.e.happen(d.p, func() {
			deliver, superseded := consensus.Incarnations(d.incarnation, incarnation)
			if superseded {
				d.supersede(incarnation)
			}
			if !deliver {
				return
			}
			d.routes.Receive(d.n.now(), from, hosted, m, generation)
			if m == nil || m.GetTo() != d.n.id && m.GetTo() < consensus.FirstWitness {
				return
			}
			if len(m.GetEntries()) > 0 { // raft mutates entries, and a message may be delivered twice
				d.deliver(proto.Clone(m).(*raftpb.Message), generation)
				return
			}
			d.deliver(m, generation)
		})
	})
}

func (c *clusterd) deliver(m *raftpb.Message, generation uint64) {
	if m.GetTo() >= consensus.FirstWitness {
		if h := c.hostings[m.GetTo()]; h != nil && h.inst != nil {
			h.inst.step(m, generation)
		}
		return
	}
	c.v.step(m, generation)
}

// observe reacts to a change of the voter's status or of the database.
func (c *clusterd) observe() {
	st := c.leading()
	if st.IsLeader && !c.leads {
		c.leads = true
		c.w.done.Elections++
		c.w.tell(c.n.name, "leads, term %d", st.Term)
		var again func()
		again = func() {
			if !c.leads {
				return
			}
			c.w.e.after(c.n.real(min(cmp.Or(c.lead(), leaderInterval), leaderInterval)), c.p, again)
		}
		c.w.e.after(0, c.p, again)
	} else if !st.IsLeader && c.leads {
		c.leads, c.control = false, nil
		c.w.tell(c.n.name, "leads no more")
	}
	c.host()
	c.rehost()
	waiting := c.onChange
	c.onChange = nil
	for _, f := range waiting {
		f()
	}
}

// timings returns the timings according to the node's replica.
func (c *clusterd) timings() cluster.Timings { return cluster.TimingsOf(c.db.State(), c.w.profile) }

func leadership(st consensus.Status) cluster.Leadership {
	return cluster.Leadership{
		Leads: st.IsLeader, Term: st.Term, Applied: st.Applied, Commit: st.Commit, Since: st.LeaderSince, LastQuorum: st.LastQuorum,
	}
}

func caughtUp(st consensus.Status) map[uint64]bool {
	l, caught := leadership(st), make(map[uint64]bool, len(st.Members))
	for _, m := range st.Members {
		caught[m.ID] = m.ID == st.ID || l.CaughtUp(m.Active, m.Match)
	}
	return caught
}

// leading returns the status of the voter on this node that is the leader, or else of the node's own voter.
func (c *clusterd) leading() consensus.Status {
	own := c.v.v.Status()
	if own.IsLeader {
		return own
	}
	for _, id := range sorted(c.hostings) {
		if inst := c.hostings[id].inst; inst != nil {
			if w := inst.v.Status(); w.IsLeader {
				w.Applied = own.Applied
				return w
			}
		}
	}
	return own
}

// leaderNode returns the node that runs the leader (its own voter or the witness), or 0.
func (c *clusterd) leaderNode() uint64 {
	st := c.leading()
	switch {
	case st.IsLeader:
		return c.n.id
	case st.Leader >= consensus.FirstWitness:
		return c.routes.Host(st.Leader)
	}
	return st.Leader
}

// lead runs the controller once, and returns Decisions.Again.
func (c *clusterd) lead() time.Duration {
	st := c.leading()
	l := leadership(st)
	s := c.db.State()
	if !l.MayDecide(c.n.now(), c.timings().Short) || s.Cluster == nil {
		return 0
	}
	c.w.checks.acknowledged.decides(c, st.Applied, c.n.when(st.LastQuorum))
	if c.control == nil || c.term != st.Term {
		c.control, c.term = cluster.NewController(c.w.profile), st.Term
	}
	heard := map[uint64]cluster.Heard{}
	for id := range s.Nodes {
		heard[id] = c.leases.Heard(st.Term, id, c.routes.Last(id))
	}
	var load map[uint64]cluster.NodeLoad
	if cluster.BalanceWanted(s) {
		load = c.loads()
	}
	d := c.control.Step(cluster.Input{
		Now: c.n.now(), WallMS: c.n.wall(), Self: c.n.id, State: s, Holdings: c.db.Holdings(), Term: st.Term, LeaderSince: st.LeaderSince,
		Leader: st.ID, Quiet: st.Silence,
		Heard: heard, Conf: configuration(st), CaughtUp: caughtUp(st), Changing: c.busy["change"] || st.Changing, Load: load,
		Survey: c.agent.LatestSurvey(),
	})
	if d.Survey {
		c.agent.BeginSurvey(d.SurveyedNodes)
	}
	for _, cmd := range d.Commands {
		if p := cmd.GetFenceProof(); p != nil {
			p.Proof.AtMs = 0 // the lane is the command's text
		}
		c.lane(cluster.DecisionLane(cmd), func() {
			cmd := proto.Clone(cmd).(*pb.Command)
			if p := cmd.GetFenceProof(); p != nil {
				p.Proof.AtMs = c.n.wall()
			}
			_, _ = c.propose(cmd)
		})
	}
	if len(d.Changes) > 0 {
		c.lane("change", func() { c.change(st.Term, d.Changes) })
	}
	return d.Again
}

func configuration(st consensus.Status) quorum.Configuration {
	return quorum.Configuration{Voters: st.Voters, Learners: st.Learners, Outgoing: st.Outgoing}
}

// lane runs f in a coroutine, unless that lane is busy.
func (c *clusterd) lane(name string, f func()) {
	if c.busy[name] {
		return
	}
	c.busy[name] = true
	c.p.spawn(func() {
		defer delete(c.busy, name)
		f()
	})
}

// leader returns the voter on this node that is the leader, or else the node's own voter.
func (c *clusterd) leader() *voter {
	for _, id := range sorted(c.hostings) {
		if v := c.hostings[id].inst; v != nil && v.v.Status().IsLeader {
			return v
		}
	}
	return c.v
}

// change applies one step of a raft configuration change that was decided in the given term.
func (c *clusterd) change(term uint64, step []quorum.Change) {
	if step[0].Kind == quorum.Transfer {
		c.v.do(func() { c.v.v.Transfer(step[0].ID) })
		c.w.e.sleep(c.w.profile.Election)
		return
	}
	types := map[quorum.ChangeKind]raftpb.ConfChangeType{
		quorum.AddLearner: raftpb.ConfChangeAddLearnerNode, quorum.Demote: raftpb.ConfChangeAddLearnerNode,
		quorum.Promote: raftpb.ConfChangeAddNode, quorum.Remove: raftpb.ConfChangeRemoveNode,
	}
	cc := &raftpb.ConfChangeV2{}
	for _, ch := range step {
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: types[ch.Kind].Enum(), NodeId: new(ch.ID)})
	}
	v := c.leader()
	over := false
	defer func() { over = true }()
	for end, next := c.w.e.now+proposeTimeout, c.w.e.now; c.w.e.now < end; {
		switch st := v.v.Status(); {
		case len(st.Outgoing) == 0 && quorum.Made(configuration(st), step):
			c.w.tell(c.n.name, "votes changed: voters %v, learners %v", st.Voters, st.Learners)
			return
		case !st.IsLeader || st.Term != term:
			return
		}
		if c.w.e.now >= next {
			next = c.w.e.now + retryPropose
			v.do(func() {
				if !over {
					_ = v.v.ProposeConf(term, cc)
				}
			})
		}
		c.w.e.sleep(20 * time.Millisecond)
	}
}

func voterName(id uint64) string {
	if id >= consensus.FirstWitness {
		return "the witness"
	}
	return fmt.Sprintf("s%d", id)
}

// errUnknown means that it is unknown whether a command was committed.
var errUnknown = errors.New("no answer")

// propose replicates a command. The error is nil, a rejection by the database, or errUnknown.
func (c *clusterd) propose(cmd *pb.Command) (*pb.Result, error) {
	cmd.Id = c.w.e.rand.Uint64() | 1
	return c.proposeWithin(context.Background(), cmd)
}

type refusedError = localdb.RefusedError

// proposeWithin is like propose for a command that already has an ID. It returns when ctx ends.
func (c *clusterd) proposeWithin(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	if cmd.AtMs == 0 {
		cmd.AtMs = c.n.wall()
	}
	cmd.By = c.n.id
	if err := cluster.Allowed(c.db.State(), cmd); err != nil {
		res := &pb.Result{Code: pb.Code_CODE_REFUSED, Message: err.Error()}
		return res, &refusedError{Result: res}
	}
	data := encode(cluster.FitFormat(c.db.State(), cmd))
	s := c.w.e.signal()
	var res *pb.Result
	c.v.waiting[cmd.Id] = func(r *pb.Result) { res = r; s.fire() }
	defer delete(c.v.waiting, cmd.Id)
	var try func()
	try = func() {
		if s.done {
			return
		}
		c.v.do(func() {
			if c.v.v.Propose(data) != nil {
				c.w.e.after(c.n.real(c.w.profile.Tick/3), c.p, try)
			}
		})
	}
	try()
	var again func()
	again = func() {
		if !s.done {
			try()
			c.w.e.after(retryPropose, c.p, again)
		}
	}
	c.w.e.after(retryPropose, c.p, again)
	w := &channelWait{s: s, open: []<-chan struct{}{ctx.Done()}}
	c.p.waits = append(c.p.waits, w)
	happened := s.waitFor(c.n.real(proposeTimeout))
	c.p.waits = slices.DeleteFunc(c.p.waits, func(o *channelWait) bool { return o == w })
	if !happened || res == nil {
		return nil, errUnknown
	}
	c.w.checks.acknowledged.acknowledged(c, cmd.Id)
	if res.Code != pb.Code_CODE_OK {
		return res, &refusedError{Result: res}
	}
	return res, nil
}

// barrier makes subsequent reads from the replica linearizable.
func (c *clusterd) barrier() error {
	end := c.w.e.now + readTimeout
	for c.w.e.now < end {
		s := c.w.e.signal()
		var index uint64
		c.v.do(func() {
			c.v.reads[c.v.v.Read()] = func(i uint64) { index = i; s.fire() }
		})
		if !s.waitFor(retryPropose) {
			continue
		}
		for c.v.v.Status().Applied < index {
			if c.w.e.now >= end {
				return errUnknown
			}
			c.w.e.sleep(2 * time.Millisecond)
		}
		return nil
	}
	return errUnknown
}
