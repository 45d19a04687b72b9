package console

import (
	"context"
	"maps"
	"sync"
	"time"

	"connectrpc.com/connect"
)

const (
	// slowFresh is how long a cached result is used before it is fetched again.
	slowFresh = 3 * time.Second
	// slowWait is how long after the start of a fetch pages wait for its result. Later pages do not wait.
	slowWait = 500 * time.Millisecond
	// slowLate is the delay after which pages report that there is no response.
	slowLate = 3 * time.Second
	// slowTime is the timeout of a fetch, and how long an unused result stays cached.
	slowTime = time.Minute
)

// slow caches the results of calls that may be slow, such as those to a file server, so that no page blocks
// on them. At most one fetch per key is in progress. Users share the results, so each key must begin with
// user.rightsKey.
type slow[T any] struct {
	mu  sync.Mutex
	all map[string]*question[T]
}

type question[T any] struct {
	last  reading[T]
	since time.Time     // when the fetch started, or when it finished
	open  chan struct{} // closed when the fetch finishes; nil if none is in progress
	// expired means that the cluster has changed since the last fetch began.
	expired bool
}

// reading is the latest result of a fetch.
type reading[T any] struct {
	value T
	err   error
	known bool // a fetch has finished
	late  bool // the current fetch is overdue
}

func (s *slow[T]) get(key string, ask func(context.Context) (T, error)) reading[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.all, func(_ string, q *question[T]) bool { return q.open == nil && time.Since(q.since) > slowTime })
	if s.all == nil {
		s.all = map[string]*question[T]{}
	}
	if s.all[key] == nil {
		s.all[key] = &question[T]{}
	}
	q := s.all[key]
	if q.open == nil && (q.expired || time.Since(q.since) > slowFresh) {
		q.since, q.open, q.expired = time.Now(), make(chan struct{}), false
		go s.answer(q, ask)
	}
	if open, left := q.open, slowWait-time.Since(q.since); open != nil && left > 0 {
		s.mu.Unlock()
		select {
		case <-open:
		case <-time.After(left):
		}
		s.mu.Lock()
	}
	out := q.last
	out.late = q.open != nil && time.Since(q.since) > slowLate
	return out
}

// expire makes the next page fetch again, after a change to the cluster.
func (s *slow[T]) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.all {
		q.expired = true
	}
}

func (s *slow[T]) answer(q *question[T], ask func(context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), slowTime)
	defer cancel()
	value, err := ask(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(q.open)
	q.last, q.since, q.open = reading[T]{value: value, err: err, known: true}, time.Now(), nil
}

// message unwraps an API response.
func message[T any](res *connect.Response[T], err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// partTime is the timeout for an optional section of a page.
const partTime = 2 * time.Second
