package catalog

// Refusals about what needs an object.
var (
	StillNeeded       = phrase("still-needed", "{name} is still needed: {users}")
	NotLoggedIn       = refusalOf("portal", "not-logged-in", "{node} is not logged in to {portal}: see `{action}`", "san list")
	ObjectKindUnknown = refusalOf("kind", "object-kind-unknown",
		"{kind:q} is not a kind of object: use vm, volume, disk, portal, image, network, target, point, peer, directory or node")
	PointNameInvalid = refusalOf("name", "point-name-invalid", "{name:q} does not name a restore point: write TARGET/VM/ID")
	NoSuchObject     = refusalOf("name", "no-such-object", "there is no {kind} {name:q}: see `{action}`", "status")
)

// DirectoryRemovedWithUsers names the users who have lost their access.
var DirectoryRemovedWithUsers = event("directory-removed.with-users", info,
	"{count} users were removed with the directory {directory}: {users}")

// Reasons and other parts of sentences about what needs an object.
var (
	NeededByVolume  = phrase("needed-by-volume", "{volume} is on it (`{action}`)", "csv remove {volume:sh}")
	NeededByDisk    = phrase("needed-by-disk", "{disk} is reached through it (`{action}`)", "disk remove {disk:sh}")
	NeededByWitness = phrase("needed-by-witness", "the witness is on it (`{action}`)", "quorum set --witness DISK")
	NeededByPeer    = phrase("needed-by-peer", "it is for the replicas of the cluster {peer} (`{action}`)",
		"replica peer set {peer:sh} --volume VOLUME")
	NeededByGroup = phrase("needed-by-group", "a resource of {vm} is on it (`{action}`)", "group show {vm:sh}")
	NeededByVM    = phrase("needed-by-vm", "{vm} has a disk or an ISO image on it (`{action}`)", "csv drain VOLUME --to VOLUME")
	NeededByMore  = phrase("needed-by-more", "{count} more need it")
)
