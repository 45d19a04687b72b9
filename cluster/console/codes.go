package console

import (
	"crypto/rand"
	"maps"
	"strings"
	"sync"
	"time"
)

const (
	// codeTime is for how long a code can be used.
	codeTime = 5 * time.Minute
	// maxTries limits the wrong codes of one address in tryTime. For each, all other nodes are asked.
	maxTries = 20
	tryTime  = time.Minute
	// maxSources limits of how many addresses that is known.
	maxSources = 10_000
	// maxCodes limits how many codes can be used at the same time. The oldest ones end first.
	maxCodes = 1000
)

// person is who signs in.
type person struct {
	Name string
	// Certificate is the SHA-256 of the one by which the person got a code. The session ends with it. It is
	// empty for root on a node, whose name has an @.
	Certificate []byte
}

// codes are those with which people can sign in, and that this node has made.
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
	errTries = fault("too many wrong codes were entered: wait a minute")
	errCode  = fault("the code is wrong, was used already, or is older than 5 minutes: run `clusterctl console login` again")
)

// issue makes a code of 12 letters and digits, which are 60 random bits.
func (c *codes) issue(p person, now time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	code := rand.Text()[:12]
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
	c.all[code] = grant{p, now.Add(codeTime)}
	return code[:4] + "-" + code[4:8] + "-" + code[8:]
}

// typed are characters that people take for others (RFC 4648, section 6: the alphabet has no 0, 1 and 8).
var typed = strings.NewReplacer("-", "", " ", "", "\u00a0", "", "–", "", "0", "O", "1", "I", "8", "B")

// redeem returns whose code it is. A code can be used once.
func (c *codes) redeem(code string, now time.Time) (person, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	code = typed.Replace(strings.ToUpper(strings.TrimSpace(code)))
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

// recent returns the times that still count, the latest last.
func recent(all []time.Time, now time.Time) []time.Time {
	for len(all) > 0 && now.Sub(all[0]) > tryTime {
		all = all[1:]
	}
	return all
}
