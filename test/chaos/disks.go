package chaos

import (
	"fmt"
	"maps"
	"slices"

	"quorate/test/chaos/rig"
)

// moment is the time range in which a checkpoint, a restore point or a clone captured a VM's disk.
type moment struct {
	vm         string
	begin, end instant
}

// sighting is a guest's report with the time at which it was read. It is always read before the start or end
// of any later command is recorded.
type sighting struct {
	rig.Report
	at   instant
	node string
}

// found is the state in which the guest found its disk.
func (s sighting) found() rig.Record {
	if s.Kind == rig.Booted {
		return s.Record
	}
	return s.Parent
}

// disks is the history of all guests' disks. The records form a tree, and a disk moves from a record to its
// child. Only a command with a moment may take it elsewhere.
type disks struct {
	sightings map[string][]sighting // by VM
	parents   map[rig.Record]rig.Record
	judged    map[string]int // by VM: the number of sightings
	// jumps are the commands that reset a disk to an earlier moment, and unconfirmed are those that were not
	// checked yet.
	jumps, unconfirmed []*command
	complaints         map[string]violation // by VM: the first violation since the last check
	writes             int
}

func newDisks() *disks {
	return &disks{
		sightings: map[string][]sighting{}, parents: map[rig.Record]rig.Record{}, judged: map[string]int{},
		complaints: map[string]violation{},
	}
}

func (d *disks) addJump(c *command) {
	d.jumps, d.unconfirmed = append(d.jumps, c), append(d.unconfirmed, c)
}

func (d *disks) addSighting(vm string, s sighting) {
	if kind := map[rig.Kind]string{rig.Corrupt: "disk-corrupt", rig.IOError: "disk-error"}[s.Kind]; kind != "" {
		if _, has := d.complaints[vm]; !has {
			d.complaints[vm] = violation{kind, fmt.Sprintf("the guest of %s on %s reported it at %v, for record %v", vm, s.node, s.at, s.Record)}
		}
		return
	}
	// A node that hung reports a write late, and a guest that reverts to saved memory may report a write
	// again.
	if _, known := d.parents[s.Record]; known && s.Kind == rig.Written {
		return
	}
	if s.Kind == rig.Written {
		d.writes++
	}
	d.parents[s.Record] = s.Parent
	d.sightings[vm] = append(d.sightings[vm], s)
}

// states is a set of states of a disk.
type states map[rig.Record]bool

// leadsTo reports whether a disk in one of the states can be found in state r: the last write may have
// reached the disk without being reported.
func (d *disks) leadsTo(from states, r rig.Record) bool {
	parent, known := d.parents[r]
	return from[r] || known && from[parent]
}

// collect adds the states that a disk may have had at a moment. visited stops the recursion.
func (d *disks) collect(m moment, into states, visited map[*command]bool) {
	var previous sighting
	for _, s := range d.sightings[m.vm] {
		if s.at <= m.begin {
			previous = s
		} else if s.at <= m.end {
			into[s.Record] = true
		}
	}
	if previous.at != 0 {
		into[previous.Record] = true
	}
	d.collectJumps(m.vm, previous.at, m.end, into, visited)
}

// collectJumps adds the states to which commands may have put a disk between two instants.
func (d *disks) collectJumps(vm string, from, to instant, into states, visited map[*command]bool) {
	for _, c := range d.jumps {
		if c.vm == vm && c.outcome != refused && c.begin <= to && c.until() >= from && !visited[c] {
			visited[c] = true
			d.collect(*c.disk, into, visited)
		}
	}
}

// jumpedTo reports whether a command since some instant explains the state in which a guest found its disk.
func (d *disks) jumpedTo(vm string, since instant, s sighting) bool {
	targets := states{}
	d.collectJumps(vm, since, s.at, targets, map[*command]bool{})
	return d.leadsTo(targets, s.found())
}

// judge returns the violations in the sightings and commands since its last call. No command may be in
// progress.
func (d *disks) judge() []violation {
	var found []violation
	for _, vm := range slices.Sorted(maps.Keys(d.sightings)) {
		all := d.sightings[vm]
		for i := d.judged[vm]; i < len(all); i++ {
			var previous sighting
			if i > 0 {
				previous = all[i-1]
			}
			s := all[i]
			if i > 0 && d.leadsTo(states{previous.Record: true}, s.found()) || d.jumpedTo(vm, previous.at, s) {
				continue
			}
			found = append(found, violation{"write-lost", fmt.Sprintf("%s had record %v on %s at %v, and found %v on %s at %v",
				vm, previous.Record, previous.node, previous.at, s.found(), s.node, s.at)})
			break // further violations would only be consequences
		}
		d.judged[vm] = len(all)
	}
	for _, c := range d.unconfirmed {
		if c.outcome == done {
			found = append(found, d.judgeJump(c)...)
		}
	}
	for _, vm := range slices.Sorted(maps.Keys(d.complaints)) {
		found = append(found, d.complaints[vm])
	}
	d.unconfirmed = nil
	clear(d.complaints)
	return found
}

// judgeJump checks that, at the latest in its first report after a successful command, the guest finds the
// disk state of that command, or of a command that may have replaced it.
func (d *disks) judgeJump(c *command) []violation {
	for _, s := range d.sightings[c.vm] {
		switch {
		case s.at <= c.begin:
		case d.jumpedTo(c.vm, c.begin, s):
			return nil
		case s.at > c.end:
			wanted := states{}
			d.collect(*c.disk, wanted, map[*command]bool{})
			return []violation{{"wrong-moment", fmt.Sprintf("`%s` succeeded at %v, but the guest then found record %v instead of one of %v",
				c.text, c.end, s.found(), slices.Collect(maps.Keys(wanted)))}}
		}
	}
	return nil // the VM was deleted before it ran again
}

// forget drops a VM's unjudged history.
func (d *disks) forget(vm string) {
	d.judged[vm] = len(d.sightings[vm])
	d.unconfirmed = slices.DeleteFunc(d.unconfirmed, func(c *command) bool { return c.vm == vm })
}
