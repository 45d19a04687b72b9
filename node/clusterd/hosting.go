package clusterd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/host/disk/journal"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/quorum"
	"quorate/quorum/witness"
)

// hostings manages this node's hosting of the witness, and of the previous witness while that still has a
// vote.
type hostings struct {
	m *part

	mu  sync.Mutex
	all map[uint64]*hosting // by voter
}

func newHostings(m *part) *hostings { return &hostings{m: m, all: map[uint64]*hosting{}} }

// run keeps the set of hosted witnesses in sync with the database.
func (hs *hostings) run() {
	defer hs.reconcile(nil)
	wasInDrill := false
	for {
		next := hs.m.db.Next()
		places := map[uint64]witnessLocation{} // by voter
		keep, drilled := false, uint64(0)
		hs.m.db.View(func(s *pb.State) {
			q := s.GetQuorum()
			for id, n := range s.Nodes {
				if n.InDrill {
					drilled = id
				}
			}
			keep = q.GetMode() == pb.QuorumMode_QUORUM_MODE_DISK_ONLY
			add := func(voter uint64, disk, share string) {
				switch {
				case disk != "":
					places[voter] = witnessLocation{url: cluster.DiskURL(s.Disks[disk], hs.m.id.NodeID)}
				case share != "":
					places[voter] = witnessLocation{share: share}
				}
			}
			add(q.GetWitnessVoter(), q.GetWitnessDisk(), q.GetWitnessShare())
			add(q.GetFormerVoter(), q.GetFormerDisk(), q.GetFormerShare())
		})
		inDrill := drilled == hs.m.id.NodeID
		if inDrill && !wasInDrill && hs.hostsVoter() {
			hs.yield()
		}
		wasInDrill = inDrill
		hs.reconcile(places)
		for _, h := range hs.list() {
			h.setKeep(keep)
			h.drilled.Store(drilled)
		}
		select {
		case <-hs.m.ctx.Done():
			return
		case <-next:
		}
	}
}

// yield lets another node take the witness over, so that the node of a drill is never the majority when it is cut off. It competes again
// afterwards, because the other node may really fail.
func (hs *hostings) yield() {
	hs.reconcile(nil)
	select {
	case <-hs.m.ctx.Done():
	case <-time.After(2 * hs.m.timings().Long.Election):
	}
}

// reconcile stops the hosts of witnesses that are not in places, and starts hosts for new witnesses.
func (hs *hostings) reconcile(places map[uint64]witnessLocation) {
	for _, h := range hs.list() {
		if at, ok := places[h.voter]; !ok || at != h.at {
			hs.mu.Lock()
			delete(hs.all, h.voter)
			hs.mu.Unlock()
			h.host.Stop()
		}
	}
	for voter, at := range places {
		hs.mu.Lock()
		known := hs.all[voter] != nil
		hs.mu.Unlock()
		if known || hs.m.ctx.Err() != nil {
			continue
		}
		h := newHosting(hs.m, voter, at)
		hs.mu.Lock()
		hs.all[voter] = h
		hs.mu.Unlock()
	}
}

func (hs *hostings) list() []*hosting {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return slices.Collect(maps.Values(hs.all))
}

func (hs *hostings) byVoter(voter uint64) *hosting {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.all[voter]
}

// deliver passes a raft message to the addressed witness, if this node hosts it.
func (hs *hostings) deliver(msg *raftpb.Message, generation uint64) {
	if h := hs.byVoter(msg.GetTo()); h != nil {
		if r := h.instance(); r != nil {
			r.Step(msg, generation)
		}
	}
}

// hosts reports whether this node hosts the given witness.
func (hs *hostings) hosts(voter uint64) bool {
	h := hs.byVoter(voter)
	return h != nil && h.instance() != nil
}

// hostsVoter reports whether this node hosts a witness that is a voter.
func (hs *hostings) hostsVoter() bool {
	voters := hs.m.raft.Status().Voters
	return slices.ContainsFunc(hs.list(), func(h *hosting) bool { return h.instance() != nil && slices.Contains(voters, h.voter) })
}

// statuses returns the raft status of each witness that this node hosts.
func (hs *hostings) statuses() []consensus.Status {
	var out []consensus.Status
	for _, h := range hs.list() {
		if r := h.instance(); r != nil {
			out = append(out, r.Status())
		}
	}
	return out
}

