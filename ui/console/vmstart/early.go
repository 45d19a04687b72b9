package vmstart

import (
	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// EarlyField asks whether a VM starts before its disks are copied.
var EarlyField = kit.Field{
	Name: "start", Label: "Start it at once", Kind: "tick",
	Hint: "Its disks are copied while it runs. Until that ends, it cannot be migrated or backed up.",
}

// BandwidthField asks for the limit of that copy.
var BandwidthField = kit.RateField(kit.Field{Name: "bandwidth", Label: "Bandwidth of the copy while it runs", Advanced: true}, 0)

// Early reads startAtOnce and copyBandwidth. The task bar shows the copy, so the job does not wait for it.
func Early(in kit.Input) (how *apipb.EarlyStart, flags kit.Command) {
	if !in.Ticked("start") {
		return nil, nil
	}
	rate := in.Rate("bandwidth")
	return &apipb.EarlyStart{NoWait: true, Bandwidth: int64(rate)},
		kit.Command{"--start", "--no-wait"}.When(rate > 0, "--bandwidth", kit.RateValue(rate))
}

// EarlyFact is empty, and so is not shown, if the VM does not start at once.
func EarlyFact(p *kit.Page, how *apipb.EarlyStart) kit.Fact {
	if how == nil {
		return kit.Fact{}
	}
	return kit.Fact{Name: p.T("Startup"), Text: p.T("at once, while its disks are copied")}
}
