package year

import (
	"fmt"
	"slices"
	"strings"

	"quorate/test/lab/guest"
	"quorate/test/stage"
)

// console returns what stage.Machine has acknowledged at both sites.
func (y *year) console() guest.Console { return guest.Merge(y.home.Console(), y.standby.Console()) }

// consoleOf returns what a VM has acknowledged since its node started.
func (s *site) consoleOf(machine string) guest.Console {
	var parts []guest.Console
	for _, node := range s.Lab.Nodes() {
		out, _ := s.Sh(node, "cat /run/quorate/machines/"+machine+"/console.log") // only the VM's node has a log
		c, err := guest.ParseConsole(strings.NewReader(out))
		s.Check(err)
		parts = append(parts, c)
	}
	return guest.Merge(parts...)
}

// awaitWrite waits until a VM acknowledges another write.
func (s *site) awaitWrite(machine string) (c guest.Console) {
	before := s.consoleOf(machine).Last()
	s.AfterBoot(machine+" writes", func() error {
		if c = s.consoleOf(machine); c.Last() <= before {
			return fmt.Errorf("its last number is %d, was %d", c.Last(), before)
		}
		return nil
	})
	return c
}

// checkWrites requires that the guests still write, and that each node reads all their acknowledged writes.
func (y *year) checkWrites() {
	y.active.Counts()
	y.active.AcknowledgedBy(stage.Machine, y.console)
	if !y.imported {
		return
	}
	if boots := y.home.awaitWrite(importedGuest).Boots; len(boots) != 1 {
		y.home.Fatalf("the boots of %s are %+v, want one: its node never fails", importedGuest, boots)
	}
	y.home.AcknowledgedBy(importedGuest, func() guest.Console { return y.home.consoleOf(importedGuest) })
}

// checkCopy requires that a stopped copy of stage.Machine has all writes up to a number.
func (y *year) checkCopy(s *site, name string, atLeast uint64) {
	disk := s.RecordsOf(name)
	said := y.console()
	said.Ticks = slices.DeleteFunc(said.Ticks, func(t guest.Tick) bool { return t.Seq > max(disk.Last, atLeast) })
	if lost := guest.Lost(said, disk); len(lost) > 0 {
		s.Fatalf("%s lacks acknowledged writes: %v", name, lost)
	}
}

func (y *year) checkStoppedGuests() {
	y.home.run("vm stop " + stage.Machine)
	said := y.console()
	y.checkCopy(y.home, stage.Machine, said.Last())
	y.home.Tell("%s: %d acknowledged writes over %d starts, none lost", stage.Machine, len(said.Ticks), len(said.Boots))

	said = y.home.awaitWrite(importedGuest)
	y.home.run("vm stop " + importedGuest)
	if lost := guest.Lost(said, y.home.RecordsOf(importedGuest)); len(lost) > 0 {
		y.home.Fatalf("%s lacks acknowledged writes: %v", importedGuest, lost)
	}
	y.home.Tell("%s: %d acknowledged writes, none lost", importedGuest, len(said.Ticks))
}
