// Package throttle counts failed sign-ins, and limits how many expensive checks run at once.
//
// Package signin calls it, and decides what is counted. The counts are kept in memory.
package throttle

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// Window is how long a failure is counted.
	Window = 15 * time.Minute
	// maxKeys bounds the memory of a Counter, together with maxPerKey.
	maxKeys   = 100_000
	maxPerKey = 32
)

// Key is the hash of a user or a source. People type passwords into the field for the name, so names are not
// kept.
type Key uint64

// KeyOf returns the key of a list of texts.
func KeyOf(parts ...string) Key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return Key(binary.BigEndian.Uint64(sum[:]))
}

// SourceOf returns the source of a client's address, host:port. All addresses of an IPv6 subnet are one
// source, because a single computer can use any of them.
func SourceOf(address string) string {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return "local"
	}
	ip := parsed.Addr().Unmap().WithZone("")
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return ip.String()
}

// Limit is the number of failures that a key may have within Window.
type Limit struct {
	Key      Key
	Failures int
}

// Counter counts failures by key. Its zero value is ready for concurrent use.
type Counter struct {
	mu       sync.Mutex
	failures map[Key][]int64 // Unix times, oldest first
}

// Reserve counts an attempt as a failure, unless one of the limits is reached. Counting before the check
// limits concurrent attempts too. Call Refund if the attempt succeeds.
func (c *Counter) Reserve(now time.Time, limits ...Limit) (allowed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(limits, func(l Limit) bool { return len(recent(c.failures[l.Key], now)) >= l.Failures }) {
		return false
	}
	for _, l := range limits {
		c.add(now, l.Key)
	}
	return true
}

// Refund undoes Reserve.
func (c *Counter) Refund(limits ...Limit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range limits {
		if times := c.failures[l.Key]; len(times) > 1 {
			c.failures[l.Key] = times[:len(times)-1]
		} else {
			delete(c.failures, l.Key)
		}
	}
}

// Add counts a failure on another node.
func (c *Counter) Add(now time.Time, key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(now, key)
}

func (c *Counter) add(now time.Time, key Key) {
	if c.failures == nil {
		c.failures = map[Key][]int64{}
	}
	if len(c.failures) >= maxKeys {
		c.evict(now)
	}
	times := append(recent(c.failures[key], now), now.Unix())
	c.failures[key] = times[max(0, len(times)-maxPerKey):]
}

// evict frees a tenth of the keys or more. It drops those with the fewest failures first, so that attempts
// with many names do not reset the count of a user who is under attack.
func (c *Counter) evict(now time.Time) {
	for fewest := 0; len(c.failures) > maxKeys*9/10; fewest++ {
		maps.DeleteFunc(c.failures, func(_ Key, times []int64) bool { return len(recent(times, now)) <= fewest })
	}
}

func recent(times []int64, now time.Time) []int64 {
	oldest := now.Add(-Window).Unix()
	for len(times) > 0 && times[0] <= oldest {
		times = times[1:]
	}
	return times
}
