package notify

// Kinds are all kinds of events, as docs/scripting.md lists them.
var Kinds = []string{
	"address-taken", "administrator-added", "administrator-removed", "administrator-renewed", "authority-added", "authority-replaced",
	"balance-set",
	"checkpoint-deleted", "checkpoint-failed", "checkpoint-made", "checkpoint-merged", "checkpoint-old", "checkpoint-reverted",
	"checkpoints-found", "checkpoints-large",
	"cluster-armed", "cluster-disarmed", "cluster-renamed", "cluster-set", "cluster-upgraded", "csv-enabled", "disk-added",
	"disk-taken", "fence-agent", "fence-agent-failed", "fence-moved", "group-added", "group-discarded", "group-moved",
	"group-not-moved", "group-not-saved", "group-not-started", "group-policy", "group-removed", "group-renamed",
	"group-resumed", "group-saved", "group-saving", "group-state", "group-state-lost", "group-state-refused",
	"group-wanted", "guest-failed", "guest-moved", "guest-reset", "guest-restarted", "guest-well", "key-removed",
	"migration-begun", "migration-cancelled", "migration-ended", "migration-path", "migration-set", "migration-started",
	"migration-switched", "network-found", "network-path-lost", "network-path-restored", "network-removed",
	"network-set", "node-added", "node-classes", "node-down", "node-drain", "node-drain-goes-on", "node-drain-waits",
	"node-drained", "node-fenced", "node-held", "node-leaving", "node-monitored", "node-not-quarantined",
	"node-quarantine-over", "node-quarantined", "node-removed", "node-resumed", "node-returned", "node-site",
	"node-unmonitored", "node-up", "node-updated", "note", "notify-added", "notify-failed", "notify-removed",
	"notify-restored", "placement-set", "power-cut", "power-restored", "quorum-forced", "quorum-set", "resource-added",
	"resource-changed", "resource-failed", "resource-forced", "resource-removed", "resource-restarted", "room-kept",
	"room-short", "rule-removed", "rule-set", "sensitivity-set", "sensitivity-settled", "storage-move-failed",
	"storage-move-left", "storage-move-split", "storage-move-started", "storage-moved", "update-cancelled",
	"update-command", "update-done", "update-resumed", "update-started", "update-stopped", "virtual-network-added",
	"virtual-network-removed", "virtual-network-set", "volume-added", "volume-full", "volume-grown",
	"volume-maintenance", "volume-move", "volume-moved", "volume-removed", "volume-removing", "volume-set",
	"volume-space", "volume-state", "volume-stays", "witness-dropped", "witness-hosted", "witness-lost",
}
