package web

import (
	"maps"
	"sync"
	"time"

	"quorate/cluster/trust"
	"quorate/ui/console/i18n"
)

const (
	// codeTime is the lifetime of a sign-in code.
	codeTime = 5 * time.Minute
	// maxTries limits the wrong codes per client address within tryTime. Each wrong code causes a request to
	// all other nodes.
	maxTries = 20
	tryTime  = time.Minute
	// maxSources limits the number of client addresses whose wrong codes are tracked.
	maxSources = 10_000
	// maxCodes limits the number of valid codes. The oldest codes are dropped first.
	maxCodes = 1000
)

// person is a user who signs in.
type person struct {
	Name string
	// Certificate is the SHA-256 of the certificate with which the user got the code. The session ends when
	// that certificate does. It is empty for root on a node, whose name contains an @. For a user who has signed
	// in with a password or through a directory, it is the stamp of the account.
	Certificate []byte
}

// codes holds the sign-in codes that this node has issued.
type codes struct {
	mu    sync.Mutex
	all   map[string]grant
	wrong map[string][]time.Time // by address
}

type grant struct {
	person
	ends time.Time
}

var (
	errTries = i18n.Fault("too many wrong codes were entered: wait a minute")
	errCode  = i18n.Fault("the code is wrong, was used already, or is older than 5 minutes: run `clusterctl console login` again")
)

func (c *codes) issue(p person, now time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	code := trust.NewCode()
	if c.all == nil {
		c.all = map[string]grant{}
	}
	oldest := ""
	for old, g := range c.all {
		if now.After(g.ends) {
			delete(c.all, old)
		} else if oldest == "" || g.ends.Before(c.all[oldest].ends) {
			oldest = old
		}
	}
	if len(c.all) >= maxCodes {
		delete(c.all, oldest)
	}
	c.all[trust.NormalizeCode(code)] = grant{p, now.Add(codeTime)}
	return code
}

// redeem returns the user to whom a code was issued. A code can be used once.
func (c *codes) redeem(code string, now time.Time) (person, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	code = trust.NormalizeCode(code)
	g, is := c.all[code]
	if !is || now.After(g.ends) {
		return person{}, errCode
	}
	delete(c.all, code)
	return g.person, nil
}

// mayTry returns an error if an address has sent too many wrong codes.
func (c *codes) mayTry(from string, now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(recent(c.wrong[from], now)) >= maxTries {
		return errTries
	}
	return nil
}

// failed counts a wrong code.
func (c *codes) failed(from string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.wrong) >= maxSources {
		maps.DeleteFunc(c.wrong, func(_ string, at []time.Time) bool { return len(recent(at, now)) == 0 })
	}
	if c.wrong == nil || len(c.wrong) >= maxSources {
		c.wrong = map[string][]time.Time{}
	}
	c.wrong[from] = append(recent(c.wrong[from], now), now)
}

// recent returns the times that are within tryTime of now, latest last.
func recent(all []time.Time, now time.Time) []time.Time {
	for len(all) > 0 && now.Sub(all[0]) > tryTime {
		all = all[1:]
	}
	return all
}
