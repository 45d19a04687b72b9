package catalog

// The UPS that the cluster watches.
var (
	UPSSet     = event("ups-set", info, "the cluster watches the UPS {address}")
	UPSRemoved = event("ups-removed", info, "the cluster no longer watches the UPS {address}")

	NoUPS            = phrase("no-ups", "the cluster watches no UPS")
	MainsPowerIsBack = phrase("mains-power-is-back", "the UPS has mains power again")
	UPSTimeInvalid   = phrase("ups-time-invalid", "{flag} is {given}: give a time of at most 24h")
	UPSIsCritical    = phrase("ups-is-critical",
		"{address} reports {state}, so the cluster would shut down at once: set it up when it has mains power")

	PromisePower = phrase("promise-power", "every node reads the UPS, which has mains power and no alarm")

	UPSOnBattery = problem("ups-on-battery", "ups", severe,
		"the power supply of the servers has failed{reason}",
		"The cluster shuts down before the battery is empty.",
		"Restore the mains power, and watch the battery: {action}",
		"ups show")
	UPSHasAlarm = problem("ups-has-alarm", "ups", warning,
		"the UPS needs attention{reason}",
		"In a power failure, the servers may stop before the cluster has shut down.",
		"Check the UPS and its battery: {action}",
		"ups show")
	UPSUnreadable = problem("ups-unreadable", "ups", warning,
		"{node} cannot read the UPS{reason}",
		"If no node can, the cluster does not notice a power failure.",
		"Check the NUT server and its cable to the UPS: {action}",
		"ups show")
	UPSNotYetRead = phrase("ups-not-yet-read", "{node} has not read the UPS yet{reason}")

	UPSRunsOnBattery     = phrase("ups-runs-on-battery", "the UPS is on battery")
	UPSBatteryIsLow      = phrase("ups-battery-is-low", "the battery of the UPS is low")
	UPSForcesShutdown    = phrase("ups-forces-shutdown", "the NUT server has announced a forced shutdown")
	UPSBatteryIsWorn     = phrase("ups-battery-is-worn", "its battery must be replaced")
	UPSIsOverloaded      = phrase("ups-is-overloaded", "it is overloaded")
	UPSIsBypassed        = phrase("ups-is-bypassed", "its battery is bypassed")
	UPSOutputIsOff       = phrase("ups-output-is-off", "its output is off")
	UPSRuntimeIsTooShort = phrase("ups-runtime-is-too-short", "even its full battery does not outlast the shutdown of the cluster")
	UPSReportsAlarm      = phrase("ups-reports-alarm", "it reports an alarm")
)
