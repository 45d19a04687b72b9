package catalog

// Events about the resources of groups.
var (
	ResourceAdded           = event("resource-added", info, "{resource} of {vm} was added: {description}")
	ResourceChanged         = event("resource-changed", info, "{resource} of {vm} was changed: {description}")
	ResourceRemoved         = event("resource-removed", info, "{resource} of {vm} was removed")
	ResourceFailedRestarted = event("resource-failed.restarted", warning,
		"{resource} of {vm} failed on {node}, and was started again there: {fault}")
	ResourceFailed    = event("resource-failed", warning, "{resource} of {vm} failed on {node}: {fault}")
	ResourceRestarted = event("resource-restarted", info, "{resource} of {vm} runs again on {node}")
	ResourceForced    = event("resource-forced", severe,
		"{resource} of {vm} did not stop on {node} ({unstopped}): only this resource is stopped by force")
)

// Refusals about the resources of groups.
var (
	ResourceTypeUnsupported = phrase("resource-type-unsupported",
		"this version of Quorate does not support resources of type {type}")
	VMHasNoResources = phrase("vm-has-no-resources",
		"{vm} is a VM and has no resources: create a group for them with `{action}`",
		"group create")
	ResourceCommandEmpty = phrase("resource-command-empty", "the command for {vm} names no resource")
	ResourceExists       = refusalOf("name", "resource-exists", "{vm} already has a resource {resource}")
	TooManyResources     = phrase("too-many-resources", "{vm} has {max_resources} resources, which is the limit")
	ResourceTypeFixed    = phrase("resource-type-fixed", "{resource} is of type {type}: remove it, and add another")
	ResourceSettingFixed = phrase("resource-setting-fixed",
		"{fixed} of {resource} cannot be changed after it was added: add another resource with `{action}`, and copy the data to it",
		"resource add {vm:sh}")
	ResourceChangeNeedsStop = phrase("resource-change-needs-stop",
		"{vm} is {state:word}: stop it first with `{action}`; the check and restart settings of {resource} can be changed at any time",
		"group stop {vm:sh}")
	NoSuchResourceField = phrase("no-such-resource-field", "a resource has no field {value:q}: it has {resource_fields}")
	TooManyDependencies = refusalOf("needs", "too-many-dependencies",
		"it needs {count} resources, and the limit is {max_needs}")
	ResourceTimeRange    = phrase("resource-time-range", "{what} is {min_check} at least and {max_span} at most, not {span}")
	ResourceDelayTooLong = refusalOf("delay", "resource-delay-too-long", "delay is {max_span} at most")
	TooManyRestarts      = refusalOf("restarts", "too-many-restarts", "at most {max_failovers} restarts can be counted")
	DependencyMissing    = refusalOf("needs", "dependency-missing",
		"it needs a resource of type {needs} in its group: name one with --needs")
	ResourceValueTaken = phrase("resource-value-taken",
		"{setting}={value} belongs to the resource {other} of {vm}: change that one with `{action}`, or choose another {setting}",
		"resource set {vm:sh} {other:sh}")
	PathNeedsDisk = refusalOf("needs", "path-needs-disk",
		"{path} is on the disk {resource}: name that with --needs")
	VolumeClosedOrRemoved   = phrase("volume-closed-or-removed", "{volume} is in maintenance, or being removed")
	DisksOnDifferentVolumes = phrase("disks-on-different-volumes",
		"the other disks of {vm} are on {volume}: all disks of a group must be on the same volume")
	NoSuchDisk     = phrase("no-such-disk", "there is no disk {setting_for:q}: see `{action}`", "disk list")
	GroupDiskInUse = phrase("group-disk-in-use",
		"{disk} is already in use, as {role:word}: choose an available disk (`{action}`)",
		"disk list")
	AddressOfCluster   = refusalOf("ip", "address-of-cluster", "{address} is the address of the cluster: choose another")
	GroupMustBeStopped = phrase("group-must-be-stopped",
		"{vm} is {state:word}: stop it first with `{action}`",
		"group stop {vm:sh}")
	ResourceNeeded = phrase("resource-needed",
		"{resource} needs {other_resource}: change that first with `{action}`",
		"resource set {vm:sh} {resource:sh} --needs")
	DependencyEmpty  = refusalOf("needs", "dependency-empty", "{resource} has an empty entry in its dependencies")
	NoSuchDependency = refusalOf("needs", "no-such-dependency",
		"{resource} needs {name}, but there is no such resource")
	DependencyCycle    = refusalOf("needs", "dependency-cycle", "these resources have a circular dependency: {cycle}")
	NoSuchResourceType = refusalOf("type", "no-such-resource-type",
		"there is no resource type {name:q}; available: {names}")
	ResourceSettingMissing  = phrase("resource-setting-missing", "{setting}= is missing: {description}")
	TooManyResourceSettings = phrase("too-many-resource-settings",
		"there are {count} settings; at most {max_settings} are allowed")
	NoSuchResourceSetting = phrase("no-such-resource-setting", "the type {type} has no setting {name:q}; it has {names}")
	ResourceSettingName   = phrase("resource-setting-name",
		"{name:q} is not a valid name of a setting: use letters, digits and _")
	ResourceSettingTooLong = phrase("resource-setting-too-long",
		"{name} is longer than {max_setting} bytes, or contains a zero byte")
	ResourceIPInvalid = refusalOf("ip", "resource-ip-invalid",
		"ip={value} is not a valid address for a node: write it as 192.168.100.50 or 2001:db8::50")
	ResourceHostInvalid = refusalOf("host", "resource-host-invalid",
		"host={value} is not a full name: write it as shop.example.com")
	ResourceServerMissing = refusalOf("server", "resource-server-missing",
		"zone= and key= need a DNS server: name it with server=")
	ResourceSizeInvalid = refusalOf("size", "resource-size-invalid",
		"size={value} is not a valid size: write it as 512MiB or 20GiB, at least 16MiB")
	ResourceFormatInvalid = refusalOf("format", "resource-format-invalid",
		"format={value} is not supported: use ext4 or xfs")
	ResourceVolumeOrLUN = refusalOf("volume", "resource-volume-or-lun",
		"choose either a volume, as with volume=Volume1 size=20GiB, or a LUN, as with lun=\"Cluster Disk 3\"")
	ResourceSizeMissing = refusalOf("size", "resource-size-missing",
		"size= is missing: the size of the image, as in 20GiB")
	ResourceSizeWithLUN = refusalOf("size", "resource-size-with-lun",
		"size= is only for a disk on a volume: a LUN has its own size")
	ResourceFormatWithVolume = refusalOf("format", "resource-format-with-volume",
		"format= is only for a LUN: a disk on a volume gets ext4")
	ResourceDirectoryInvalid = phrase("resource-directory-invalid",
		"{setting:word}={value} is not a valid directory: write its full path, as in /srv/db")
	ResourceClientInvalid = refusalOf("clients", "resource-client-invalid",
		"clients={value} contains {client:q}, which is not a valid client: write addresses, networks and names separated by "+
			"commas, as in 192.168.100.0/24,*.example.com")
	ResourceClientTwice    = refusalOf("clients", "resource-client-twice", "clients={value} contains {client} twice")
	ResourceOptionsInvalid = refusalOf("options", "resource-options-invalid",
		"options={value} are not valid options of exports(5): write them separated by commas, as in ro,all_squash")
	ResourceOptionsFsid = refusalOf("options", "resource-options-fsid",
		"options= contains an fsid: leave it out, because the cluster sets the same one on every node")
	ResourceAgentInvalid = refusalOf("agent", "resource-agent-invalid",
		"agent={value} is not a valid agent: write PROVIDER:NAME, as in heartbeat:pgsql, for an agent in /usr/lib/ocf/resource.d")
	ResourceAgentUnsupported = refusalOf("agent", "resource-agent-unsupported",
		"agent={value} is not supported: its effects outlast its processes, so it could not be stopped in time when the node "+
			"loses its lease. Use another resource type")
	ResourceUnitMissing = refusalOf("unit", "resource-unit-missing",
		"unit= or start= is missing: a systemd service, or a command that starts the service")
	ResourceUnitWithCommands = refusalOf("start", "resource-unit-with-commands",
		"systemd starts and stops {unit}: leave out start= and stop=")
	ResourceStartUsesSystemd = refusalOf("start", "resource-start-uses-systemd",
		"start= makes systemd run the service, so it would not end with the node's lease: name the unit instead, as in unit=nginx.service")
	ResourceUnitInvalid = refusalOf("unit", "resource-unit-invalid",
		"unit={value} is not the name of a systemd service: write its full name, as in nginx.service or pg@main.service")
	ResourceUnitTemplate = refusalOf("unit", "resource-unit-template",
		"unit={value} is a template: name one of its instances, as in {example}")
	ResourceUnitReserved     = refusalOf("unit", "resource-unit-reserved", "unit={value} is a part of the cluster software")
	ClusterAddressNotMovable = phrase("cluster-address-not-movable",
		"the cluster places its own address: to move it off a node, run `{action}`",
		"node drain NODE")
	GroupMoveOfVM      = phrase("group-move-of-vm", "{vm} is a VM: move it with `{action}`", "live-migrate {vm:sh}")
	GroupWasNotMoved   = phrase("group-was-not-moved", "{vm} was not moved, and is on {node}: see `{action}`", "events")
	ResourceNotRunning = phrase("resource-not-running",
		"{name} of {vm} is not running after {limit}. Its last start failed: {fault}. See `{action}`",
		"resource show {vm:sh} {name:sh}")
	ResourceRemovedMeanwhile = phrase("resource-removed-meanwhile", "{name} of {vm} was removed in the meantime")
	GroupStoppedMeanwhile    = phrase("group-stopped-meanwhile",
		"{vm} was stopped in the meantime; {name} is one of its resources")
	ResourceFailedOnNode = phrase("resource-failed-on-node",
		"{name} of {vm} failed on {node}: {fault}. See `{action}`, and correct it while the group is off",
		"resource show {vm:sh} {name:sh}")
	ResourceWaitsFor = phrase("resource-waits-for",
		"{name} of {vm} waits for {lacks}: see `{action}`",
		"resource list {vm:sh}")
)

