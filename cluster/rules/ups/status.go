package ups

import (
	"fmt"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// The states of a UPS.
const (
	Mains = "mains"
	// Recharging means that the UPS has mains power, but that its battery is still low.
	Recharging     = "recharging"
	Battery        = "battery"
	LowBattery     = "low-battery"
	ForcedShutdown = "forced-shutdown"
)

// Outages describes the states of a power failure.
var Outages = map[string]*message.Entry{
	Battery: catalog.UPSRunsOnBattery, LowBattery: catalog.UPSBatteryIsLow, ForcedShutdown: catalog.UPSForcesShutdown,
}

// Alarms describes the status symbols of a UPS that may not bridge a power failure.
var Alarms = map[string]*message.Entry{
	"ALARM": catalog.UPSReportsAlarm, "BYPASS": catalog.UPSIsBypassed, "LB": catalog.UPSBatteryIsLow, "OFF": catalog.UPSOutputIsOff,
	"OVER": catalog.UPSIsOverloaded, "RB": catalog.UPSBatteryIsWorn, tooShort: catalog.UPSRuntimeIsTooShort,
}

// IsCritical reports whether a state requires a shutdown at once.
func IsCritical(state string) bool { return state == LowBattery || state == ForcedShutdown }

// Interpret converts the status symbols of RFC 9271, section 5.1.
func Interpret(address string, symbols []string) *pb.UpsCheck {
	has := func(symbol string) bool { return slices.Contains(symbols, symbol) }
	check := &pb.UpsCheck{Address: address}
	onBattery := has("OB") && !has("CAL") // a calibration drains the battery although the mains power is there
	switch {
	case has("FSD"):
		check.State = ForcedShutdown
	case onBattery && has("LB"):
		check.State = LowBattery
	case onBattery:
		check.State = Battery
	case !slices.ContainsFunc([]string{"OL", "CAL", "BYPASS", "OFF"}, has):
		check.Fault = fmt.Sprintf("the status %.40q of %s names no source of power: check its driver", strings.Join(symbols, " "), address)
	case has("LB"):
		check.State = Recharging
	default:
		check.State = Mains
	}
	for _, symbol := range symbols {
		if Alarms[symbol] != nil && !slices.Contains(check.Alarms, symbol) {
			check.Alarms = append(check.Alarms, symbol)
		}
	}
	return check
}

// ReportOf returns what a node has reported about the cluster's UPS, or nil if that may be stale.
func ReportOf(s *pb.State, n *pb.Node) *pb.UpsCheck {
	check := n.Checks.GetFound().GetUps()
	isCurrent := n.State == pb.NodeState_NODE_STATE_UP && !n.Unmonitored && n.Checks.GetEpoch() == n.Epoch && !n.Checks.GetExpired()
	if !isCurrent || check.GetAddress() != s.Ups.GetAddress() {
		return nil
	}
	return check
}
