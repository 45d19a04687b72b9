package console

import (
	"context"
	"maps"
	"sync"
	"time"

	"connectrpc.com/connect"
)

const (
	// slowFresh is for how long an answer is used before it is asked for again.
	slowFresh = 3 * time.Second
	// slowWait is how long after its question pages wait for an answer. Later ones do not wait for it at all.
	slowWait = 500 * time.Millisecond
	// slowLate is after how long pages say that there is no answer.
	slowLate = 3 * time.Second
	// slowTime limits a question, and is how long an answer that nobody asks for is kept.
	slowTime = time.Minute
)

// slow has answers that may take long, such as those of a file server, so that no page waits for them. One question
// is under way for each key. All users get the same answer: it must be one that every role may read.
type slow[T any] struct {
	mu  sync.Mutex
	all map[string]*question[T]
}

type question[T any] struct {
	last  reading[T]
	since time.Time     // when it was asked, or else answered
	open  chan struct{} // closed with the answer; nil: that is there
}

// reading is the latest answer.
type reading[T any] struct {
	value T
	err   error
	known bool // there has been an answer
	late  bool // the next one should be there by now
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
	if q.open == nil && time.Since(q.since) > slowFresh {
		q.since, q.open = time.Now(), make(chan struct{})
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

func (s *slow[T]) answer(q *question[T], ask func(context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), slowTime)
	defer cancel()
	value, err := ask(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(q.open)
	q.last, q.since, q.open = reading[T]{value: value, err: err, known: true}, time.Now(), nil
}

// message returns what the API has answered.
func message[T any](res *connect.Response[T], err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// partTime limits how long a page waits for a part without which it is shown too.
const partTime = 2 * time.Second