// Status returns the status of a witness, for display to operators.
func (hs *hostings) Status(voter uint64) witness.Status {
	if h := hs.byVoter(voter); h != nil {
		return h.host.Status()
	}
	return witness.Status{}
}

func (hs *hostings) stop() {
	hs.reconcile(nil)
}

// witnessLocation is the location of a witness: the URL of a LUN, or the directory of a share.
type witnessLocation struct{ url, share string }

// opener returns a function that opens a new session to the witness's location on each call.
func (m *part) opener(at witnessLocation) func(context.Context) (witness.Place, error) {
	if at.share != "" {
		return m.n.server.Share(at.share, m.id.ClusterID).Open
	}
	return func(ctx context.Context) (witness.Place, error) {
		ctx, cancel := context.WithTimeout(ctx, agent.OpenTimeout)
		defer cancel()
		lun, err := m.n.san.Open(ctx, at.url, agent.WitnessPurpose)
		if err != nil {
			return nil, err
		}
		return witness.OnLUN(lun, m.id.ClusterID), nil
	}
}

// hosting manages one witness: this node watches its location, and runs its voter while this node is the
// host.
type hosting struct {
	// drilled is the node that is in a drill, or 0.
	drilled atomic.Uint64

	m     *part
	voter uint64
	at    witnessLocation
	host  *witness.Host

	mu   sync.Mutex
	inst *consensus.Replica // set while this node hosts the witness
	keep bool               // see Core.SetKeep
	// yieldUntil is when this node may take the witness again, after it could not decrypt the log.
	yieldUntil time.Time
}

// notReaderPause is how long a node that cannot decrypt the witness's log leaves the witness to the others. It was added while the
// witness was unreachable, and the next host encrypts the log for it too.
const notReaderPause = 30 * time.Second

func newHosting(m *part, voter uint64, at witnessLocation) *hosting {
	h := &hosting{m: m, voter: voter, at: at}
	t := m.timings()
	h.host = witness.StartHost(witness.Options{
		ClusterID: m.id.ClusterID, Incarnation: m.incarnation, Voter: voter, Node: m.id.NodeID, Every: t.Short.WitnessBeat,
		Timing: challengeTiming(t), Open: m.opener(at),
		Situation: h.situation, Start: h.start, Log: m.log.Named("witness"),
	})
	return h
}

// challengeTiming returns how long the witness host must be silent before another node takes over.
func challengeTiming(t cluster.Timings) quorum.Timing {
	return quorum.Timing{Window: t.Long.Challenge, MaxGap: t.Long.Challenge}
}

// setTimings applies the timings t to the host, and to the voter if it runs on this node.
func (h *hosting) setTimings(t cluster.Timings) {
	h.host.SetPace(t.Short.WitnessBeat, challengeTiming(t))
	if r := h.instance(); r != nil {
		r.SetTick(t.Short.Tick, t.Long.Tick)
	}
}

// instance returns the witness's voter, or nil if it does not run on this node.
func (h *hosting) instance() *consensus.Replica {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.inst
}

// setKeep sets whether the current voter, and any voter started here later, keeps leadership.
func (h *hosting) setKeep(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keep != on && (h.inst == nil || h.inst.SetKeep(on)) {
		h.keep = on
	}
}

func (h *hosting) situation() quorum.Situation {
	h.mu.Lock()
	s := quorum.Situation{Self: h.m.id.NodeID, Wanted: time.Now().After(h.yieldUntil)}
	h.mu.Unlock()
	st := h.m.raft.Status()
	switch {
	case st.IsLeader:
		s.Leader = h.m.id.NodeID
	case st.Leader == h.drilled.Load(): // a leader in a drill must not get the witness back
	case st.Leader != 0 && st.Leader < consensus.FirstWitness &&
		h.m.timings().Long.Follows(time.Now(), h.m.transport.Heard()[st.Leader]):
		s.Leader = st.Leader
	}
	return s
}

