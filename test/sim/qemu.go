package sim

import (
	"time"

	"quorate/migration"
)

// transfer is one side of QEMU's own migration, modeled on its observed behavior: see migration/DESIGN.md.
type transfer struct {
	state migration.Transfer
	run   migration.Run // the run state while the VM is not running
	relay *relay
	// settling means that the VM pauses once its last write has completed.
	settling bool
}

// runState returns the run state that QEMU reports.
func (m *machine) runState() migration.Run {
	if m.running {
		return migration.Running
	}
	return m.mig.run
}

// relay is the stream between two QEMUs, through both clusterds.
type relay struct {
	w          *world
	src, dst   *machine
	from, to   *clusterd
	pauseFirst bool
	open       bool
	goOn       bool // the source was told to continue with the final phase
	stuck      time.Duration
}

// relayStep is the poll interval of a stream, and relayPatience the timeout for a stream without progress.
const (
	relayStep     = 40 * time.Millisecond
	relayPatience = 5 * time.Second
)

// join begins a transfer.
func join(w *world, src, dst *machine, from, to *clusterd, pauseFirst bool) *relay {
	w.checks.backup.noCapture(src, "migrates")
	r := &relay{w: w, src: src, dst: dst, from: from, to: to, pauseFirst: pauseFirst, open: true}
	src.mig.relay, dst.mig.relay = r, r
	src.mig.state, dst.mig.state = migration.TransferActive, migration.TransferActive
	w.e.after(w.e.between(100*time.Millisecond, 5*time.Second), nil, r.step)
	return r
}

// step advances the transfer, if all processes and links on its path are working.
func (r *relay) step() {
	if !r.open {
		return
	}
	if r.from.p.dead || r.to.p.dead {
		r.cut()
		return
	}
	r.w.e.after(relayStep, nil, r.step)
	if r.src.p.frozen || r.dst.p.frozen || r.from.p.frozen || r.to.p.frozen || !r.w.connected(r.from.n.id, r.to.n.id) {
		if r.stuck += relayStep; r.stuck > relayPatience {
			r.cut()
		}
		return
	}
	r.stuck = 0
	src, dst := r.src, r.dst
	switch {
	case src.mig.state == migration.TransferActive:
		// The source pauses only after its pending write has completed.
		src.mig.settling = true
		if src.busy {
			return
		}
		src.mig.settling = false
		src.pause("")
		src.mig.state, src.mig.run = migration.TransferWaiting, migration.Finishing
	case src.mig.state == migration.TransferWaiting && r.goOn:
		src.mig.state = migration.TransferDevice
	case src.mig.state == migration.TransferDevice && dst.mig.state == migration.TransferActive:
		dst.mig.state = migration.TransferCompleted
		dst.mig.run = migration.Paused
		dst.stint = src.stint
	case src.mig.state == migration.TransferDevice:
		src.mig.state, src.mig.run = migration.TransferCompleted, migration.Sent
	}
}

func inFlight(t migration.Transfer) bool {
	return t == migration.TransferActive || t == migration.TransferWaiting || t == migration.TransferDevice
}

// cut breaks the stream. Both QEMUs detect that when they next run, and the source resumes by itself.
func (r *relay) cut() {
	if !r.open {
		return
	}
	r.open = false
	r.w.e.after(r.w.e.between(2*time.Millisecond, 15*time.Millisecond), r.src.p, func() {
		m := r.src
		m.mig.settling = false
		if !inFlight(m.mig.state) {
			return
		}
		m.mig.state = migration.TransferFailed
		switch {
		case !r.pauseFirst:
			m.run("its stream broke")
		case m.mig.run == migration.Finishing:
			m.mig.run = migration.Sent
		}
	})
	r.w.e.after(time.Millisecond, r.dst.p, func() {
		if inFlight(r.dst.mig.state) {
			r.dst.mig.state = migration.TransferFailed
		}
	})
}

// broken cuts the migration stream of a process that has died.
func (m *machine) broken() {
	if m.mig.relay != nil {
		m.mig.relay.cut()
	}
}

// connected reports whether two nodes reach each other over some network.
func (w *world) connected(a, b uint64) bool {
	if w.isUnplugged(a) || w.isUnplugged(b) {
		return false
	}
	for _, t := range w.nets {
		if !t.cut[[2]uint64{a, b}] && !t.cut[[2]uint64{b, a}] {
			return true
		}
	}
	return false
}
