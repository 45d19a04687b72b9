package disk

import (
	"context"
	"fmt"
	"sync"
)

// Memory is an in-memory LUN for tests, with data, reservations, and nexuses (initiators' sessions). It
// enforces reservations on reads, writes and flushes as SPC-4 5.13 specifies, and queues unit attentions per
// nexus. It can be restarted and reset and can hold writes back, to reproduce a real target's failures on
// demand.
//
// The embedded LUN is a nexus named "memory", for tests that need only one.
type Memory struct {
	LUN

	mu sync.Mutex
	// The fields below are guarded by mu.
	cond     *sync.Cond // signalled when a held write ends
	info     Info
	caps     Capabilities
	blocks   map[int64][]byte
	table    table
	nexus    map[string]*nexus
	held     map[string]int // holds by nexus name
	epoch    int            // incremented by Restart, which aborts held writes
	inFlight int            // writes that passed the reservation check and have not completed
	resets   int
	thin     *thinProvisioning // nil unless Thin was called
}

// NewMemory makes a LUN of size bytes, all zero, with blocks of blockSize
// bytes. It supports everything: persistent keys, PREEMPT AND ABORT.
func NewMemory(size int64, blockSize int) *Memory {
	m := &Memory{
		info: Info{
			URL: "memory:", ID: "naa.6000000000000001", Serial: "MEMORY1", Vendor: "QUORATE", Product: "MEMORY",
			Size: size, BlockSize: blockSize,
		},
		caps: Capabilities{
			Reservations: true, Persist: true, PreemptAbort: true, WriteCache: true, CacheReported: true, FUA: true, TaskAborted: true,
			Types: []Type{WriteExclusive, WriteExclusiveRegistrantsOnly},
		},
		blocks: map[int64][]byte{},
		nexus:  map[string]*nexus{},
		held:   map[string]int{},
	}
	m.cond = sync.NewCond(&m.mu)
	m.LUN = m.Nexus("memory")
	return m
}

// SetInfo changes what Info returns, for tests with several LUNs. Call it
// before the LUN is used.
func (m *Memory) SetInfo(change func(*Info)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.info)
}

// SetCapabilities changes the target's capabilities. Without Persist, commands with Persist set are rejected;
// without PreemptAbort, that action is rejected. Without TaskAborted, a reset drops the held writes of other
// nexuses: they never take effect, and fail as they do once an initiator has detected the drop (Unanswered).
func (m *Memory) SetCapabilities(change func(*Capabilities)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.caps)
}

// Strict makes PREEMPT with the sender's own key remove the sender's registration too, unless the command
// also takes the reservation. SPC-4 5.13.11.2 specifies this, and LIO implements it.
func (m *Memory) Strict() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.table.strict = true
}

// Nexus returns a handle to the named nexus, creating the nexus if necessary. Handles with the same name
// share the registration and unit attentions, but are closed separately.
func (m *Memory) Nexus(name string) LUN {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.nexus[name]
	if n == nil {
		n = &nexus{name: name, session: 1}
		m.nexus[name] = n
	}
	return &handle{m: m, n: n}
}

// Relogin simulates the loss of a nexus's session and a new login: the next command gets unit attention
// 29/00. With keep, the nexus keeps its registration, as on LIO. Otherwise the registration is orphaned, as
// on tgt.
func (m *Memory) Relogin(name string, keep bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.nexus[name]
	if n == nil {
		return
	}
	if !keep {
		m.table.orphan(n)
	}
	n.session++
	n.queueAttention(0x29, 0x00)
}

// Restart simulates a restart of the target: every nexus gets unit attention 29/00, and held writes are lost.
// With forget, the keys, reservation and generation are lost too.
func (m *Memory) Restart(forget bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epoch++
	if forget {
		m.table = table{strict: m.table.strict}
	}
	for _, n := range m.nexus {
		n.session++
		n.queueAttention(0x29, 0x00)
	}
	m.cond.Broadcast()
}

// Hold keeps the writes of the named nexus in flight: they pass the reservation check and then block, like
// late writes, until the returned function is called. A reset does not complete before they do.
func (m *Memory) Hold(name string) (release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held[name]++
	var once sync.Once
	return func() {
		once.Do(func() {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.held[name]--
			m.cond.Broadcast()
		})
	}
}

// InFlight returns the number of writes that are held in flight.
func (m *Memory) InFlight() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inFlight
}

// Resets returns the number of completed resets.
func (m *Memory) Resets() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.resets
}

// Attend queues a unit attention for the named nexus.
func (m *Memory) Attend(name string, asc, ascq byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.nexus[name]; n != nil {
		n.queueAttention(asc, ascq)
	}
}

func (m *Memory) readLocked(p []byte, off int64) {
	bs := int64(m.info.BlockSize)
	for i := int64(0); i < int64(len(p)); i += bs {
		if b := m.blocks[(off+i)/bs]; b != nil {
			copy(p[i:i+bs], b)
		} else {
			clear(p[i : i+bs])
		}
	}
}

func (m *Memory) writeLocked(p []byte, off int64) {
	bs := int64(m.info.BlockSize)
	for i := int64(0); i < int64(len(p)); i += bs {
		b := m.blocks[(off+i)/bs]
		if b == nil {
			b = make([]byte, bs)
			m.blocks[(off+i)/bs] = b
		}
		copy(b, p[i:i+bs])
	}
}

// waitLocked blocks a write of n while the nexus is held. It ignores contexts: a write in flight takes effect
// even if its sender stops waiting.
func (m *Memory) waitLocked(n *nexus) error {
	if m.held[n.name] == 0 {
		return nil
	}
	epoch := m.epoch
	m.inFlight++
	m.cond.Broadcast()
	defer func() { m.inFlight--; m.cond.Broadcast() }()
	dropped := n.dropped
	for m.held[n.name] > 0 && m.epoch == epoch && n.dropped == dropped {
		m.cond.Wait()
	}
	if n.dropped != dropped {
		return &AttentionError{ASC: 0x29, ASCQ: 0x03}
	}
	if m.epoch != epoch {
		return fmt.Errorf("%s: the target restarted during the write: %w", m.info.URL, ErrPathLost)
	}
	return nil
}

// resetLocked waits until no write is in flight, as a target does before it acknowledges a reset.
func (m *Memory) resetLocked(ctx context.Context, from *nexus) error {
	for _, n := range m.nexus {
		if n != from && !m.caps.TaskAborted {
			n.dropped++
		}
	}
	m.cond.Broadcast()
	stop := context.AfterFunc(ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.cond.Broadcast()
	})
	defer stop()
	for m.inFlight > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		m.cond.Wait()
	}
	m.resets++
	for _, n := range m.nexus {
		n.queueAttention(0x29, 0x03)
	}
	return nil
}
