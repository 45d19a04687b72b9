package catalog

// Events about updates of the nodes.
var (
	UpdateStarted   = event("update-started", info, "update {id} has begun, one node after another: {nodes:node}")
	NodeUpdated     = event("node-updated", info, "update {id} is done on {node}")
	UpdateDone      = event("update-done", info, "update {id} is done")
	UpdateCancelled = event("update-cancelled", warning, "update {id} was cancelled{reason}{left}")
	UpdateStopped   = event("update-stopped", warning,
		"update {id} has stopped at {node}: {reason}. Continue with `{action}`",
		"update run --resume")
	UpdateResumed = event("update-resumed", info, "update {id} continues {how}")
	UpdateCommand = event("update-command", info, "the command of update {id} runs on {node}")
)

// Refusals about updates of the nodes.
var (
	UpdateCommandTimedOut = phrase("update-command-timed-out", "the command timed out")
	UpdateInProgress      = phrase("update-in-progress", "update {id} is in progress: see `{action}`", "update show")
	UpdateIsStopped       = phrase("update-is-stopped",
		"update {id} has stopped at {node}: continue with `{action}`, or end it with `{action2}`",
		"update run --resume", "update cancel")
	UpdateCommandTooLong = refusalOf("command", "update-command-too-long",
		"an update runs a command of up to {max_update_command} bytes, not of {count}")
	UpdateWithoutNodes = phrase("update-without-nodes", "the update names no node")
	UpdateTimeRange    = phrase("update-time-range",
		"the command and each other step of an update may take from {min_update_time} to {max_update_time}, not {limit} and {patience}")
	UpdateNodeQuarantined = phrase("update-node-quarantined",
		"{node} is quarantined, so it cannot be proved: wait, or run `{action}`",
		"node quarantine clear {node:sh}")
	UpdateNamesNodeTwice   = phrase("update-names-node-twice", "the update names {node} twice")
	UpdateNeedsAllNodes    = phrase("update-needs-all-nodes", "{node} is not up: all nodes must be up when an update begins")
	UpdateAdvanced         = phrase("update-advanced", "the update has already advanced")
	UpdateNodeNotDrained   = phrase("update-node-not-drained", "{node} is not drained")
	UpdateResultMissing    = phrase("update-result-missing", "{node} has not reported the result of the command")
	NoUpdate               = phrase("no-update", "no update is in progress")
	NoStoppedUpdate        = phrase("no-stopped-update", "no update has stopped")
	UpdateCommandNotDue    = phrase("update-command-not-due", "the command must not be started on node {node} now")
	UpdateResultUnexpected = phrase("update-result-unexpected", "no result of a command is expected from node {node}")
)

// Reasons and other parts of sentences about updates of the nodes.
var (
	UpdateCommandNotStarted = phrase("update-command-not-started", "the command was not started: {cause}")
	UpdateCommandKilled     = phrase("update-command-killed", "the command took longer than {limit}, and was killed")
	UpdateNodeRestarted     = phrase("update-node-restarted",
		"the node restarted before the command finished (use --restarts if that is expected)")
	UpdateStatusUnknown = phrase("update-status-unknown", "the command's exit status is unknown: {cause}")
	StaysDrained        = phrase("stays-drained",
		"; {node} stays drained: use it again with `{action}`",
		"node resume {node:sh} --failback")
	CommandKeepsRunning  = phrase("command-keeps-running", "; the command that was started there keeps running")
	AgainAtNode          = phrase("again-at-node", "again at {node}")
	WithoutNode          = phrase("without-node", "without {node}")
	CommandExitStatus    = phrase("command-exit-status", "the command ended with exit status {exit}{reason}")
	ResumedBeforeCommand = phrase("resumed-before-command", "{node} was resumed before the command ran there")
	UpdateNeedsWitness   = phrase("update-needs-witness",
		"without {node} the cluster would have no majority, and its services would stop: give it a witness (`{action}`)",
		"quorum set")
	UpdateLacksVoter = phrase("update-lacks-voter",
		"a voter is missing, and without {node} the cluster would have no majority")
	HealthyOnlyBriefly    = phrase("healthy-only-briefly", "{node} was healthy only briefly")
	LastingFor            = phrase("lasting-for", "{lacks}, for {patience}")
	NotDrainedYet         = phrase("not-drained-yet", "{node} is not drained yet{reason}")
	UpdateOtherNodeDown   = phrase("update-other-node-down", "{node} is down, and the cluster must not lose another node")
	UpdateNodeDown        = phrase("update-node-down", "{node} is down, and has not reported the result of the command")
	CommandRuns           = phrase("command-runs", "the command runs on {node}")
	HasNotRestarted       = phrase("has-not-restarted", "it has not restarted")
	UnhealthyAfterCommand = phrase("unhealthy-after-command", "{node} is not healthy after the command: {reason}")
	GettingVMsBack        = phrase("getting-vms-back", "{node} is still getting its VMs and volumes back")
	IsDown                = phrase("is-down", "it is down")
	ItsClusterdSilent     = phrase("its-clusterd-silent", "its clusterd does not answer")
)
