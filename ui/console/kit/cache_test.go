package kit

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/access"
)

func TestCachedResultsAreSharedByRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, fetches := &Server{Services: http.NotFoundHandler}, 0
		want := func(when string, role access.Role, n int) {
			t.Helper()
			got := Cached(s, User{Role: role}, "", func(context.Context, Service) (int, error) {
				fetches++
				return fetches, nil
			})
			if got.Value != n {
				t.Errorf("%s: got the result of fetch %d, want %d", when, got.Value, n)
			}
		}
		want("at first", access.Reader, 1)
		want("with the same rights", access.Reader, 1)
		want("with other rights", access.Operator, 2)
		s.cache.expire()
		want("after a change", access.Reader, 3)
		time.Sleep(slowFresh)
		want("later", access.Reader, 4)
	})
}

func TestCostlyResultDelaysOnlyTheFirstPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		var fetches atomic.Int64
		want := func(when string, n int64, wait time.Duration) {
			t.Helper()
			began := time.Now()
			got := CachedForAll(&s, func(context.Context) int64 {
				time.Sleep(time.Second)
				return fetches.Add(1)
			})
			if got != n || time.Since(began) != wait {
				t.Errorf("%s: got the result of fetch %d after %v, want %d after %v", when, got, time.Since(began), n, wait)
			}
		}
		want("at first", 0, costlyWait)
		time.Sleep(costlyRest * time.Second / 2)
		want("while it rests", 1, 0)
		time.Sleep(costlyRest * time.Second)
		want("when it is due", 1, 0)
		time.Sleep(2 * time.Second)
		want("afterwards", 2, 0)
	})
}
