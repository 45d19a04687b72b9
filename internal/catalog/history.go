package catalog

// Refusals about the history of load.
var (
	HistoryNotRead     = phrase("history-not-read", "this node could not read its history in time: try again, or ask another node")
	HistoryDiskFull    = phrase("history-disk-full", "the system disk has less than {size:size} free")
	HistoryOfHosts     = phrase("history-of-hosts", "the history of a node or a volume")
	HistoryNeedsObject = phrase("history-needs-object", "name one VM, node or volume")
	HistoryNoUUID      = phrase("history-no-uuid",
		"the UUID of {vm} cannot be read, so its history is not known: check its volume and its settings")

	HistorySpanEmpty = refusalOf("until", "history-span-empty",
		"the range ends before it begins: give an end that is after the start, and a start in the past")
	HistoryStepWrong = refusalOf("step", "history-step-wrong",
		"the history has no step of {step}: use 1m, 10m, 1h or 1d")
	HistoryStepNotKept = refusalOf("step", "history-step-not-kept",
		"steps of {step} are kept for {days} days: use a longer step, or a later start")
	HistoryTimeAhead = refusalOf("at", "history-time-ahead",
		"that time is still to come: give one in the past")
)

// The answers to why a VM is slow.
var (
	SlowNotMeasured = phrase("slow-not-measured",
		"{vm} was not measured then: it was off, or had just started, or its node recorded nothing")
	SlowNoCause          = phrase("slow-no-cause", "no measurement shows anything that slows {vm} down")
	SlowDisksUnexplained = phrase("slow-disks-unexplained", "the disks of {vm} are slow, and no measurement shows why")
	SlowLimit            = phrase("slow-limit", "{vm} has reached its own limit of operations or throughput on a disk")
	SlowNeighbour        = phrase("slow-neighbour", "{vm} keeps {volume} busy, with {operations} operations and {rate:size} a second")
	SlowRemovedNeighbour = phrase("slow-removed-neighbour",
		"{volume} is kept busy by a VM that is no longer in the cluster, with {operations} operations and {rate:size} a second")
	SlowBackupOf = phrase("slow-backup-of",
		"the backup or replication of {vm} keeps {volume} busy, with {rate:size} a second")
	SlowBackup      = phrase("slow-backup", "{volume} is kept busy by a backup or replication on {node}, with {rate:size} a second")
	SlowStorageMove = phrase("slow-storage-move", "{volume} is kept busy by a storage move on {node}, with {rate:size} a second")
	SlowOtherIO     = phrase("slow-other-io",
		"{volume} is kept busy by other work on {node}, such as a clone, an import or a restore, with {rate:size} a second")
	SlowOwnIO      = phrase("slow-own-io", "{vm} itself asks more of {volume} than that can deliver")
	SlowBusyVolume = phrase("slow-busy-volume", "the VMs on {volume} together ask more of it than it can deliver")
	SlowRedirected = phrase("slow-redirected", "{node} has no path to {volume}, so its I/O goes through another node")
	SlowPath       = phrase("slow-path",
		"the path from {node} to {volume} is slow: a request takes {ms} ms, while {other:node} is served much faster")
	SlowSAN = phrase("slow-san",
		"the storage of {volume}, or the path to it, is slow: a request takes {ms} ms from {node}, and the load does not explain that")
	SlowOtherPath = phrase("slow-other-path",
		"a request to {volume} takes {ms} ms from {node}, and much longer from {other:node}: "+
			"if that node is the coordinator, writes to new space wait for its path")
	SlowMigration = phrase("slow-migration",
		"the live migration takes {percent} % of the CPU time of {vm}, so that its memory can be copied")
	SlowHostCPUs = phrase("slow-host-cpus",
		"{node} has too few CPUs for its load: {vm} waits for one {percent} % of the time")
	SlowEmulated  = phrase("slow-emulated", "{vm} runs without KVM on {node}, so its CPUs are emulated")
	SlowOwnCPUs   = phrase("slow-own-cpus", "{vm} uses {percent} % of its own vCPUs")
	SlowHostSwap  = phrase("slow-host-swap", "{node} is short of memory, and has swapped out {size:size} of {vm}")
	SlowGuestSwap = phrase("slow-guest-swap",
		"the guest of {vm} is short of memory, and reads {rate:size} a second from its swap space")
)

// The remedies for a slow VM.
var (
	SlowLimitRemedy = phrase("slow-limit-remedy",
		"raise the limit, or remove it: `{action}`", "vm disk set {vm:sh} DISK --max-iops none --max-throughput none")
	SlowNeighbourRemedy = phrase("slow-neighbour-remedy",
		"limit the disks of that VM, or move this one to another volume: `{action}`", "vm move-storage {vm:sh} --to VOLUME")
	SlowVolumeRemedy = phrase("slow-volume-remedy",
		"move the VM to a volume with less load: `{action}`", "vm move-storage {vm:sh} --to VOLUME")
	SlowBackupRemedy = phrase("slow-backup-remedy",
		"schedule the backups for a quieter time, or limit the bandwidth of their target: `{action}`", "backup target list")
	SlowWorkRemedy = phrase("slow-work-remedy",
		"wait for the task, or cancel it and repeat it with a bandwidth limit: `{action}`", "task list")
	SlowPathRemedy = phrase("slow-path-remedy",
		"check the cables, the switches and the load of the SAN: `{action}`", "san paths")
	SlowMigrationRemedy = phrase("slow-migration-remedy", "wait for the migration, or cancel it: `{action}`", "migration list")
	SlowHostRemedy      = phrase("slow-host-remedy", "migrate the VM to a node with less load: `{action}`", "live-migrate {vm:sh}")
	SlowEmulatedRemedy  = phrase("slow-emulated-remedy",
		"switch on virtualization in the server's firmware, and restart the VM: `{action}` checks the nodes", "validate")
	SlowOwnCPUsRemedy   = phrase("slow-own-cpus-remedy", "give the VM more vCPUs: `{action}`", "vm set {vm:sh} --cpus N")
	SlowGuestSwapRemedy = phrase("slow-guest-swap-remedy", "give the VM more memory: `{action}`", "vm set {vm:sh} --memory SIZE")
)

// What was measured of a VM's disks, CPUs and memory.
var (
	CheckNotMeasured        = phrase("check-not-measured", "not measured")
	CheckDisksIdle          = phrase("check-disks-idle", "hardly any requests")
	CheckDisks              = phrase("check-disks", "{ms} ms for a request, at {operations} a second")
	CheckCPUs               = phrase("check-cpus", "{used} % in use, {wait} % wait for a host CPU")
	CheckNothingSwapped     = phrase("check-nothing-swapped", "no swapping")
	CheckGuestMemoryUnknown = phrase("check-guest-memory-unknown", "the guest does not report its memory")
	CheckSwapped            = phrase("check-swapped", "{size:size} swapped out by the node")
	CheckGuestSwaps         = phrase("check-guest-swaps", "the guest swaps in {rate:size} a second")
)
