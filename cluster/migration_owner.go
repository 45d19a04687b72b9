package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/migration"
)

// movedHere is the detail in the status of a group from the switch of a migration until the first
// report of the new owner. Decisions compare it: it must not change.
const movedHere = "moved here live"

// ownerReportedRunning reports whether the owner of a group has the running VM at the current epoch: it
// has reported it online, or got it by the switch of a migration, or restored it from its saved
// state, and has reported nothing else since. After a failover this is false until the VM was
// started again.
func ownerReportedRunning(g *pb.Group) bool {
	st := g.GetStatus()
	if g.GetResumed() != 0 && g.GetResumed() == g.GetEpoch() {
		return true
	}
	if st.GetNode() != g.GetOwner() || st.GetEpoch() != g.GetEpoch() {
		return false
	}
	return st.State == pb.GroupState_GROUP_STATE_ONLINE || st.State == pb.GroupState_GROUP_STATE_STARTING && st.Detail == movedHere
}

// OwnerAtTarget returns who owns a VM, for the target of the migration id (0: unknown) that
// began at an epoch. The target owns it by this migration only if the switch was committed. If the
// migration ended and the target got the VM by a later failover, the memory in its waiting
// process is outdated.
func OwnerAtTarget(g *pb.Group, node, epoch, id uint64) migration.Owner {
	switch {
	case g.GetOwner() == node && g.GetEpoch() == epoch+1 && ownerReportedRunning(g):
		return migration.OwnerSelf
	case g.GetEpoch() == epoch && g.GetMigration() != nil && (id == 0 || g.Migration.Id == id):
		return migration.OwnerPeer
	}
	return migration.OwnerElse
}

// OwnerOfLeftover returns who owns a VM of which a node has a process without an operation in
// progress. incoming: the process was started as the target of a migration. The group must not have
// a migration from that node.
func OwnerOfLeftover(g *pb.Group, node uint64, incoming bool) migration.Owner {
	switch {
	case g.GetSaved() != nil:
		return migration.OwnerElse // the VM's memory is in a file: the process was saved, or was about to load the state
	case g.GetOwner() == node && incoming && !ownerReportedRunning(g):
		return migration.OwnerElse // the VM failed over to here: see OwnerAtTarget
	case g.GetOwner() == node:
		return migration.OwnerSelf
	case g.GetMigration() != nil && g.Migration.To == node:
		return migration.OwnerPeer
	}
	return migration.OwnerElse
}
