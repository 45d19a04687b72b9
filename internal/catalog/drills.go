package catalog

// Drills.
var (
	NounDrill = phrase("noun-drill", "drill")

	DrillBegan     = event("drill.began", info, "a drill of {node} has begun: until it ends, that node is no reserve")
	DrillPassed    = event("drill.passed", info, "the drill of {node} has passed")
	DrillEnded     = event("drill.ended", warning, "the drill of {node} has not passed: its result is {state}")
	DrillScheduled = event("drill.scheduled", info, "the schedule of drills was changed")
	DrillLeftOut   = event("drill.left-out", warning, "the scheduled drill of {node} was left out: {cause}")

	NodeInDrill = problem("node-in-drill", "maintenance", warning,
		"{node} is in a drill",
		"It takes no VM until the drill ends, so it is no reserve.",
		"Wait, or cancel the drill: {action}",
		"task list")
	DrillHasFailed = problem("drill-has-failed", "failover", warning,
		"the last drill, of {node}, has failed",
		"A real failure could lose data, or leave VMs off.",
		"Read its report, remove the cause, and repeat it: {action}",
		"drill show")

	IsInDrill         = phrase("is-in-drill", "it is in a drill")
	DrillTakesNothing = phrase("drill-takes-nothing", "{node} is in a drill: wait for its end, or cancel it with `{action}`",
		"task cancel TASK")
	DrillRefused     = phrase("drill-refused", "a drill of {node} could harm VMs: {cause}")
	DrillNeedsNodes  = phrase("drill-needs-nodes", "it needs a second node that is up")
	DrillNeedsAll    = phrase("drill-needs-all", "{node} is not in service")
	DrillNeedsVolume = phrase("drill-needs-volume", "it needs a shared volume that all nodes reach directly")
	DrillNeedsCalm   = phrase("drill-needs-calm", "the cluster is disarmed, or is being updated or shut down")
	DrillLeavesOff   = phrase("drill-leaves-off",
		"its fence agent leaves it switched off: choose another node, or set the agent without --stay-off")
	DrillEndsQuorum = phrase("drill-ends-quorum", "the cluster would lose its quorum, or wait for its witness")
	DrillStrands    = phrase("drill-strands", "{name:vm} cannot leave that node: {cause}")
	DrillEndsTask   = phrase("drill-ends-task", "{task} must end first")
	DrillIsOver     = phrase("drill-is-over", "the drill is not in progress")
	DrillTooOften   = refusalOf("every", "drill-too-often", "drills must be at least a day apart: give an interval such as 30d")
	EffectDrill     = phrase("effect-drill", "{node} is drained and made to fail. Meanwhile it is no reserve for the other nodes")
)
