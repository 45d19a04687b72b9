package consensus

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// Hosted identifies a witness that a node hosts, and its hosting generation.
type Hosted struct{ Voter, Generation uint64 }

// Routes tracks, from received frames, when each node was last heard and which node hosts each witness. There
// are two witnesses during a replacement. It is not safe for concurrent use.
type Routes struct {
	self    uint64
	heard   map[uint64]time.Time         // by node
	hosted  map[uint64]map[uint64]uint64 // by node and voter: the generation
	own     map[uint64]uint64            // by voter: the generation hosted here
	highest map[uint64]uint64            // by voter: the highest generation seen
}

// NewRoutes returns empty routes for a node.
func NewRoutes(self uint64) *Routes {
	return &Routes{
		self: self, heard: map[uint64]time.Time{}, hosted: map[uint64]map[uint64]uint64{}, own: map[uint64]uint64{}, highest: map[uint64]uint64{},
	}
}

// SetHosting sets the generation of a witness that this node hosts; 0 for none.
func (r *Routes) SetHosting(voter, generation uint64) {
	if generation == 0 {
		delete(r.own, voter)
		return
	}
	r.own[voter] = generation
	r.highest[voter] = max(r.highest[voter], generation)
}

// Hosting returns the witnesses that this node hosts.
func (r *Routes) Hosting() []Hosted {
	var out []Hosted
	for voter, generation := range r.own {
		out = append(out, Hosted{voter, generation})
	}
	slices.SortFunc(out, func(a, b Hosted) int { return cmp.Compare(a.Voter, b.Voter) })
	return out
}

// Receive records a received frame. hosted lists the witnesses that its sender hosts, m is its message or
// nil, and generation is its generation.
func (r *Routes) Receive(now time.Time, from uint64, hosted []Hosted, m *raftpb.Message, generation uint64) {
	r.heard[from] = now
	r.hosted[from] = map[uint64]uint64{}
	for _, h := range hosted {
		r.hosted[from][h.Voter] = h.Generation
		r.highest[h.Voter] = max(r.highest[h.Voter], h.Generation)
	}
	if voter := witnessOf(m); voter != 0 {
		r.highest[voter] = max(r.highest[voter], generation)
	}
}

// witnessOf returns the witness that sends or receives a message, or 0.
func witnessOf(m *raftpb.Message) uint64 {
	switch {
	case m.GetTo() >= FirstWitness:
		return m.GetTo()
	case m.GetFrom() >= FirstWitness:
		return m.GetFrom()
	}
	return 0
}

// Forget drops a node that is no peer any more.
func (r *Routes) Forget(node uint64) { delete(r.hosted, node) }

// Heard returns when each node was last heard.
func (r *Routes) Heard() map[uint64]time.Time { return maps.Clone(r.heard) }

// Last returns when a node was last heard.
func (r *Routes) Last(node uint64) time.Time { return r.heard[node] }

// Generation returns the generation to send with a message: the sender's own or, to a witness, the highest
// seen, so that an outdated witness stops.
func (r *Routes) Generation(to, own uint64) uint64 {
	if to >= FirstWitness {
		return r.highest[to]
	}
	return own
}

// Host returns the other node that hosts the newest generation of a witness, as
// far as it is known, or 0.
func (r *Routes) Host(voter uint64) uint64 {
	var best uint64
	for id, hosted := range r.hosted {
		if gen := hosted[voter]; gen != 0 && gen == r.highest[voter] && id > best {
			best = id
		}
	}
	return best
}

// Targets resolves a voter to nodes: a witness to its host, or to all peers while the host is unknown. local
// is true if the voter is on this node.
func (r *Routes) Targets(to uint64, peers []uint64) (nodes []uint64, local bool) {
	switch {
	case to == r.self || r.own[to] != 0:
		return nil, true
	case to < FirstWitness:
		return []uint64{to}, false
	}
	if host := r.Host(to); host != 0 {
		return []uint64{host}, false
	}
	return peers, false
}
