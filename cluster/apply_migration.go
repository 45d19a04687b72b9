package cluster

import (
	pb "quorate/cluster/clusterpb"
)

func (d *Database) migrationStart(c *pb.Command, k *pb.MigrationStart) *pb.Result {
	g := d.s.Groups[k.Group]
	switch {
	case g == nil:
		return notFound("group", k.Group)
	case g.Type == TypeCluster:
		return refuseCluster(g)
	}
	if res := d.admit(c, g.Name, opMigration); res != nil {
		return res
	}
	switch {
	case g.Saved != nil:
		return refuse(pb.Code_CODE_REFUSED,
			"%s is saved: continue it with `clusterctl vm start`, or give it to another node first with `clusterctl vm move`", g.Name)
	case migrationOptions(k.Options) != nil:
		return refuse(pb.Code_CODE_INVALID, "%v", migrationOptions(k.Options))
	case d.s.Nodes[k.To] == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, "there is no node %d", k.To)
	case !d.up(k.To):
		return refuse(pb.Code_CODE_REFUSED, "%s is down", d.nodeName(k.To))
	case k.To == g.Owner:
		return refuse(pb.Code_CODE_REFUSED, "%s is already on %s", g.Name, d.nodeName(k.To))
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, "%s, which owns %s, is down", d.nodeName(g.Owner), g.Name)
	case g.Desire != pb.Desire_DESIRE_STARTED || g.Status.State != pb.GroupState_GROUP_STATE_ONLINE || g.Status.Epoch != g.Epoch:
		return refuse(pb.Code_CODE_REFUSED, "%s is not running (it is %s): only a running VM can be live-migrated",
			g.Name, GroupStateOf(g.Status.State))
	}
	if res := d.refuseDraining(k.To); res != nil {
		return res
	}
	if res := d.refuseQuarantined(k.To, g.Owner); res != nil && !k.Drain && k.Follow == "" {
		return res
	}
	if volume := unmountedVolume(d.s, g, k.To); volume != "" {
		return refuse(pb.Code_CODE_REFUSED, "%s does not reach %s, the volume of %s", d.nodeName(k.To), volume, g.Name)
	}
	if why := unreachedLUN(d.s, g, k.To); why != "" {
		return refuse(pb.Code_CODE_REFUSED, "%s cannot run on %s: %s", g.Name, d.nodeName(k.To), why)
	}
	if res := d.refuseBarred(g, k.To); res != nil {
		return res
	}
	if res := d.refuseFollowers(g, k.To); res != nil {
		return res
	}
	if res := d.refuseBalance(c, g, k); res != nil {
		return res
	}
	d.s.NextMigration++
	g.Migration = &pb.Migration{
		Id: d.s.NextMigration, From: g.Owner, To: k.To, Epoch: g.Epoch, StartedMs: c.AtMs,
		Options: k.Options, Priority: k.Priority, Drain: k.Drain, Failback: k.Failback,
	}
	why := k.Balance
	if k.Follow != "" {
		why = "rule " + k.Follow + " keeps them on the same node"
	}
	d.event(c, Info, "migration-started", g.Name, "%s will migrate from %s to %s%s",
		g.Name, d.nodeName(g.Owner), d.nodeName(k.To), withReason(why))
	d.recordRuleNode(g, k.To)
	return &pb.Result{Number: g.Migration.Id}
}

// migrationBegin takes a migration out of the queue if the limits allow it.
func (d *Database) migrationBegin(c *pb.Command, k *pb.MigrationBegin) *pb.Result {
	g := d.s.Groups[k.Group]
	switch {
	case g == nil:
		return notFound("group", k.Group)
	case g.Migration == nil || g.Migration.Id != k.Id:
		return refuse(pb.Code_CODE_REFUSED, "migration %d of %s has ended", k.Id, g.Name)
	case g.Migration.Begun:
		return ok()
	}
	if why := newQueue(d.s, d.holdings).blocked(g.Migration); why != "" {
		return refuse(pb.Code_CODE_REFUSED, "%s waits: %s", g.Name, why)
	}
	if FormatOf(d.s) >= TaskFormat {
		if a, kept := keepsInQueue(d.s, g, opMigration); kept {
			return refuse(pb.Code_CODE_REFUSED, "%s waits: %s", g.Name, a.describe())
		}
		g.Migration.BegunMs = c.AtMs
	}
	g.Migration.Begun = true
	d.event(c, Info, "migration-begun", g.Name, "%s is migrating from %s to %s",
		g.Name, d.nodeName(g.Migration.From), d.nodeName(g.Migration.To))
	return ok()
}