// Reasons and other parts of sentences about the resources of groups.
var (
	LastStopFailed           = phrase("last-stop-failed", "its last stop failed: {unstopped}")
	NoSuchResource           = phrase("no-such-resource", "there is no resource of {vm} {resource:q}")
	AfterSpace               = phrase("after-space", " {text}")
	ResourceNeeds            = phrase("resource-needs", ", needs {needs}")
	MovingToNode             = phrase("moving-to-node", "it is moving to {node}")
	NoResourceRuns           = phrase("no-resource-runs", "none of its resources runs: see `{action}`", "resource list {vm:sh}")
	BeingStoppedBecause      = phrase("being-stopped-because", "it is being stopped: {failed}")
	WithoutResources         = phrase("without-resources", "without {lacks}")
	ResourceStartFailed      = phrase("resource-start-failed", "it failed to start: {cause}")
	ResourceEnded            = phrase("resource-ended", "it has ended")
	ResourceStopFailed       = phrase("resource-stop-failed", "its stop failed: {unstopped}")
	ResourceUnkillable       = phrase("resource-unkillable", "it cannot be killed: {cause}; its stop had failed: {unstopped}")
	ResourceKilled           = phrase("resource-killed", "it was killed because its stop failed: {unstopped}")
	ResourceFailedRepeatedly = phrase("resource-failed-repeatedly", "it failed {times}: {fault}")
	ResourceWaits            = phrase("resource-waits", "it waits for {waits_for}")
	Once                     = phrase("once", "once")
	Times                    = phrase("times", "{times} times")
	KeyAndValue              = phrase("key-and-value", "{key}={value}")
	WhichHasFailed           = phrase("which-has-failed", "{resources}, which has failed")
)
