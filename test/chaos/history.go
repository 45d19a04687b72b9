package chaos

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"quorate/test/chaos/rig"
)

// vmID is the part of a VM's name that a rename keeps.
func vmID(name string) string {
	id, _, _ := strings.Cut(name, "-")
	return id
}

// history records commands and the guests' reports in one order. Its methods may be called concurrently.
type history struct {
	mu       sync.Mutex
	consoles *rig.Consoles
	guestLog io.Writer
	last     instant
	disks    *disks
	commands []*command        // of this round
	captures map[string]moment // by VM and checkpoint, or VM and restore point
	serial   int
	// standby is the node of the second site, and copies are the reports of its guests. They fork the disks, so they are kept apart.
	standby string
	copies  []rig.Report
	kills   killWatch
}

// nextNumber returns a number for a name that was never used.
func (h *history) nextNumber() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.serial++
	return h.serial
}

// now reads the guests' pending reports, and returns a later instant.
func (h *history) now() instant {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nowLocked()
}

func (h *history) nowLocked() instant {
	outputs := h.consoles.Poll()
	h.last = max(h.last+1, instant(time.Now().UnixNano()))
	for _, out := range outputs {
		for _, r := range out.Reports {
			fmt.Fprintf(h.guestLog, "%v %s %s %c %v after %v\n", h.last, out.VM, out.Node, r.Kind, r.Record, r.Parent)
			if out.Node == h.standby {
				h.copies = append(h.copies, r)
			} else {
				h.kills.noteReport(out.VM, out.Node, h.last)
				h.disks.addSighting(vmID(out.VM), sighting{r, h.last, out.Node})
			}
		}
	}
	h.last++
	return h.last
}

// begin records a command before it is issued.
func (h *history) begin(c *command) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.begin, c.end = h.nowLocked(), never
	h.commands = append(h.commands, c)
	if c.disk != nil {
		h.disks.addJump(c)
	}
}

// end records a command's outcome.
func (h *history) end(c *command, o outcome) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.end, c.outcome = h.nowLocked(), o
}

// imageVM is the pseudo-VM for the image from which VMs are imported.
const imageVM = "image"

// created records a VM with a new disk.
func (h *history) created(vm string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks.sightings[vm] = []sighting{{Kind: rig.Booted, at: h.nowLocked(), node: "its image"}}
	h.disks.judged[vm] = 1
}

// captured records the moment of a checkpoint or a restore point.
func (h *history) captured(name string, m moment) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.captures[m.vm+"@"+name] = m
}

// momentOf returns the moment that captured recorded, or nil.
func (h *history) momentOf(vm, name string) *moment {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m, ok := h.captures[vm+"@"+name]; ok {
		return &m
	}
	return nil
}

// wroteSince reports whether a guest has reported a write after an instant.
func (h *history) wroteSince(vm string, since instant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := h.disks.sightings[vm]
	return len(all) > 0 && all[len(all)-1].Kind == rig.Written && all[len(all)-1].at > since
}

// forked returns the VMs that a restore may have duplicated, because a restore uses the name that the VM had
// before a rename.
func (h *history) forked() map[string]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	found := map[string]bool{}
	for _, restore := range h.commands {
		if restore.disk == nil || restore.outcome == refused {
			continue
		}
		name, _ := restore.sets(restore.vm, "name")
		for _, rename := range h.commands {
			next, _ := rename.sets(restore.vm, "name")
			if name != "" && nameAge(next) > nameAge(name) && rename.outcome != refused && rename.begin < restore.until() {
				found[restore.vm] = true
			}
		}
	}
	return found
}

// nameAge orders the names of one VM: later ones have higher numbers.
func nameAge(name string) (number int) {
	_, suffix, _ := strings.Cut(name, "-")
	_, _ = fmt.Sscan(suffix, &number) // the first name has none
	return number
}

// judgeEffects judges the round's commands, except for some VMs, and begins a new round.
func (h *history) judgeEffects(before, after map[string]facts, except map[string]bool) []violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	var commands []*command
	for _, c := range h.commands {
		if !except[c.vm] {
			commands = append(commands, c)
		}
	}
	for vm := range except {
		delete(before, vm)
		delete(after, vm)
	}
	h.commands = nil
	return judgeEffects(before, after, commands)
}

// judgeDisks judges the guests' reports, except those of some VMs. The cluster has settled, so no earlier
// command can take effect afterwards.
func (h *history) judgeDisks(except map[string]bool) []violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.nowLocked()
	for vm := range except {
		h.disks.forget(vm)
	}
	for _, c := range h.disks.unconfirmed {
		if c.outcome == unknown {
			c.end, c.settled = now, true
		}
	}
	return h.disks.judge()
}
