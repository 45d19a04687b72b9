package catalog

// Events about peers and replicas.
var (
	PeerAdded     = event("peer-added", info, "the cluster {peer} is a peer, whose replicas are kept on {volume}")
	PeerSet       = event("peer-set", info, "the settings of the peer {peer} were changed")
	PeerRemoved   = event("peer-removed", info, "the cluster {peer} is no longer a peer")
	PeerConfirmed = event("peer-confirmed", warning,
		"VMs that are replicated to {peer} may start, although it was not asked whether it runs them")
	PeerLost        = event("peer-lost", warning, "the peer {peer} cannot be reached: {silent}")
	PeerRestored    = event("peer-restored", info, "the peer {peer} can be reached again")
	ReplicaConflict = event("replica-conflict", severe,
		"{vm} was failed over in both clusters. Stop it in the cluster whose data you want to discard, and run `{action}` in the other",
		"replica failover {vm:sh} --force")
	ReplicaTaken = event("replica-taken", severe,
		"{vm} was failed over to the cluster {peer}, so it stays off here. Its disks here keep the unreplicated data until the "+
			"VM is failed back")
	ReplicaEnabled         = event("replica-enabled", info, "{vm} is replicated to {peer} every {every}")
	ReplicaDisabled        = event("replica-disabled", info, "{vm} is no longer replicated with {peer}")
	ReplicaLate            = event("replica-late", severe, "the replica of {vm} is {lag} behind{reason}")
	ReplicaCurrent         = event("replica-current", info, "the replica of {vm} is current again")
	ReplicaEnabledIncoming = event("replica-enabled.incoming", info, "{vm} is replicated from {peer}")
	ReplicaStays           = event("replica-stays", warning,
		"{vm} stays in this cluster, because its failover to {peer} has failed: {cancel}")
	ReplicaHandedOver = event("replica-handed-over", info, "{vm} is off, and belongs to the cluster {peer} now")
	ReplicaFailedOver = event("replica-failed-over", byState, "{vm} was failed over from {peer} to this cluster {how}")
)

// Refusals about peers and replicas.
var (
	NoSuchPeer      = phrase("no-such-peer", "there is no peer {name:q}: see `{action}`", "replica peer list")
	PeerHasSameName = phrase("peer-has-same-name",
		"both clusters are named {peer}: rename one with `{action}`",
		"cluster rename")
	TooManyPeers = phrase("too-many-peers",
		"the cluster has {max_peers} peers, which is the limit: remove one with `{action}`",
		"replica peer remove")
	EnrolmentLineUsed = phrase("enrolment-line-used",
		"the enrolment line was already used, or has expired: get a new one with `{action}`",
		"replica peer enroll")
	PeerBandwidthRange = refusalOf("bandwidth", "peer-bandwidth-range",
		"the bandwidth must be between {min_peer_bandwidth} and {max_rate} bytes a second, or 0 for no limit")
	PeerInUse = phrase("peer-in-use",
		"{vm} is replicated with {peer}: end that first with `{action}`",
		"replica disable {vm:sh}")
	NotReplicated            = phrase("not-replicated", "{vm:q} is not replicated: see `{action}`", "replica list")
	ReplicationIntervalRange = refusalOf("every", "replication-interval-range",
		"a VM cannot be replicated every {every} s: choose a time from {min_replica_every} to {max_replica_every}")
	ReplicaRetentionRange = refusalOf("keep", "replica-retention-range",
		"the restore points of a replica cannot be kept for {keep} h: choose up to 7 days, and use backups for more")
	TooManyReplicas         = phrase("too-many-replicas", "the cluster replicates {max_replicas} VMs, which is the limit")
	ReplicationNeedsVM      = phrase("replication-needs-vm", "{vm} is not a VM: only VMs are replicated")
	NotReplicableFromHere   = phrase("not-replicable-from-here", "{vm} cannot be replicated from here: {replica_holds}")
	SentByPeer              = phrase("sent-by-peer", "{vm} is sent by the cluster {peer}: run the command there")
	ReplicaRemovedMeanwhile = phrase("replica-removed-meanwhile", "the replica of {vm} was removed from {here} meanwhile")
	ReplicaNameTaken        = phrase("replica-name-taken", "{here} has another VM named {vm}: rename or delete one of them")
	AlreadyFailedOver       = phrase("already-failed-over", "{vm} was failed over to {here}")
	DoesNotBelongToCluster  = phrase("does-not-belong-to-cluster", "{vm} does not belong to {cluster}")
	LastPointNotSent        = phrase("last-point-not-sent", "the last restore point of {vm} has not been sent")
	FailoverOfSavedVM       = phrase("failover-of-saved-vm", "{vm} is saved, and its memory is not replicated: start it first")
	AlreadyBelongsHere      = phrase("already-belongs-here", "{vm} already belongs to this cluster")
	ReplicationAttemptEnded = phrase("replication-attempt-ended", "attempt {attempt} to replicate {vm} has ended")
)

// Reasons and other parts of sentences about peers and replicas.
var (
	NounPeer         = phrase("noun-peer", "peer")
	BelongsToPeer    = phrase("belongs-to-peer", "it belongs to the cluster {peer}")
	NoLongerSent     = phrase("no-longer-sent", "it is no longer sent")
	NounMachine      = phrase("noun-machine", "machine")
	WithoutLoss      = phrase("without-loss", "without loss")
	ByForce          = phrase("by-force", "by force, with {from}")
	BelongsToPeerNow = phrase("belongs-to-peer-now",
		"it belongs to the cluster {peer} now: bring it here with `{action}`",
		"replica failover {vm:sh}")
	BeingHandedOver     = phrase("being-handed-over", "it is being handed over to the cluster {peer}")
	PeerHasNotConfirmed = phrase("peer-has-not-confirmed",
		"this cluster was down, and {peer} has not yet said whether it runs the VM: if you know that it does not, run `{action}`",
		"replica peer confirm {peer:sh}")
	BackupComesFirst = phrase("backup-comes-first", "a backup comes first")
)
