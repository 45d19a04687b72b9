package bounded

import "sync"

// Allowance is how many things of one kind a user may hold at once.
type Allowance struct {
	Kind    string
	PerUser int
}

type holding struct {
	limit Allowance
	user  string
}

// Allowances counts what each user holds on a node, such as live pages and screens, so that one user cannot use up what the others need.
// The zero value is ready for use.
type Allowances struct {
	mu   sync.Mutex
	held map[holding]int
}

// Take counts one more thing for a user until release is called. It returns false if the user has reached the limit.
func (c *Allowances) Take(limit Allowance, user string) (release func(), ok bool) {
	key := holding{limit, user}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[key] >= limit.PerUser {
		return nil, false
	}
	if c.held == nil {
		c.held = map[holding]int{}
	}
	c.held[key]++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.held[key]--
		if c.held[key] == 0 {
			delete(c.held, key)
		}
	}, true
}
