package catalog

// Events about nodes for which the leader waits.
var (
	NodeIsolated = event("node-isolated", warning, "{node} is isolated, and its VMs keep running: {reason}. {outlook}")
	NodeSilent   = event("node-silent", warning, "{node} is silent, and is not declared dead yet: {reason}. {outlook}")
	NodeBack     = event("node-back", info, "{node} responds again, and was not fenced")
)

// Why the leader waits for a silent node, and what happens next.
var (
	SilentIsolated  = phrase("silent-isolated", "it does not respond on any cluster network, but writes heartbeats to the storage")
	SilentNoCarrier = phrase("silent-no-carrier",
		"it writes heartbeats to the storage, and reports that a network of its VMs has no carrier")
	SilentBlocksVolume = phrase("silent-blocks-volume",
		"it writes heartbeats to the storage, and the new coordinator of a volume is waiting for it")
	SilentHolds           = phrase("silent-holds", "it reaches only some of its volumes, and holds its VMs")
	SilentHeartbeatsEnded = phrase("silent-heartbeats-ended", "it was isolated, and its heartbeats on the storage have stopped too")
	SilentOneAdapter      = phrase("silent-one-adapter", "all its networks use one NIC, so a cable or a switch port may be the cause")
	SilentAfterOutage     = phrase("silent-after-outage", "it was missing when an outage ended, and the ports of a switch return one by one")
	SilentStorageUnread   = phrase("silent-storage-unread", "the leader reaches no volume, and so cannot read its heartbeats")
	SilentNoTaker         = phrase("silent-no-taker", "if it is alive, it holds its VMs")

	OutlookWaits    = phrase("outlook-waits", "No other node could take over from it, so the cluster waits for it without a limit")
	OutlookDisarmed = phrase("outlook-disarmed", "It is not fenced while the cluster is disarmed")
	OutlookShutdown = phrase("outlook-shutdown",
		"Unless it responds within {time}, its guests are asked to shut down, it is fenced, and its VMs start on other nodes")
	OutlookFence = phrase("outlook-fence", "Unless it responds within {time}, it is fenced, and its VMs start on other nodes")

	WaitHasEnded         = phrase("wait-has-ended", "{reason}; the cluster has waited for it, because {cause}")
	IsSilent             = phrase("is-silent", "it does not respond")
	NamedNodeSilent      = phrase("named-node-silent", "{node} does not respond")
	CoordinatorWouldWait = phrase("coordinator-would-wait",
		"a new coordinator of {volume} would wait for {node}, which does not respond: retry when that node is back or fenced")
)

// Reports of a node about its own outage. Only NodeHeldVMs is stored: the others are sent by the node itself.
var (
	NodeHeldVMs = event("node-held-vms", info,
		"{node} held its VMs for {length}, and they have continued: {vms:vm}")
	NodeCutOff = event("node-cut-off", severe,
		"{node} has been without a quorum or a leader for {length}, and sees {votes} of {total} votes. {effect}")
	NodeReconnected = event("node-reconnected", info,
		"{node} is back in a cluster with quorum after {length}. {effect}")
	OutageVMsRun = phrase("outage-vms-run",
		"Its VMs keep running, and its services and addresses are stopped")
	OutageVMsHeld = phrase("outage-vms-held",
		"Its services and addresses are stopped, and these VMs are held: {vms:vm}")
	OutageNothingRuns = phrase("outage-nothing-runs",
		"It runs no VMs")
	OutageKeepsLease = phrase("outage-keeps-lease",
		"It still has the leader's lease, so its VMs keep running")
	OutageNodedSilent = phrase("outage-noded-silent",
		"Its noded does not respond, so the state of its VMs is unknown")
	OutageNoneHeld = phrase("outage-none-held",
		"No VM was held")
	OutageWereHeld = phrase("outage-were-held",
		"These VMs were held for {length}, and have continued: {vms:vm}")
	OutageFenced = phrase("outage-fenced",
		"It was fenced or restarted meanwhile, so its VMs did not continue there")
	OutageFencedHeld = phrase("outage-fenced-held",
		"It was fenced or restarted meanwhile, so the VMs that it had held did not continue there: {vms:vm}")
)

