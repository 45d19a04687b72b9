package sim

import "quorate/migration"

// migrationCheck verifies that a migration leaves the VM on one node, in the reported state. machineCheck
// verifies that it never runs on both.
type migrationCheck struct{ w *world }

// ended is called when the source side of a migration has finished.
func (c *migrationCheck) ended(x *sourceEnd) {
	here := !x.m.p.dead && (x.m.running || x.m.p.frozen)
	t := x.k.target.m
	switch {
	case x.outcome == migration.Stayed && !here && !x.m.p.dead && x.started:
		c.w.fail("migration", "the migration of %s reports that the VM stayed on %s, but its state there is %v",
			x.act.Group, x.c.n.name, x.m.runState())
	case x.outcome == migration.Moved && here:
		c.w.fail("migration", "%s is reported as migrated, but is still on %s", x.act.Group, x.c.n.name)
	case x.outcome == migration.Moved && (t == nil || !t.ran):
		c.w.fail("migration", "%s is reported as migrated, but never ran on its target", x.act.Group)
	}
}
