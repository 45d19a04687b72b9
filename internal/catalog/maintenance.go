package catalog

// Events about drains, the disarmed cluster and its shutdown.
var (
	NodeDrain = event("node-drain", byState,
		"the drain of {node} has begun{reason}. Its VMs and volumes move to other nodes")
	NodeDrained                = event("node-drained", info, "{node} is drained: nothing runs on it{names}{more_names}")
	GroupWantedStoppedForDrain = event("group-wanted.stopped-for-drain", byState,
		"{vm} is being stopped: it cannot be moved off {node}, which is being drained")
	GroupWantedStartedElsewhere = event("group-wanted.started-elsewhere", info,
		"{vm} will be started on {other_node:node}: it was stopped for the drain of {node}")
	NodeDrainWaits = event("node-drain-waits", warning,
		"the drain of {node} is waiting, and will continue automatically: {reason}")
	NodeDrainGoesOn              = event("node-drain-goes-on", info, "the drain of {node} continues")
	NodeResumed                  = event("node-resumed", info, "{text}")
	GroupWantedStartedAfterDrain = event("group-wanted.started-after-drain", info,
		"{vm} will be started: it was stopped for the drain of {node}")
	NodeReturned                  = event("node-returned", byState, "the return of VMs and volumes to {node} has ended{names}")
	ClusterShutdownBegun          = event("cluster-shutdown.begun", warning, "the cluster is being shut down{reason}")
	GroupWantedStoppedForShutdown = event("group-wanted.stopped-for-shutdown", info, "{vm} will be stopped: the cluster is shut down")
	ClusterShutdownDone           = event("cluster-shutdown.done", info,
		"the cluster is shut down after {time}: the servers can be switched off")
	ClusterShutdownEnded = event("cluster-shutdown.ended", info,
		"{reason}: the VMs and groups start again, high priorities first")
	GroupNotStartedMaintenance = event("group-not-started.maintenance", warning,
		"{vm} stays off after the shutdown: {volume} is in maintenance")
	ClusterDisarmed = event("cluster-disarmed", warning,
		"the cluster is disarmed for {length}{reason}. It does not move, start, take over or fence anything automatically")
	ClusterArmed = event("cluster-armed", byState, "the cluster was armed again {how}{names}")
	NodeHeld     = event("node-held", warning,
		"{node} would be declared dead if the cluster were not disarmed: {reason}")
	NodeHeldHealthy = event("node-held.healthy", info, "{node} is healthy again")
)

// Refusals about drains, the disarmed cluster and its shutdown.
var (
	NodeAcceptsNothing = phrase("node-accepts-nothing",
		"{node} is being drained and accepts no VMs or volumes: end the drain with `{action}`",
		"node resume {node:sh}")
	NodeUnknown        = phrase("node-unknown", "there is no node {node}")
	DrainOfLeavingNode = phrase("drain-of-leaving-node", "{node} is being removed from the cluster and cannot be drained")
	DrainWithoutTarget = refusalOf("force", "drain-without-target",
		"no other node is up that could take over from {node}: stop or save its VMs with --force")
	NodeNotBeingDrained = phrase("node-not-being-drained", "node {node} is not being drained")
	NodeNotYetFenced    = phrase("node-not-yet-fenced", "{node} is not yet fenced")
	NodeStillHas        = phrase("node-still-has", "{node} still has {left}")
	NeedNotLeave        = phrase("need-not-leave", "{vm} does not have to leave node {node}")
	AlreadyLeaving      = phrase("already-leaving", "{vm} is already being stopped, moved or saved")
	NotStoppedForDrain  = phrase("not-stopped-for-drain", "{vm} was not stopped for the drain of node {node}")
	OwnerNotUp          = phrase("owner-not-up", "{node} is not up and cannot own {vm}")
	DisarmedStaysOff    = phrase("disarmed-stays-off", "the cluster is disarmed: {vm} stays off")
	NodeNotDrained      = phrase("node-not-drained", "{node} is neither drained nor being drained")
	NothingMovesBack    = phrase("nothing-moves-back", "nothing is moving back to node {node}")
	RefusedInShutdown   = phrase("refused-in-shutdown",
		"{vm} cannot be {act}, because the cluster is shut down: call that off with `{action}`",
		"cluster shutdown --cancel")
	ClusterNotShutDown = phrase("cluster-not-shut-down", "the cluster is not shut down")
	ReasonTooLong      = refusalOf("why", "reason-too-long",
		"the reason {reason} must be one line of at most {max_why_bytes} bytes")
	ShutdownHasEnded        = phrase("shutdown-has-ended", "shutdown {id} has ended")
	AlreadyStoppingOrSaving = phrase("already-stopping-or-saving", "{vm} is already being stopped or saved")
	ShutdownInOtherPhase    = phrase("shutdown-in-other-phase", "shutdown {id} is in another phase")
	StillRuns               = phrase("still-runs", "{names} still runs")
	DisarmTooLong           = refusalOf("for", "disarm-too-long",
		"the cluster can be disarmed for up to {disarmed_at_most}, not for {length}")
	NoLongerDisarmed = phrase("no-longer-disarmed", "the cluster is no longer disarmed")
	NotDisarmed      = phrase("not-disarmed", "the cluster is not disarmed")
	NodeNotHeld      = phrase("node-not-held",
		"node {node} is not up at epoch {epoch}, or the cluster is not disarmed")
	DrainForceInvalid = refusalOf("force", "drain-force-invalid",
		"--force cannot be {force:q}: choose stop, save or wait")
	DrainBlocked = refusalOf("force", "drain-blocked",
		"not all VMs and groups can move from {node}, so nothing was changed: {stuck}. With --force stop or --force save they "+
			"are stopped or saved; with --force wait the drain begins and waits for them")
	DrainDeadlineInvalid = phrase("drain-deadline-invalid",
		"a deadline of {within} ms with the force {force:q} is invalid: give a positive time, stop or save, and no check")
	ShutdownContinues = phrase("shutdown-continues", "the shutdown continues; still running: {running:vm}")
)