// The details of nodes and groups during an outage.
var (
	CauseAndOutlook = phrase("cause-and-outlook",
		"{reason}. {outlook}")
	OwnerIsIsolated = phrase("owner-is-isolated",
		"{node} is isolated: {reason}")
	OwnerIsSilent = phrase("owner-is-silent",
		"{node} is silent: {reason}")
	StoppedWithoutLease = phrase("stopped-without-lease",
		"it is stopped while {node} has no lease from a leader")
	GuestsShutDown = phrase("guests-shut-down",
		"{reason}; its guests were asked to shut down, and it is fenced when they are off, within {time}")
	GuestShutsDown = phrase("guest-shuts-down",
		"the guest was asked to shut down before {node} is fenced, and then starts on another node")
	LapseRuns = phrase("lapse-runs",
		"it has had no lease from a leader for {length}, but reaches its volumes. Its VMs run unless a quorum fences it")
	LapseHolds = phrase("lapse-holds",
		"it has had no lease from a leader for {length}, and {cause}. Its VMs continue with the next lease, unless it is fenced")
	VolumesUnleased = phrase("volumes-unleased",
		"does not reach {volumes:volume}")
	NoStorageLease = phrase("no-storage-lease",
		"has none from the storage")
	OwnerHolds = phrase("owner-holds",
		"{node} holds it: {reason}")
	EvictIsolated = phrase("evict-isolated",
		"{node} is isolated, and its VMs still run: repair its networks and drain it, or first stop them with `{action}`",
		"fence now {node:sh}")
)

// The problems of an outage.
var (
	NodeIsIsolated = problem("node-is-isolated", "node", severe,
		"{node} is isolated{reason}",
		"Its VMs run, but cannot be managed. Its services and addresses move to other nodes.",
		"Repair its networks. To start its VMs elsewhere now: {action}",
		"fence now {node:sh}")
	NodeIsAwaited = problem("node-is-awaited", "node", severe,
		"{node} is silent{reason}",
		"If it is alive, it holds its VMs, and they continue when it is back.",
		"Check its power and its networks. If it is dead: {action}",
		"fence now {node:sh}")
	NodeIsCutOff = problem("node-is-cut-off", "node", severe,
		"{node} is isolated{reason}",
		"Its VMs run, but cannot be managed. Its services and addresses are stopped.",
		"Repair its networks, or start the missing nodes. If other nodes have a quorum, their status shows when they fence it.")
	NodeHoldsVMs = problem("node-holds-vms", "node", severe,
		"{node} holds its VMs{reason}",
		"They are frozen, and keep their memory. Its services and addresses are stopped.",
		"Repair its networks or its path to the storage. Do not restart it: its VMs would lose their memory.")
	NodeShutsGuestsDown = problem("node-shuts-guests-down", "node", severe,
		"{node} is being fenced{reason}",
		"Its VMs start on other nodes when their guests have shut down, or when that time is over.",
		"Wait. To cut their power now: {action}",
		"fence now {node:sh}")
	VMIsHeld = problem("vm-is-held", "machine", severe,
		"held: {vms}",
		"A held VM is frozen. It continues where it was, unless its node is fenced first.",
		"See the problem of its node: {action}",
		"status")
)

// The plan for an outage of networks.
var (
	PlanNodesOrNetworks = phrase("plan-nodes-or-networks",
		"a plan is either for nodes or for networks: name only one kind")
	PlanOutageLength = phrase("plan-outage-length",
		"an outage cannot last {length}: give a positive time, as in 5m")
	PlanQuorumLost = phrase("plan-quorum-lost",
		"lost until the networks are back: nothing can be changed meanwhile, and no node is fenced")
	PlanQuorumStays = phrase("plan-quorum-stays",
		"the quorum stays with {nodes:node}")
	PlanVolumesLost = phrase("plan-volumes-lost",
		"no node reaches {volumes:volume}")
	PlanRouteUnknown = phrase("plan-route-unknown",
		"the cluster does not know which network leads to {storage}, and assumes that it does not fail")
	PlanReturnWait = phrase("plan-return-wait",
		"when the quorum is back, the leader waits {time} for each node that is still missing")
	PlanRuns = phrase("plan-runs",
		"its node keeps the leader's lease")
	PlanStalls = phrase("plan-stalls",
		"its node keeps the leader's lease, but its I/O waits for {volume}")
	PlanRunsIsolated = phrase("plan-runs-isolated",
		"{node} reaches its volumes, and is not fenced: {reason}")
	PlanHeld = phrase("plan-held",
		"{node} has no lease from the leader or from all volumes, and is not fenced: {reason}")
	PlanNobodyFences = phrase("plan-nobody-fences",
		"no node has a quorum")
	PlanNoTaker = phrase("plan-no-taker",
		"no other node could take over from it")
	PlanWaitOutlasts = phrase("plan-wait-outlasts",
		"the leader would wait for {time}")
	PlanFenced = phrase("plan-fenced",
		"{node} is declared dead after {time}; {reason}")
)
