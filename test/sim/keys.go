package sim

import "quorate/host/disk"

// keyCheck verifies that a fenced node stays fenced: once another node has removed an attachment's key, that
// attachment never registers it again, in any incarnation, unless the target has lost its registrations.
type keyCheck struct {
	w       *world
	held    map[*nexus]bool // registered its key at some time
	removed map[*nexus]string
}

// reserved is called when a command has changed a LUN's registrations.
func (c *keyCheck) reserved(x *nexus, r disk.ReserveOut) {
	switch r.Action {
	case disk.Preempt, disk.PreemptAbort:
		for held := range c.held {
			if held.l == x.l && held.key == r.ServiceKey && held.n != x.n {
				c.removed[held] = x.n.name
			}
		}
	case disk.Register, disk.RegisterIgnore:
		if x.key == 0 || r.ServiceKey != x.key {
			return // this is the witness's key, or an unregistration
		}
		c.held[x] = true
		if by := c.removed[x]; by != "" {
			c.w.fail("key", "%s registers key %v with %s again after %s removed it", x.n.name, x.key, x.l.name, by)
		}
	}
}

// forgot is called when a target has lost all its registrations.
func (c *keyCheck) forgot(l *lun) {
	for x := range c.removed {
		if x.l == l {
			delete(c.removed, x)
		}
	}
}