func (d *Database) migrationSet(c *pb.Command, k *pb.MigrationSet) *pb.Result {
	set := k.GetSettings()
	if set == nil {
		set = &pb.MigrationSettings{}
	}
	if set.Out > MaxMovesAtOnce || set.In > MaxMovesAtOnce {
		return refuse(pb.Code_CODE_INVALID, "at most %d VMs can migrate from or to a node at once", MaxMovesAtOnce)
	}
	if err := migrationOptions(set.Options); err != nil {
		return refuse(pb.Code_CODE_INVALID, "%v", err)
	}
	d.s.Cluster.Migration = set
	d.event(c, Info, "migration-set", d.s.Cluster.Name,
		"the migration settings were changed: at most %d outgoing and %d incoming migrations per node at once", MovesOut(d.s), MovesIn(d.s))
	return ok()
}

// migrationSwitch makes the target the owner. Both QEMU processes are complete and paused, and the node that
// is the owner after this command resumes its process.
func (d *Database) migrationSwitch(c *pb.Command, k *pb.MigrationSwitch) *pb.Result {
	g := d.s.Groups[k.Group]
	switch {
	case g == nil:
		return notFound("group", k.Group)
	case g.Epoch != k.Epoch:
		return stale("group "+g.Name, g.Epoch, k.Epoch)
	case g.Migration == nil || g.Migration.Id != k.Id:
		return refuse(pb.Code_CODE_REFUSED, "migration %d of %s has ended", k.Id, g.Name)
	case g.Migration.YieldedTo != 0 && !g.Migration.Begun:
		return refuse(pb.Code_CODE_REFUSED, "migration %d of %s has returned to the queue", k.Id, g.Name)
	case !d.up(g.Migration.To):
		return refuse(pb.Code_CODE_REFUSED, "%s is down", d.nodeName(g.Migration.To))
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, "%s, the source, is down", d.nodeName(g.Owner))
	}
	from := g.Owner
	g.Owner = g.Migration.To
	g.Epoch++
	d.clearAway(g, g.Migration)
	g.Migration = nil
	d.recordMove(g.Name, from, g.Owner)
	g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_STARTING, Node: g.Owner, Epoch: g.Epoch, AtMs: c.AtMs, Detail: movedHere}
	if g.Type == TypeRole {
		g.Status.State, g.Status.Detail = pb.GroupState_GROUP_STATE_OFFLINE, "" // the VM will be started on the target
	}
	d.event(c, Info, "migration-switched", g.Name, "%s switched from %s to %s", g.Name, d.nodeName(from), d.nodeName(g.Owner))
	return ok()
}

func (d *Database) endMigration(c *pb.Command, g *pb.Group, level, reason string) {
	outcome := "it stays on " + d.nodeName(g.Owner)
	if !d.up(g.Owner) {
		outcome = "its source " + d.nodeName(g.Owner) + " is down"
	}
	d.event(c, level, "migration-ended", g.Name, "the migration of %s to %s did not succeed, and %s: %s",
		g.Name, d.nodeName(g.Migration.To), outcome, reason)
	d.recordSetback(g, g.Migration.To, reason)
	d.failTask(g, opMigration, reason)
	g.Migration = nil
}

func (d *Database) migrationEnd(c *pb.Command, k *pb.MigrationEnd) *pb.Result {
	g := d.s.Groups[k.Group]
	if g == nil {
		return notFound("group", k.Group)
	}
	switch {
	case g.Migration == nil || g.Migration.Id != k.Id:
	case k.YieldsTo != 0:
		d.requeueMigration(c, g, k.YieldsTo)
	default:
		d.endMigration(c, g, Warning, k.Reason)
	}
	return ok()
}

func (d *Database) migrationCancel(c *pb.Command, k *pb.MigrationCancel) *pb.Result {
	g := d.s.Groups[k.Group]
	switch {
	case g == nil:
		return notFound("group", k.Group)
	case g.Saving.GetTo() != 0:
		d.markCancelled(c, g, opSave)
		d.cancelSave(c, g, "cancelled: "+k.Reason)
		return ok()
	case g.Saved.GetTo() != 0, g.Saved.GetFrom() != 0:
		return refuse(pb.Code_CODE_REFUSED, "the memory of %s is already saved: the migration can no longer be cancelled", k.Group)
	case g.Migration == nil:
		return refuse(pb.Code_CODE_REFUSED, "%s is not being moved", k.Group)
	}
	g.Migration.Cancel = true
	d.markCancelled(c, g, opMigration)
	d.event(c, Info, "migration-cancelled", g.Name, "the migration of %s is being cancelled: %s", g.Name, k.Reason)
	return ok()
}
