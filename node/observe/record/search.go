package record

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
)

// loadTimeout is how long a search waits for a store that clusterd has just begun to load.
const loadTimeout = 20 * time.Second

// Query selects the entries that match all of its fields that are set.
type Query struct {
	Object           string
	User             string // "root" also matches root on each node
	Type             string
	SinceMs, UntilMs int64
	// Among lets the search skip most entries that name none of these objects. Some of them may remain.
	Among []string
	// OnlyNaming selects the events by which VMs get and lose their names.
	OnlyNaming bool
	// FromEvent and BeforeEvent select entries by the ID of their event. The second is exclusive.
	FromEvent, BeforeEvent uint64

	NewestFirst bool
	After       *Position // where an earlier search has stopped
}

func (p Position) String() string {
	return fmt.Sprintf("%x-%x-%x-%x", p.Incarnation, p.Event, p.Step, p.Origin)
}

// ParsePosition reads the result of Position.String.
func ParsePosition(text string) (*Position, error) {
	var p Position
	if _, err := fmt.Sscanf(text, "%x-%x-%x-%x", &p.Incarnation, &p.Event, &p.Step, &p.Origin); err != nil || p.String() != text {
		return nil, catalog.RecordPositionInvalid.Err(text)
	}
	return &p, nil
}

// Names reports whether an entry names an object, in any letter case.
func Names(e *apipb.RecordEntry, object string) bool {
	object = fold(object)
	return slices.ContainsFunc(e.Objects, func(o *apipb.ObjectInfo) bool { return fold(o.Name) == object })
}

// matcher is a query in the terms of the index.
type matcher struct {
	Query
	object signature
	among  []signature
	kind   int8
	users  []bool // by index into index.users
}

func newMatcher(q Query) *matcher {
	m := &matcher{Query: q, kind: int8(slices.Index(Types, q.Type))}
	m.User = fold(q.User)
	if q.Object != "" {
		m.object = signatureOf(q.Object)
	}
	for _, name := range q.Among {
		m.among = append(m.among, signatureOf(name))
	}
	return m
}

func (m *matcher) learnUsers(users []string) {
	for _, user := range users[len(m.users):] {
		m.users = append(m.users, m.User == "" || user == m.User || m.User == "root" && strings.HasPrefix(user, "root@"))
	}
}

func (m *matcher) mayMatch(it *item) bool {
	switch {
	case it.deleted, !m.users[it.user], !it.objects.mayContain(m.object):
		return false
	case m.Type != "" && it.kind != m.kind, m.OnlyNaming && !it.naming:
		return false
	case m.SinceMs != 0 && it.atMs < m.SinceMs, m.UntilMs != 0 && it.atMs >= m.UntilMs:
		return false
	case it.Event < m.FromEvent, m.BeforeEvent != 0 && it.Event >= m.BeforeEvent:
		return false
	}
	return m.among == nil || slices.ContainsFunc(m.among, it.objects.mayContain)
}

// nextBatch continues a search, and advances m.After.
func (s *Store) nextBatch(m *matcher) (b batch, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.learnUsers(s.users)
	i, step := 0, 1
	if m.NewestFirst {
		i, step = len(s.sorted)-1, -1
	}
	if m.After != nil {
		var exists bool
		i, exists = s.rank(*m.After)
		if exists || m.NewestFirst {
			i += step
		}
	}
	var last Position
	for scanned := 0; i >= 0 && i < len(s.sorted); i += step {
		if scanned >= maxScan || b.isFull() {
			m.After = &last
			return b, true
		}
		it := &s.items[s.sorted[i]]
		if m.mayMatch(it) {
			s.addToBatchLocked(&b, it)
		}
		last = it.Position
		scanned += 1 + len(m.among)/8
	}
	return b, false
}

// Search yields the matching entries in the order of their positions. An error ends it.
func (s *Store) Search(ctx context.Context, q Query) iter.Seq2[*apipb.RecordEntry, error] {
	return func(yield func(*apipb.RecordEntry, error) bool) {
		loading, cancel := context.WithTimeout(ctx, loadTimeout)
		defer cancel()
		if err := s.awaitLoaded(loading); err != nil {
			yield(nil, err)
			return
		}
		m := newMatcher(q)
		for more := true; more; {
			var b batch
			b, more = s.nextBatch(m)
			entries, err := s.read(ctx, b)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, e := range entries {
				if e != nil && (q.Object == "" || Names(e, q.Object)) && !yield(e, nil) {
					return
				}
			}
		}
	}
}
