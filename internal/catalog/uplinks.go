package catalog

// The events and problems of bridges that have lost their uplinks.
var (
	UplinkLost     = event("uplink-lost", warning, "{node} has lost the VM network {network}: {reason}")
	UplinkRestored = event("uplink-restored", info, "{node} has the VM network {network} again")

	NodeLostUplink = problem("node-lost-uplink", "network", warning,
		"{node} has lost the uplink of a VM network{reason}",
		"VMs on that network start there only if no other node can run them.",
		"Check the cable, the switch port and the NIC: {action}",
		"vnet list")
	VMCutOff = problem("vm-cut-off", "network", severe,
		"{vms} cannot reach a network{reason}",
		"The VM is not stopped, but its clients on that network do not reach it.",
		"Repair the uplink, or remove what prevents the migration: {action}",
		"explain vm {vm:sh}")

	MigrationWouldLoseNetwork = refusalOf("to", "migration-would-lose-network",
		"{vm} would lose a network on {node}: {reason}. Repair the uplink, or choose another node")
)

// The faults of uplinks, and what the cluster does about them.
var (
	UplinkWithoutCarrier = phrase("uplink-without-carrier",
		"the bridge {bridge} of {node}, for the network {network}, has no carrier on any uplink ({uplinks})")
	UplinkRemoved = phrase("uplink-removed",
		"the bridge {bridge} of {node}, for the network {network}, no longer has an uplink (it had {uplinks})")
	UplinkFlaps = phrase("uplink-flaps",
		"the bridge {bridge} of {node}, for the network {network}, keeps losing the carrier of its uplinks ({uplinks})")
	NoWorkingUplinkKnown   = phrase("no-working-uplink-known", "it does not report a working uplink for the network {network}")
	OwnerLostNetwork       = phrase("owner-lost-network", "{node} has lost the uplink of the network {network}")
	MigratesForNetwork     = phrase("migrates-for-network", "the VM migrates to another node when this has lasted for {time}")
	StaysWithoutNetwork    = phrase("stays-without-network", "the VM stays on its node: {reason}")
	UplinkMigrationFailed  = phrase("uplink-migration-failed", "the VM's migration to {node} has failed, and will be retried: {reason}")
	WouldLoseAttachedDisks = phrase("would-lose-attached-disks", "a migration would detach its disks from restore points")
)
