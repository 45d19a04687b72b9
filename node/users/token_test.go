package users

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"quorate/node/localdb"
	"quorate/node/member"
)

// slowLeader counts the barriers that wait for it.
type slowLeader struct {
	member.Replicator
	waiting atomic.Int32
}

func (l *slowLeader) Barrier(ctx context.Context) error {
	l.waiting.Add(1)
	defer l.waiting.Add(-1)
	<-ctx.Done()
	return ctx.Err()
}

func TestWrongTokensCostOneBarrierAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := &slowLeader{}
		m := &member.Member{DB: localdb.New(), Replicator: leader}
		h := New(func() (*member.Member, error) { return m, nil }, nil, nil, nil)
		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/health", nil)
				r.Header.Set("Authorization", "Bearer wrong")
				if caller, err := h.Script(r); err == nil {
					t.Errorf("a wrong token is that of %v, want a refusal", caller)
				}
			})
		}
		synctest.Wait()
		if got := leader.waiting.Load(); got != 1 {
			t.Errorf("20 requests with a wrong token wait with %d barriers, want 1", got)
		}
		requests.Wait()
	})
}
