package sim

import "slices"

// machineCheck verifies that at most one process of a VM runs, and that only that process writes to the VM's
// disk, whatever the database says.
//
// It also verifies that no process resumes from memory that is older than the disk: once another process of
// the VM has run, only a process that inherited its memory may run.
type machineCheck struct {
	w       *world
	current map[inGroup]*machine // the process that ran last
	stints  map[inGroup]uint64   // how often some process began to run
	// waking are processes that run as soon as their noded does.
	waking []*machine
	// unborn maps the processes that were killed while waking to the run count at that time. Their writes may
	// still land.
	unborn map[uint64]uint64
}

// inGroup identifies a VM in one incarnation of the cluster.
type inGroup struct {
	in    uint64
	group string
}

func (m *machine) key() inGroup { return inGroup{m.in, m.group} }

// elsewhere returns a process of the same VM that illegally runs in another incarnation, or nil.
func (c *machineCheck) elsewhere(m *machine) *machine {
	for k, o := range c.current {
		if k.group == m.group && k.in != m.in && o.executes() && m.executes() && !c.w.twoClusters(o.n, o.in, m.n, m.in) {
			return o
		}
	}
	return nil
}

// runs is called when a process starts or resumes.
func (c *machineCheck) runs(m *machine) {
	// A process that a node resumes as it wakes is judged when noded has had its turn, and does not hold it. See executes.
	if d := m.n.noded; d != nil && !d.p.awake() || !m.isRole() && (d == nil || d.holding) {
		if !slices.Contains(c.waking, m) {
			c.waking = append(c.waking, m)
		}
		c.w.e.after(wakeWithin, nil, func() {
			if c.awaited(m) {
				c.runs(m)
			}
		})
		return
	}
	c.begins(m)
}

func (c *machineCheck) begins(m *machine) {
	old := c.current[m.key()]
	if old == nil || old == m || !old.executes() || !m.executes() {
		old = c.elsewhere(m)
	}
	if old != nil {
		c.w.fail("machine", "%s runs on %s, process %d, and on %s, process %d", m.group, m.n.name, m.pid, old.n.name, old.pid)
	}
	// If the VM has not run since quorum was forced, it may resume a state that was saved in the previous
	// incarnation.
	latest := c.current[m.key()]
	if fresh := !m.incoming && m.stint == 0; !fresh && latest != nil && m.stint != c.stints[m.key()] {
		c.w.fail("machine", "%s resumes as process %d on %s with memory from before process %d ran on %s",
			m.group, m.pid, m.n.name, latest.pid, latest.n.name)
	}
	c.stints[m.key()]++
	m.stint = c.stints[m.key()]
	c.current[m.key()] = m
}

// executes reports whether a process's vCPUs are running. They are not on a frozen node. A VM whose noded is
// frozen or down is harmless too, because its disk is unavailable.
func (m *machine) executes() bool {
	return m.running && !m.p.frozen && m.n.powered && (m.isRole() || m.n.noded != nil && m.n.noded.p.awake())
}

// awaited removes a process from the waking list, and reports whether it is still running.
func (c *machineCheck) awaited(m *machine) bool {
	i := slices.Index(c.waking, m)
	if i < 0 {
		return false
	}
	c.waking = slices.Delete(c.waking, i, i+1)
	return m.running && !m.p.dead
}

// ends is called when a running process is killed.
func (c *machineCheck) ends(m *machine) {
	if c.awaited(m) {
		c.unborn[m.pid] = c.stints[m.key()]
	}
}

func (c *machineCheck) landed(x *nexus, s stamp) {
	// A write that passed the gate proves that noded has begun to wake.
	if i := slices.IndexFunc(c.waking, func(m *machine) bool { return m.pid == s.epoch }); i >= 0 {
		if m := c.waking[i]; c.awaited(m) {
			c.begins(m)
		}
	}
	var now *machine
	for k, m := range c.current { // the process may belong to an earlier incarnation
		if k.group == groupName(int(s.group)) && (now == nil || m.pid == s.epoch || now.pid != s.epoch && k.in > now.in) {
			now = m
		}
	}
	if had, ok := c.unborn[s.epoch]; ok && now != nil && had == c.stints[now.key()] && !now.executes() {
		return
	}
	if now == nil || now.pid != s.epoch || now.in < c.w.incarnation && x.n.promised >= c.w.incarnation {
		pid := uint64(0)
		on := "nowhere"
		if now != nil {
			pid, on = now.pid, now.n.name
		}
		c.w.fail("machine", "a write of %s's process %d on %s landed, but it runs as process %d on %s",
			groupName(int(s.group)), s.epoch, x.n.name, pid, on)
	}
}

// thawed is called when the hold of a process ends. No other process of the VM may have run meanwhile.
func (c *machineCheck) thawed(m *machine) {
	if latest := c.current[m.key()]; m.running && latest != nil && latest != m && !slices.Contains(c.waking, m) {
		c.w.fail("machine", "%s continues as process %d on %s after process %d ran on %s", m.group, m.pid, m.n.name, latest.pid, latest.n.name)
	}
	if other := c.elsewhere(m); other != nil {
		c.w.fail("machine", "%s continues as process %d on %s, and runs on %s since quorum was forced", m.group, m.pid, m.n.name, other.n.name)
	}
}

// woken is called when a node or its noded resumes after a freeze. By then it must have killed or frozen the VMs that
// it may no longer run.
func (c *machineCheck) woken(n *node) {
	for _, m := range n.machines {
		if slices.Contains(c.waking, m) {
			continue // checked when it starts running
		}
		if now := c.current[m.key()]; now != nil && now != m && now.executes() && m.executes() {
			c.w.fail("machine", "%s woke and runs %s, process %d, which runs on %s, process %d", n.name, m.group, m.pid, now.n.name, now.pid)
		}
	}
}
