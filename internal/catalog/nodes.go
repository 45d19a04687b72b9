package catalog

// Events about nodes, quorum and fencing.
var (
	NodeAdded     = event("node-added", info, "node {node} was added")
	NodeRemoved   = event("node-removed", info, "node {node} left the cluster")
	NodeLeaving   = event("node-leaving", info, "node {node} is being removed from the cluster")
	NodeSite      = event("node-site", info, "node {node} is in site \"{site}\"")
	FenceMoved    = event("fence-moved", byState, "{fencer:node} fences {node} now")
	NodeFenced    = event("node-fenced", warning, "node {node} can neither write nor run VMs: {proofs}")
	NodeUp        = event("node-up", info, "node {node} is up, at epoch {epoch}")
	NodeMonitored = event("node-monitored", info, "clusterd on {node} answers again")
	QuorumForced  = event("quorum-forced", severe,
		"quorum was forced on {node}: a new incarnation of the cluster begins with its copy of the database")
	FenceAgentRemoved  = event("fence-agent.removed", info, "the fence agent of {node} was removed")
	FenceAgent         = event("fence-agent", info, "{node} will be switched off by {agent}, {when_cut}")
	PowerCut           = event("power-cut", warning, "{node} is being switched off by {agent}: {reason}")
	FenceAgentFailed   = event("fence-agent-failed", severe, "{node} {reason}")
	PowerRestored      = event("power-restored", info, "{node} was switched on again")
	NodeNotQuarantined = event("node-not-quarantined", warning,
		"{node} was declared dead {quarantine_losses} times within an hour, but is not quarantined: {others} already is, and a "+
			"cluster of {count} nodes quarantines no more at a time")
	NodeQuarantined = event("node-quarantined", warning,
		"{node} is quarantined, because it was declared dead {quarantine_losses} times within an hour: for another hour it gets "+
			"only VMs that no other node can run. End the quarantine earlier with `{action}`",
		"node quarantine clear {node:sh}")
	NodeQuarantineOver = event("node-quarantine-over", info,
		"the quarantine of {node} has ended, {how}: it is used like any other node")
	SensitivitySet = event("sensitivity-set", info,
		"the sensitivity is now {name}, it was {old}: the longer timings apply until every node uses it")
	SensitivitySettled = event("sensitivity-settled", info, "every node now uses the sensitivity {sensitivity}")
	WitnessLost        = event("witness-lost", severe,
		"the witness on {name} is lost: no node can host it, and its vote does not count{reason}")
)

// Refusals about nodes, quorum and fencing.
var (
	NodeCommandEmpty = phrase("node-command-empty", "the command to add a node contains no node")
	NodeExists       = phrase("node-exists",
		"node {node} is already in the cluster: if it has lost its disk, evict it with `{action}`, and add it again",
		"node evict {node:sh}")
	NewNodeTooOld = phrase("new-node-too-old",
		"node {node} has version {version}, which supports format {can} of the database at most, and the cluster's is {have}: "+
			"upgrade it, then add it")
	NodeMustBeEmptied = phrase("node-must-be-emptied", "node {node} has {has}: it must be moved first")
	NodeNotStopped    = phrase("node-not-stopped", "node {node} has not stopped yet, and is not fenced")
	LastNode          = phrase("last-node",
		"{node} is the last node of the cluster: to dissolve the cluster, stop clusterd and delete its state")
	NoNodeWouldBeUp = phrase("no-node-would-be-up", "no other node would be up, so {node} cannot be removed")
	NodeHasGroup    = phrase("node-has-group",
		"node {node} has {vm}: move it first with `{action}`",
		"live-migrate {vm:sh}")
	LastCoordinator = phrase("last-coordinator",
		"{node} cannot be removed, because it coordinates {volume} and all other nodes are drained: run `{action}` first",
		"node resume {node2:node:sh}")
	DisarmedNotDeclaredDead = phrase("disarmed-not-declared-dead", "the cluster is disarmed: {node} is not declared dead")
	FenceProofEmpty         = phrase("fence-proof-empty", "the fencing proof for {node} is empty")
	NamedNodeNotFenced      = phrase("named-node-not-fenced", "node {node} is not yet fenced")
	NodeBeingRemoved        = phrase("node-being-removed", "node {node} is being removed from the cluster")
	PowerBeingCut           = phrase("power-being-cut", "the power of node {node} is being cut")
	VolumesNotTakenOver     = phrase("volumes-not-taken-over", "the other nodes must first take over the volumes of node {node}")
	LogOfEarlierIncarnation = phrase("log-of-earlier-incarnation",
		"the log is of an earlier incarnation of the cluster: quorum was forced since")
	NodeAddressInvalid = phrase("node-address-invalid",
		"{address:q} is not an address: write it as 192.168.100.12 or 192.168.100.12:7400")
	OwnWhereabouts = phrase("own-whereabouts",
		"{name} is the node that received this request, and knows its own addresses: specify another node")
	FenceAgentInvalid = refusalOf("agent", "fence-agent-invalid",
		"{agent:q} is not the name of a fence agent: the agents are in /usr/sbin, for example fence_ipmilan")
	FenceTimeoutRange = refusalOf("timeout", "fence-timeout-range",
		"the timeout of a fence agent is between {min_power_timeout} and {max_power_timeout}, not {timeout}")
	TooManyFenceOptions = phrase("too-many-fence-options",
		"{count} options are too many for a fence agent: the limit is {max_power_options}")
	FenceOptionInvalid = phrase("fence-option-invalid",
		"{name:q} is not the name of an option of a fence agent: examples are ip and login_timeout")
	FenceOptionAction = phrase("fence-option-action",
		"the option action cannot be set: the cluster sets it to on, off or status")
	FenceOptionTooLong = phrase("fence-option-too-long",
		"the value of the option {name} must be one line of at most 1,024 bytes")
	FenceAgentUnset           = phrase("fence-agent-unset", "no fence agent is set for {node}")
	NoNodeToFence             = phrase("no-node-to-fence", "no other node is up to fence {node}")
	PowerFailureWithoutReason = phrase("power-failure-without-reason", "the command does not say why {node} could not be switched")
	NoSuchProfile             = refusalOf("sensitivity", "no-such-profile",
		"there is no profile {name:q}: choose normal, fast or wan")
	QuarantineChanged = phrase("quarantine-changed", "the quarantine of {node} has changed meanwhile")
	NotQuarantined    = phrase("not-quarantined", "{node} is not quarantined")
	TargetQuarantined = refusalOf("to", "target-quarantined",
		"{node} is quarantined, because it was declared dead {quarantine_losses} times within an hour: choose another node, or "+
			"end the quarantine with `{action}`",
		"node quarantine clear {node:sh}")
	NoQuorum = phrase("no-quorum", "no quorum: {have} of {total} votes are present, {needed} are needed")
)

