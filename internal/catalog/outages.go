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