// Reasons and other parts of sentences about drains, the disarmed cluster and its shutdown.
var (
	TargetBeingDrained  = phrase("target-being-drained", "its target {node} is being drained")
	NamedNode           = phrase("named-node", "node {node}")
	ListMovedAway       = phrase("list-moved-away", "moved away")
	ListStoppedForDrain = phrase("list-stopped-for-drain", "stopped for the drain")
	StoppedForDrainFits = phrase("stopped-for-drain-fits",
		"it was stopped for the drain of {node}, and this node has capacity for it")
	NodeInUseAgain           = phrase("node-in-use-again", "{node} is in use again")
	NodeInUseWithFailback    = phrase("node-in-use-with-failback", "{node} is in use again, and these move back to it: {away}")
	NodeInUseWithoutFailback = phrase("node-in-use-without-failback",
		"{node} is in use again; these stay on the nodes that have them now: {away}")
	DrainWasEnded         = phrase("drain-was-ended", "the drain of {node} was ended")
	DrainedNodeInUseAgain = phrase("drained-node-in-use-again", "{node} was drained and is in use again")
	ListStay              = phrase("list-stay", "these stay on the nodes that have them now")
	BecauseShutDown       = phrase("because-shut-down", "the cluster is shut down")
	HigherPrioritiesFirst = phrase("higher-priorities-first", "groups of higher priority start first after the shutdown")
	ShutdownCalledOff     = phrase("shutdown-called-off", "the shutdown was called off")
	ServersHaveRestarted  = phrase("servers-have-restarted", "the servers have restarted")
	BecauseTimeExpired    = phrase("because-time-expired", "because the time limit expired")
	ByAnAdministrator     = phrase("by-an-administrator", "by an administrator")
	ListWillActOn         = phrase("list-will-act-on", "it will now act on")
	NodeIsDrained         = phrase("node-is-drained", "{node} is drained")
	BecauseDisarmed       = phrase("because-disarmed", "the cluster is disarmed")
	NoOtherNodeForAddress = phrase("no-other-node-for-address", "no other node can hold {address}")
	StorageMoveHint       = phrase("storage-move-hint",
		" (task {id}, begun by {by}; `{action}` cancels it)",
		"task cancel {id}")
	OwnerDownTakenOver       = phrase("owner-down-taken-over", "{node} is down: another node takes over")
	BeingMoved               = phrase("being-moved", "it is being moved")
	FilesBeingMoved          = phrase("files-being-moved", "its files move to another volume{storage_move_hint}")
	ContinuingFromSavedState = phrase("continuing-from-saved-state", "it is continuing from its saved state")
	FollowsVM                = phrase("follows-vm", "it follows {vm}")
	PausedBecause            = phrase("paused-because", "it is paused{reason}")
	InState                  = phrase("in-state", "it is {state:word}")
	VMStaysBecause           = phrase("vm-stays-because", "{vm} ({reason})")
	OtherOperationInProgress = phrase("other-operation-in-progress", "another operation on it is in progress")
	NamedOwnerIsDown         = phrase("named-owner-is-down", "{node}, its owner, is down")
	FollowsOtherVMs          = phrase("follows-other-vms", "it follows other VMs to {node}, by rule {rule}")
	VMIsLeavingVolume        = phrase("vm-is-leaving-volume", "the VM is leaving it")
	CPUModelLacking          = phrase("cpu-model-lacking", "it runs with the CPU model {cpu_model}, and {lacks}")
	CoordinatorBeingMoved    = phrase("coordinator-being-moved", "its coordinator is being moved")
	BeingClosed              = phrase("being-closed", "it is being closed")
	NoOtherNodeReachesIt     = phrase("no-other-node-reaches-it", "no other node reaches it")
	DrainOutOfTime           = phrase("drain-out-of-time", "the drain of {node} is running out of time")
	HadItBeforeDrain         = phrase("had-it-before-drain", "{node} had it before its drain")
	VolumeWithCause          = phrase("volume-with-cause", "{volume}: {cause}")
	NamedNodeBeingDrained    = phrase("named-node-being-drained", "{node} is being drained")
	MigrationWillBeRetried   = phrase("migration-will-be-retried",
		"its migration to {node} failed {times}, and will be retried: {reason}")
	StoppedInstead       = phrase("stopped-instead", "{reason}; it will be shut down")
	SavedInstead         = phrase("saved-instead", "{reason}; it will be saved")
	LosesAttachedDisks   = phrase("loses-attached-disks", "the attached disks of a restore point will be detached")
	CannotBeSavedInState = phrase("cannot-be-saved-in-state",
		"{reason}; it cannot be saved in this state (--force stop would stop it)")
	AndOthers      = phrase("and-others", "{waits}; and {count} others")
	NameWithRemark = phrase("name-with-remark", "{name:vm} ({remark})")
)
