package catalog

import "quorate/internal/message"

const meaningPrefix = "meaning."

// explain says what the events of a kind mean for users, and what they can do. An action may name the event's subject.
func explain(kind, means, remedy string, actions ...string) {
	define(message.Definition{Code: meaningPrefix + kind, Means: means, Remedy: remedy, Actions: actions})
}

// stateKinds report good and bad states alike, and need an explanation only above the level info.
var stateKinds = map[string]bool{"group-state": true, "volume-state": true}

// MeaningOf returns the message that has the parts Means and Remedy for an event. The text of most informational events is
// self-explanatory, and they have none.
func MeaningOf(kind, level, subject string) (m message.Message, found bool) {
	e := Lookup(meaningPrefix + kind)
	if e == nil || stateKinds[kind] && level == info {
		return m, false
	}
	return e.Message(subject), true
}

func init() {
	explain("backup-damaged",
		"This restore point, and later ones that depend on it, cannot be restored. The next backup of the VM is a full backup.",
		"Check the target's disks, and run: {action}",
		"backup run {vm:sh}")
	explain("backup-failed",
		"The VM has no new restore point. It keeps running.",
		"Fix the reported problem, and run: {action}",
		"backup run {vm:sh}")
	explain("backup-missed",
		"These VMs have no restore point for that time.",
		"Back them up now, and give the schedule a longer window if this happens again: {action}",
		"backup status")
	explain("backup-not-archived",
		"The restore points are only in the target. They are copied after the next backup.",
		"Check the bucket and its key, and that the node has rclone. Then run: {action}",
		"backup run {vm:sh}")
	explain("backup-not-pruned",
		"The target fills up. Pruning is retried after the next backup.",
		"Check the target: {action}",
		"backup target list")
	explain("backup-not-thawed",
		"Programs in the VM may block when they write.",
		"Check the VM. If it hangs, stop and start it.")
	explain("backup-not-verified",
		"The VM may not be restorable from this restore point. Its next restore point is verified too.",
		"Fix the reported problem, and run: {action}",
		"backup verify {vm:sh} --boot")
	explain("backup-report",
		"A VM lacks a recent or intact restore point.",
		"See which: {action}",
		"backup report")
	explain("backup-unscheduled",
		"Data that the VM writes at its new site is not backed up. Its earlier restore points stay.",
		"In the cluster that runs it: {action}",
		"backup schedule")
	explain("checkpoint-failed",
		"The VM has lost no data.",
		"Fix the reported problem. Check the free space of the VM's volume: {action}",
		"csv list")
	explain("checkpoint-old",
		"Everything that the VM writes takes space in addition to the checkpoint.",
		"Delete it if you do not need it: {action}",
		"checkpoint list {vm:sh}")
	explain("checkpoint-reverted",
		"The VM's disks are as they were at the checkpoint.",
		"No action is needed.")
	explain("checkpoints-large",
		"The volume may become full, which pauses its VMs.",
		"Delete the checkpoints that you do not need: {action}",
		"checkpoint list {vm:sh}")
	explain("cluster-disarmed",
		"The cluster starts, moves and fences nothing by itself until this ends.",
		"When the work is done: {action}",
		"arm")
	explain("fence-agent-failed",
		"The node could not be switched off.",
		"Check the address and the password of its power device: {action}",
		"fence test")
	explain("group-not-moved",
		"The group stays on its current node.",
		"See which nodes can run it: {action}",
		"explain group {vm:sh}")
	explain("group-not-saved",
		"The VM keeps running or was stopped; see the next events.",
		"Check the free space of its volume: {action}",
		"csv list")
	explain("group-not-started",
		"The group's priority prevents it from starting after a node failure.",
		"Start it yourself, or change that: {action}",
		"group set {vm:sh} --priority medium")
	explain("group-state",
		"The VM or group is not running as it should. The event's text gives the reason.",
		"If this persists: {action}",
		"explain group {vm:sh}")
	explain("group-state-lost",
		"Data that was only in the VM's memory is lost, as after a power failure.",
		"Check the programs in the VM.")
	explain("group-state-refused",
		"The VM is not started automatically, so that its saved state is not lost.",
		"Start it again, or discard the state: {action}",
		"vm discard-state {vm:sh}")
	explain("guest-failed",
		"The VM does not respond to a health check.",
		"Look at its screen: {action}",
		"vm screenshot {vm:sh} screen.png")
	explain("job-failed",
		"Work that the cluster does in the background is not done. The same failure is reported once a day at most.",
		"Fix the reported problem. The node's log has each attempt.")
	explain("machine-files-lost",
		"A deleted disk exists only until the VM stops. The VM cannot start again, fail over or be backed up.",
		"Do not stop it. Move the files back, or copy its data out. See which files are lost: {action}",
		"status")
	explain("network-path-lost",
		"The nodes use their other networks. If those fail too, the node is declared dead.",
		"Check cables, switches and firewalls: {action}",
		"network list")
	explain("node-disk-failed",
		"The node's VMs keep running. If the disk is read-only, clusterd cannot take part in the cluster, and nothing starts there.",
		"Free space on the disk, or repair it. The node recovers by itself.")
	explain("node-down",
		"The node was silent for longer than its lease. Its VMs and groups start on other nodes once it is fenced.",
		"Check the power, the network and the journal of the node. It rejoins automatically.")
	explain("node-drain-waits",
		"A VM or group cannot leave the node now. The drain resumes automatically when possible.",
		"Free up capacity on another node, or run: {action}",
		"node drain {node:sh} --force stop")
	explain("node-fenced",
		"The node can no longer write to any volume, so its VMs can start elsewhere without damage to their disks.",
		"No action is needed: the node rejoins with a new key.")
	explain("node-held",
		"The node would be declared dead, but the cluster is disarmed.",
		"If nobody works on it: {action}",
		"arm")
	explain("node-kvm-lost",
		"VMs that start on the node are emulated, which is many times slower. Nodes with KVM are preferred.",
		"Enable virtualization in its firmware, and load kvm_intel or kvm_amd. The node notices that by itself.")
	explain("node-not-quarantined",
		"Other nodes are quarantined already, so this one is still used.",
		"Find out why it fails.")
	explain("node-quarantined",
		"The node failed repeatedly, and each time its VMs had to restart.",
		"Find out why it fails, and then run: {action}",
		"node quarantine clear {node:sh}")
	explain("node-unmonitored",
		"The node's VMs keep running, but are not restarted if they fail.",
		"On that node: systemctl status clusterd")
	explain("notify-failed",
		"The messages are kept, and sent when the target can be reached.",
		"Check its settings: {action}",
		"notify test {name:sh}")
	explain("peer-confirmed",
		"If a VM was failed over to that cluster, it runs at both sites until the link is restored.",
		"Repair the link: {action}",
		"replica peer list")
	explain("peer-lost",
		"Replicas fall behind. VMs keep running.",
		"Check the link and the other cluster: {action}",
		"replica peer list")
	explain("quorum-forced",
		"What only the other nodes had committed may be lost.",
		"Check the VMs, and bring the other nodes back: {action}",
		"status")
	explain("replica-conflict",
		"The VM may run at both sites, and is not replicated.",
		"In the cluster whose data is to stay: {action}",
		"replica failover {vm:sh} --force")
	explain("replica-failed-over",
		"The VM runs in this cluster, and is replicated to the other one.",
		"To bring it back, run this there: {action}",
		"replica failover {vm:sh}")
	explain("replica-late",
		"A forced failover would lose the data written since the last replication.",
		"See why: {action}",
		"replica list")
	explain("replica-stays",
		"The VM has lost no data, and starts again if it was running.",
		"Fix the reported problem, and repeat the failover.")
	explain("replica-taken",
		"The VM runs at the other site, and is replicated from there.",
		"Copy what you need from its disks here. To bring it back: {action}",
		"replica failover {vm:sh}")
	explain("resource-failed",
		"A resource of the group is not running. It is retried, first on this node and then on another.",
		"See why: {action}",
		"group show {vm:sh}")
	explain("resource-forced",
		"Its processes were killed, so they had no time to finish their work.",
		"See why it did not stop: {action}",
		"group show {vm:sh}")
	explain("room-short",
		"After a node failure, not all VMs could start.",
		"Add memory or nodes, or stop VMs: {action}",
		"placement show")
	explain("san-path-lost",
		"The node uses another portal of the SAN. If that is lost too, its I/O goes through another node, or waits.",
		"Check cables, switches and the SAN's controller: {action}",
		"san paths")
	explain("storage-move-failed",
		"The VM has lost no data, and stays on its volume.",
		"Fix the reported problem, and repeat the storage move.")
	explain("trash-evicted",
		"The named item can no longer be restored from the trash.",
		"Check the free space of the volume: {action}",
		"csv list")
	explain("trash-failed",
		"The trash may not keep what commands discard, or may not free its space.",
		"Fix the reported problem, and check: {action}",
		"trash list")
	explain("update-stopped",
		"The other nodes are not updated.",
		"Solve the problem, and run: {action}",
		"update run --resume")
	explain("volume-full",
		"VMs that need more space are paused, and lose no data.",
		"Delete or move something, or make the LUN larger and run: {action}",
		"csv grow {volume:sh}")
	explain("volume-moved",
		"Another node coordinates the volume now. Disk I/O of VMs was briefly delayed.",
		"No action is needed.")
	explain("volume-state",
		"The node cannot access the volume directly now. If the volume is paused, reads and writes wait, which is normal for a "+
			"moment while the coordinator changes. If it is redirected, they go through another node.",
		"If this persists: {action}",
		"csv show {volume:sh}")
	explain("witness-lost",
		"The witness is not voting, so the cluster survives fewer failures.",
		"Check the SAN or the share: {action}",
		"quorum show")
}
