package ups

import (
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

const (
	// flicker is how long a power failure is ridden out if the battery has some time to spare. Most failures are shorter.
	flicker = 30 * time.Second
	// leastForStops is the runtime that guests get for their shutdowns, whatever the estimate says.
	leastForStops = 5 * time.Minute
	// tooShort is an alarm of our own, beside the status symbols of the UPS.
	tooShort = "SHORT"
	// fullCharge is in percent. Some batteries never report more.
	fullCharge = 90
)

// need has the estimates of a shutdown: with the cluster's settings, and if the guests shut down instead of being saved.
type need struct{ asSet, withStops time.Duration }

func needOf(s *pb.State) need {
	// The settings are on the volumes. An estimate depends on a VM's timeout only if that is very short.
	timeout := func(string) time.Duration { return leastForStops }
	return need{cluster.PlanShutdown(s, s.Ups.GetStop(), timeout).Estimate, cluster.PlanShutdown(s, true, timeout).Estimate}
}

// mustStop reports whether the VMs cannot be saved in time, and would shut down sooner.
func (n need) mustStop(runtime time.Duration) bool { return runtime < n.asSet && n.withStops < n.asSet }

// isDue reports whether a shutdown must begin. It leaves as much time again as the estimate, because a battery ends early under load.
func (n need) isDue(runtime, onBattery time.Duration) bool {
	if n.mustStop(runtime) {
		return runtime < max(2*n.withStops, leastForStops)
	}
	return runtime < 2*n.asSet && (onBattery >= flicker || runtime < n.asSet+2*flicker)
}

// isReported takes a runtime of 0 for unknown, so that a UPS without an estimate does not stop the VMs at each flicker. A battery that is
// really empty is also reported as low.
func isReported(runtimeMS *int64) bool { return runtimeMS != nil && *runtimeMS > 0 }

// CheckRuntime adds an alarm to a check if even the full battery would not outlast a shutdown. The pointers are nil if the UPS does not
// report the values.
func CheckRuntime(s *pb.State, check *pb.UpsCheck, chargePercent *int32, runtimeMS *int64) {
	isFull := chargePercent == nil || *chargePercent >= fullCharge
	if check.State == Mains && isFull && isReported(runtimeMS) && *runtimeMS < needOf(s).asSet.Milliseconds() {
		check.Alarms = append(check.Alarms, tooShort)
	}
}