// Reasons and other parts of sentences about nodes, quorum and fencing.
var (
	PowerOffFailed     = phrase("power-off-failed", "cannot be switched off")
	PowerOnFailed      = phrase("power-on-failed", "cannot be switched on again")
	NounNode           = phrase("noun-node", "node")
	HasNotComeUp       = phrase("has-not-come-up", "it has not come up yet")
	NounSite           = phrase("noun-site", "site")
	TargetWentDown     = phrase("target-went-down", "its target {node} went down")
	NodeSilentFor      = phrase("node-silent-for", "{node} has not answered for {time}")
	LeaseNotRenewed    = phrase("lease-not-renewed", "{node} has not renewed its lease for {time}")
	NodeWithoutPathFor = phrase("node-without-path-for", "{node} has had no path to {volume}, which it uses, for {time}")
	GossipAgrees       = phrase("gossip-agrees", "; gossip also reports it as {said}")
	CoordinatorRemoved = phrase("coordinator-removed", "its coordinator was removed")
	CoordinatorFenced  = phrase("coordinator-fenced", "{node} is down and can no longer write to it")
	AfterMilliseconds  = phrase("after-milliseconds", " after {max} ms")
	ProofStopped       = phrase("proof-stopped", "it reported that it stopped")
	ProofKeyRemoved    = phrase("proof-key-removed", "its key was removed from {disk}")
	ProofLeaseExpired  = phrase("proof-lease-expired", "its lease expired")
	ProofPowerOff      = phrase("proof-power-off", "its power is off")
	ProofUnknown       = phrase("proof-unknown", "a proof of an unknown kind")
	ForcedWithoutIt    = phrase("forced-without-it", "quorum was forced without it")
	ForcedOnIt         = phrase("forced-on-it", "quorum was forced on it, and it starts over")
	QuorumWasForced    = phrase("quorum-was-forced", "quorum was forced")
	CoordinatorStuck   = phrase("coordinator-stuck",
		"{node} coordinates {volume}, and its own requests there have had no answer for {limit} s, though the LUN answers")
	CoordinatorIsolated = phrase("coordinator-isolated",
		"{node} coordinates {volume}, and has heard nothing from {silent} of the {others} other nodes for {limit} s, though they are up")
	NodeBlocksVolume = phrase("node-blocks-volume",
		"{node} blocks {volume}: it has not answered the coordinator {node2:node} for {limit} s, though it renews its lease and "+
			"the LUN answers")
	CutAlways              = phrase("cut-always", "whenever it is declared dead")
	CutAsLastResort        = phrase("cut-as-last-resort", "if nothing else fences it")
	LeaseExpiredLongAgo    = phrase("lease-expired-long-ago", "its lease expired long ago, and it is not fenced yet")
	BecauseStableForAnHour = phrase("because-stable-for-an-hour", "because it was not declared dead again for an hour")
	DeclaredDeadRepeatedly = phrase("declared-dead-repeatedly", "it was declared dead {quarantine_losses} times within an hour")
	NormalWithFormerLease  = phrase("normal-with-former-lease", "normal with the former lease")
	TheSensitivity         = phrase("the-sensitivity", "the sensitivity")
)
