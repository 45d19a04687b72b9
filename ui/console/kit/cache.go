package kit

import (
	"context"
	"maps"
	"reflect"
	"sync"
	"time"
)

const (
	// slowFresh is how long a cached result is used before it is fetched again.
	slowFresh = 3 * time.Second
	// slowWait is how long after the start of a fetch pages wait for its result. Later pages do not wait.
	slowWait = 500 * time.Millisecond
	// costlyWait replaces slowWait for a costly result.
	costlyWait = 200 * time.Millisecond
	// costlyRest is how many times its own duration a costly fetch is followed by none. The inventory of thousands of VMs is expensive.
	costlyRest = 10
	// slowLate is the delay after which pages report that there is no response.
	slowLate = 3 * time.Second
	// slowTime is the timeout of a fetch, and how long an unused result stays cached.
	slowTime = time.Minute
)

// cache holds the results of calls that may be slow, such as those to a file server, so that no page blocks on them. At most one
// fetch per key is in progress.
type cache struct {
	mu  sync.Mutex
	all map[cacheKey]*cacheEntry
}

type cacheKey struct {
	result reflect.Type
	name   string
	// costly is set for a result that is fetched less often the longer that takes, and for which a page waits only if it has none.
	costly bool
}

type cacheEntry struct {
	last  Reading[any]
	began time.Time     // of the last fetch
	due   time.Time     // of the next fetch
	open  chan struct{} // closed when the fetch finishes; nil if none is in progress
	// expired means that the cluster has changed since the last fetch began.
	expired bool
}

// Reading is the latest result of a fetch.
type Reading[T any] struct {
	Value T
	Err   error
	Known bool // a fetch has finished
	Late  bool // the current fetch is overdue
}

// Cached returns the latest result of fetch for a user. Users with the same rights share it. The name tells apart the results of
// one type.
func Cached[T any](s *Server, u User, name string, fetch func(context.Context, Service) (T, error)) Reading[T] {
	key := cacheKey{result: reflect.TypeFor[T](), name: u.rightsKey() + name}
	return readCache(s, key, func(ctx context.Context) (T, error) { return fetch(ctx, s.Client(u)) })
}

// CachedCostly is Cached for a costly fetch.
func CachedCostly[T any](s *Server, u User, name string, fetch func(context.Context) (T, error)) Reading[T] {
	key := cacheKey{result: reflect.TypeFor[T](), name: u.rightsKey() + name, costly: true}
	return readCache(s, key, fetch)
}

// CachedForAll returns the latest result of a costly fetch that all users share, or the zero value if there is none. The caller
// must show only the part that its user may see.
func CachedForAll[T any](s *Server, fetch func(context.Context) T) T {
	key := cacheKey{result: reflect.TypeFor[T](), costly: true}
	return readCache(s, key, func(ctx context.Context) (T, error) { return fetch(ctx), nil }).Value
}

func readCache[T any](s *Server, key cacheKey, fetch func(context.Context) (T, error)) Reading[T] {
	r := s.cache.get(key, func(ctx context.Context) (_ any, err error) {
		defer Recover(s.Log, &err)
		return fetch(ctx)
	})
	value, _ := r.Value.(T) // the zero value before the first result
	return Reading[T]{value, r.Err, r.Known, r.Late}
}

func (c *cache) get(key cacheKey, fetch func(context.Context) (any, error)) Reading[any] {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.all, func(_ cacheKey, e *cacheEntry) bool { return e.open == nil && time.Since(e.due) > slowTime })
	if c.all == nil {
		c.all = map[cacheKey]*cacheEntry{}
	}
	if c.all[key] == nil {
		c.all[key] = &cacheEntry{}
	}
	e := c.all[key]
	if e.open == nil && (e.expired || !time.Now().Before(e.due)) {
		e.began = time.Now()
		e.open = make(chan struct{})
		e.expired = false
		go c.refresh(key, e, fetch)
	}
	wait := slowWait
	if key.costly {
		wait = costlyWait
	}
	if open, left := e.open, wait-time.Since(e.began); open != nil && left > 0 && (!key.costly || !e.last.Known) {
		c.mu.Unlock()
		select {
		case <-open:
		case <-time.After(left):
		}
		c.mu.Lock()
	}
	out := e.last
	out.Late = e.open != nil && time.Since(e.began) > slowLate
	return out
}

// expire makes the next page fetch again, after a change to the cluster. Costly results keep their pace.
func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.all {
		e.expired = !key.costly
	}
}

func (c *cache) refresh(key cacheKey, e *cacheEntry, fetch func(context.Context) (any, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), slowTime)
	defer cancel()
	value, err := fetch(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(e.open)
	e.open = nil
	e.last = Reading[any]{Value: value, Err: err, Known: true}
	rest := slowFresh
	if key.costly {
		rest = min(max(rest, costlyRest*time.Since(e.began)), slowTime)
	}
	e.due = time.Now().Add(rest)
}
