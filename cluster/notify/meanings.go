package notify

// Meaning says what an event means for users, and what they can do.
type Meaning struct{ Means, Remedy string }

// Meanings explains the warning and error events. The text of other events is self-explanatory.
var Meanings = map[string]Meaning{
	"backup-damaged": {
		"This restore point, and later ones that depend on it, cannot be restored. The next backup of the VM is a full backup.",
		"Check the target's disks, and run: clusterctl backup run NAME",
	},
	"backup-failed": {
		"The VM has no new restore point. It keeps running.", "Fix the reported problem, and run: clusterctl backup run NAME",
	},
	"backup-missed": {
		"These VMs have no restore point for that time.", "Back them up now, and give the schedule a longer window if this happens again: " +
			"clusterctl backup status",
	},
	"backup-not-archived": {
		"The restore points are only in the target. They are copied after the next backup.",
		"Check the bucket and its key, and that the node has rclone. Then run: clusterctl backup run NAME",
	},
	"backup-not-pruned": {
		"The target fills up. Pruning is retried after the next backup.", "Check the target: clusterctl backup target list",
	},
	"backup-not-verified": {
		"The VM may not be restorable from this restore point. Its next restore point is verified too.",
		"Fix the reported problem, and run: clusterctl backup verify NAME --boot",
	},
	"backup-report": {"A VM lacks a recent or intact restore point.", "See which: clusterctl backup report"},
	"backup-unscheduled": {
		"Data that the VM writes at its new site is not backed up. Its earlier restore points stay.",
		"In the cluster that runs it: clusterctl backup schedule",
	},
	"backup-not-thawed": {"Programs in the VM may block when they write.", "Check the VM. If it hangs, stop and start it."},
	"checkpoint-failed": {
		"The VM has lost no data.", "Fix the reported problem. Check the free space of the VM's volume: clusterctl csv list",
	},
	"checkpoint-old": {
		"Everything that the VM writes takes space in addition to the checkpoint.",
		"Delete it if you do not need it: clusterctl checkpoint list NAME",
	},
	"checkpoint-reverted": {"The VM's disks are as they were at the checkpoint.", "No action is needed."},
	"checkpoints-large": {
		"The volume may become full, which pauses its VMs.", "Delete the checkpoints that you do not need: clusterctl checkpoint list NAME",
	},
	"cluster-disarmed": {
		"The cluster starts, moves and fences nothing by itself until this ends.", "When the work is done: clusterctl arm",
	},
	"fence-agent-failed": {
		"The node could not be switched off.", "Check the address and the password of its power device: clusterctl fence test",
	},
	"group-not-moved": {"The group stays on its current node.", "See which nodes can run it: clusterctl explain group NAME"},
	"group-not-saved": {
		"The VM keeps running or was stopped; see the next events.", "Check the free space of its volume: clusterctl csv list",
	},
	"group-not-started": {
		"The group's priority prevents it from starting after a node failure.",
		"Start it yourself, or change that: clusterctl group set NAME --priority medium",
	},
	"group-state-lost": {"Data that was only in the VM's memory is lost, as after a power failure.", "Check the programs in the VM."},
	"guest-failed":     {"The VM does not respond to a health check.", "Look at its screen: clusterctl vm screenshot NAME screen.png"},
	"machine-files-lost": {
		"A deleted disk exists only until the VM stops. The VM cannot start again, fail over or be backed up.",
		"Do not stop it. Move the files back, or copy its data out. See which files are lost: clusterctl status",
	},
	"trash-evicted": {
		"The named item can no longer be restored from the trash.", "Check the free space of the volume: clusterctl csv list",
	},
	"trash-failed": {
		"The trash may not keep what commands discard, or may not free its space.", "Fix the reported problem, and check: clusterctl trash list",
	},
	"network-path-lost": {
		"The nodes use their other networks. If those fail too, the node is declared dead.",
		"Check cables, switches and firewalls: clusterctl network list",
	},
	"node-disk-failed": {
		"The node's VMs keep running. If the disk is read-only, clusterd cannot take part in the cluster, and nothing starts there.",
		"Free space on the disk, or repair it. The node recovers by itself.",
	},
	"node-down": {
		"The node was silent for longer than its lease. Its VMs and groups start on other nodes once it is fenced.",
		"Check the power, the network and the journal of the node. It rejoins automatically.",
	},
	"node-drain-waits": {
		"A VM or group cannot leave the node now. The drain resumes automatically when possible.",
		"Free up capacity on another node, or run: clusterctl node drain NAME --force stop",
	},
	"node-fenced": {
		"The node can no longer write to any volume, so its VMs can start elsewhere without damage to their disks.",
		"No action is needed: the node rejoins with a new key.",
	},
	"node-held": {"The node would be declared dead, but the cluster is disarmed.", "If nobody works on it: clusterctl arm"},
	"node-kvm-lost": {
		"VMs that start on the node are emulated, which is many times slower. Nodes with KVM are preferred.",
		"Enable virtualization in its firmware, and load kvm_intel or kvm_amd. The node notices that by itself.",
	},
	"node-quarantined": {
		"The node failed repeatedly, and each time its VMs had to restart.",
		"Find out why it fails, and then run: clusterctl node quarantine clear NAME",
	},
	"node-unmonitored": {"The node's VMs keep running, but are not restarted if they fail.", "On that node: systemctl status clusterd"},
	"notify-failed": {
		"The messages are kept, and sent when the target can be reached.", "Check its settings: clusterctl notify test NAME",
	},
	"job-failed": {
		"Work that the cluster does in the background is not done. The same failure is reported once a day at most.",
		"Fix the reported problem. The node's log has each attempt.",
	},
	"peer-confirmed": {
		"If a VM was failed over to that cluster, it runs at both sites until the link is restored.",
		"Repair the link: clusterctl replica peer list",
	},
	"peer-lost": {"Replicas fall behind. VMs keep running.", "Check the link and the other cluster: clusterctl replica peer list"},
	"replica-conflict": {
		"The VM may run at both sites, and is not replicated.", "In the cluster whose data is to stay: clusterctl replica failover NAME --force",
	},
	"replica-failed-over": {
		"The VM runs in this cluster, and is replicated to the other one.", "To bring it back, run this there: clusterctl replica failover NAME",
	},
	"replica-late": {"A forced failover would lose the data written since the last replication.", "See why: clusterctl replica list"},
	"replica-stays": {
		"The VM has lost no data, and starts again if it was running.", "Fix the reported problem, and repeat the failover.",
	},
	"replica-taken": {
		"The VM runs at the other site, and is replicated from there.",
		"Copy what you need from its disks here. To bring it back: clusterctl replica failover NAME",
	},
	"quorum-forced": {
		"What only the other nodes had committed may be lost.", "Check the VMs, and bring the other nodes back: clusterctl status",
	},
	"resource-failed": {
		"A resource of the group is not running. It is retried, first on this node and then on another.", "See why: clusterctl group show NAME",
	},
	"room-short": {"After a node failure, not all VMs could start.", "Add memory or nodes, or stop VMs: clusterctl placement show"},
	"san-path-lost": {
		"The node uses another portal of the SAN. If that is lost too, its I/O goes through another node, or waits.",
		"Check cables, switches and the SAN's controller: clusterctl san paths",
	},
	"storage-move-failed": {"The VM has lost no data, and stays on its volume.", "Fix the reported problem, and repeat the storage move."},
	"update-stopped":      {"The other nodes are not updated.", "Solve the problem, and run: clusterctl update run --resume"},
	"volume-full": {
		"VMs that need more space are paused, and lose no data.",
		"Delete or move something, or make the LUN larger and run: clusterctl csv grow NAME",
	},
	"volume-moved": {"Another node coordinates the volume now. Disk I/O of VMs was briefly delayed.", "No action is needed."},
	"witness-lost": {
		"The witness is not voting, so the cluster survives fewer failures.", "Check the SAN or the share: clusterctl quorum show",
	},
	"group-state-refused": {
		"The VM is not started automatically, so that its saved state is not lost.",
		"Start it again, or discard the state: clusterctl vm discard-state NAME",
	},
	"resource-forced": {
		"Its processes were killed, so they had no time to finish their work.", "See why it did not stop: clusterctl group show NAME",
	},
	"node-not-quarantined": {"Other nodes are quarantined already, so this one is still used.", "Find out why it fails."},
}