// start runs the witness's voter from the log on the LUN.
func (h *hosting) start(w witness.Hosted) (witness.Instance, error) {
	ctx, cancel := context.WithTimeout(h.m.ctx, agent.OpenTimeout)
	defer cancel()
	db := localdb.New()
	log, state, err := consensus.OpenSealedLog(ctx, w.Device, w.Journal, h.m.n.sealing(db))
	if voting := slices.Contains(h.m.raft.Status().Voters, h.voter); errors.Is(err, journal.ErrForeign) && !voting {
		// This is a new witness, or a LUN that another voter used: the leader sends it the whole state.
		log, state, err = consensus.CreateSealedLog(ctx, w.Device, w.Journal, &raftpb.Snapshot{}, h.m.n.sealing(db))
	}
	if errors.Is(err, consensus.ErrNotReader) {
		h.mu.Lock()
		h.yieldUntil = time.Now().Add(notReaderPause)
		h.mu.Unlock()
	}
	if err != nil {
		return nil, witnessLogError(err)
	}
	guard := guardTicks
	if w.Challenged {
		guard = 0
	}
	r, err := consensus.Start(consensus.Options{
		ID: h.voter, Log: log, State: state, Machine: db, Guard: guard, Witness: true, Host: h.m.id.NodeID,
		Confirm: w.Confirm, Logger: raftLogger{h.m.log.Named("raft-witness").Sugar()},
		Send:      func(ms []*raftpb.Message) { h.m.transport.Send(ms, w.Generation) },
		TickEvery: h.m.timings().Long.Tick, Generation: w.Generation, Silent: w.Silent,
	})
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	h.inst = r
	r.SetKeep(h.keep) // its queue is still empty
	h.mu.Unlock()
	h.m.transport.SetHosting(h.voter, w.Generation)
	go h.recordHosting(w.Generation)
	if h.at.share != "" {
		go h.removeEarlierLogs(w.Generation)
	}
	return &instance{Replica: r, h: h}, nil
}

// removeEarlierLogs removes the log of the previous host of a witness on a share, which may be unencrypted.
func (h *hosting) removeEarlierLogs(generation uint64) {
	ctx, cancel := context.WithTimeout(h.m.ctx, agent.OpenTimeout)
	defer cancel()
	if err := h.m.n.server.Share(h.at.share, h.m.id.ClusterID).RemoveLogsBefore(ctx, generation); err != nil {
		h.m.log.Info("an earlier log of the witness remains until its next takeover", zap.Error(err))
	}
}

// recordHosting records the witness host in the database, for display to operators. A failure is harmless.
func (h *hosting) recordHosting(generation uint64) {
	ctx, cancel := context.WithTimeout(h.m.ctx, 10*localdb.ProposeTimeout)
	defer cancel()
	cmd := &pb.Command{
		Kind: &pb.Command_WitnessHosted{WitnessHosted: &pb.WitnessHosted{Node: h.m.id.NodeID, Generation: generation, Voter: h.voter}},
	}
	for ctx.Err() == nil {
		_, err := h.m.Propose(ctx, cmd)
		var refused *localdb.RefusedError
		if err == nil || errors.As(err, &refused) {
			return
		}
	}
}

// instance adapts the voter to witness.Instance.
type instance struct {
	*consensus.Replica
	h *hosting
}

// Stop implements witness.Instance.
func (i *instance) Stop() {
	i.h.mu.Lock()
	if i.h.inst == i.Replica {
		i.h.inst = nil
		i.h.m.transport.SetHosting(i.h.voter, 0)
	}
	i.h.mu.Unlock()
	i.Replica.Stop()
}

// witnessLogError recommends a new witness only if the log is lost. After a timeout or an I/O error the log
// still exists.
func witnessLogError(err error) error {
	if errors.Is(err, consensus.ErrNotReader) {
		return fmt.Errorf("the witness has not been reachable since this node was added; start a node that was in the cluster before, "+
			"or give the cluster a new witness with `clusterctl quorum set`: %w", err)
	}
	if errors.Is(err, journal.ErrCorrupt) || errors.Is(err, journal.ErrForeign) {
		return fmt.Errorf("the witness has a vote, but its log is lost; give the cluster a new witness with `clusterctl quorum set`: %w", err)
	}
	return fmt.Errorf("the witness's log cannot be read now; this is retried, so check the SAN if the error persists: %w", err)
}
