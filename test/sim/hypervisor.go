package sim

import (
	"slices"
	"time"
)

// machine is a QEMU process on a node. It belongs to neither daemon.
type machine struct {
	n     *node
	p     *process
	group string
	// volume holds the VM's files, and mirror is the storage move in progress, if any.
	volume string
	mirror *mirror
	// captured means that a backup has installed its filters on the disks.
	captured bool
	pid      uint64
	in       uint64 // the incarnation of the cluster in which it was started
	// running means that the vCPUs are running. incoming means that the process was started as a migration
	// target.
	running, incoming bool
	ran               bool // the vCPUs have run at some time
	paused            string
	silent            time.Duration // the time since which its guest has hung, or 0
	stopped           time.Duration // when its process last began to hang
	count             uint64
	stint             uint64   // the run period in which its memory last changed (see machineCheck)
	busy              bool     // a write is in progress
	carrier           *process // the noded that handles the write
	mig               transfer
	disks             int      // number of hot-plugged disks
	layers            []uint64 // of its disk, the lowest first
	readsSource       bool     // instead of layer 0, which is being filled
	nodeEpoch         uint64   // in which it was started
	// doomed means that the database has asked for the end of the process, and adopted that it has shown the VM online with it.
	doomed, adopted bool
	from            *stateFile // the saved state that it was restored from, until it runs
}

// launch creates a VM process on a node, if the VM's disk can be opened there.
func (n *node) launch(group, volume string, incoming bool) *machine {
	d := n.noded
	if d == nil || d.p.frozen || d.holding || n.broken || n.machine(group) != nil || n.lacksFile && n.w.needsFile(group) {
		return nil
	}
	a := d.volumes[volume]
	if volume != "" && (a == nil || a.shut) || volume == "" && n.cutOff || n.dying(group) {
		return nil
	}
	n.w.qemus++
	m := &machine{
		n: n, p: n.process("qemu"), group: group, volume: volume, pid: uint64(n.w.qemus), in: d.in, incoming: incoming, nodeEpoch: d.conf.epoch,
		disks: n.w.checks.hardware.written[group],
	}
	m.layers, m.readsSource = n.w.checks.layers.present(group), n.w.checks.layers.of(group).index.GetFill() != nil
	n.machines = append(n.machines, m)
	n.every(m.p, 700*time.Millisecond, func() bool { m.work(); return true })
	if !m.isRole() {
		n.w.checks.storage.starts(m)
	}
	if !incoming {
		n.w.done.Starts++
		m.run("started")
	}
	return m
}

// run starts the VM's vCPUs.
func (m *machine) run(why string) {
	if m.running || m.p.dead || m.paused == "internal-error" {
		return
	}
	m.running = true
	m.ran = true
	m.paused = ""
	m.n.w.tell(m.n.name, "runs %s, process %d: %s", m.group, m.pid, why)
	if m.from != nil {
		m.n.w.checks.save.runs(m)
	}
	m.n.w.checks.machine.runs(m)
	m.n.w.checks.drain.runs(m)
	m.n.w.checks.policy.runs(m)
	m.n.w.checks.hardware.runs(m)
	m.n.w.checks.layers.wrote(m)
}

// pause stops the vCPUs. As in QEMU, it does not change the state of a VM that has had an internal error.
func (m *machine) pause(why string) {
	if m.paused != "internal-error" {
		m.running, m.paused = false, why
	}
}

// dying reports whether a killed process of the VM still exists. It lingers until its last write has
// completed.
func (n *node) dying(group string) bool {
	n.ended = slices.DeleteFunc(n.ended, func(m *machine) bool { return !m.busy || m.carrier.dead })
	return slices.ContainsFunc(n.ended, func(m *machine) bool { return m.group == group })
}

// end kills the process.
func (m *machine) end() {
	if m.p.dead {
		return
	}
	if m.busy {
		m.n.ended = append(m.n.ended, m)
	}
	if m.running {
		m.n.w.tell(m.n.name, "%s ends, process %d", m.group, m.pid)
		m.n.w.checks.machine.ends(m)
	}
	m.running = false
	m.p.kill()
	m.broken()
}

// quit kills the process and removes it from the node's list.
func (m *machine) quit() {
	m.end()
	for i, have := range m.n.machines {
		if have == m {
			m.n.machines = append(m.n.machines[:i], m.n.machines[i+1:]...)
			return
		}
	}
}

// work simulates the guest's workload: it writes one disk block through noded.
func (m *machine) work() {
	d := m.n.noded
	if !m.running || m.busy || d == nil || m.mig.settling || m.mirror != nil && m.mirror.held {
		return
	}
	a := d.volumes[m.volume]
	if a == nil {
		return
	}
	m.busy, m.carrier = true, d.p
	number := m.n.w.checks.storage.wrote(m)
	m.count++
	b := stamp{kind: stampMachine, node: m.n.id, epoch: m.pid, group: groupNumber(m.group), count: m.count}.encode()
	d.p.spawn(func() {
		defer func() {
			m.busy = d.p.dead // if noded dies, the write never completes
		}()
		off := diskOffset + int64(groupNumber(m.group))*16*blockSize + int64(m.count%16)*blockSize
		err := a.write(off, b, 5*time.Second)
		for err != nil && !a.shut { // its QEMU waits for its disk
			d.w.e.sleep(50 * time.Millisecond)
			err = a.write(off, b, 5*time.Second)
		}
		if err == nil {
			d.w.checks.storage.accept(m.group, number)
		}
		d.w.checks.layers.wrote(m)
	})
}
