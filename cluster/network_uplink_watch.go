package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
)

const (
	// flapWindow is the time after the return of a carrier in which another loss marks the uplink as flapping.
	flapWindow = 2 * time.Minute
	// flapHold is how long a flapping uplink must keep its carrier before it is reported as working. It is far below
	// UplinkPatience: after the restart of a switch, a node that saw its port flap recovers before another becomes a target.
	flapHold = 20 * time.Second
)

// UplinkWatch adds to a node's bridges what a single poll cannot see: that an uplink was removed, or flaps. The zero
// value is ready for use.
type UplinkWatch struct {
	carriers map[string]carrierHistory // by bridge
}

type carrierHistory struct {
	isLost, flaps bool
	// returned is when the carrier last came back.
	returned time.Time
}

// Complete changes the bridges in facts, which the node has just polled. now is monotonic.
func (w *UplinkWatch) Complete(s *pb.State, node uint64, facts *pb.NodeFacts, now time.Time) {
	previous := w.carriers
	w.carriers = map[string]carrierHistory{}
	for _, b := range facts.GetBridges().GetBridges() {
		if former := formerUplinks(s, node, facts, b.Name); len(b.Uplinks) == 0 && len(former) > 0 {
			b.Uplinks, b.UplinkState = append(b.Uplinks, former...), pb.UplinkState_UPLINK_STATE_REMOVED
		}
		history := previous[b.Name].next(isCutOff(b), now)
		if history.flaps && hasWorkingUplink(b) {
			b.UplinkState = pb.UplinkState_UPLINK_STATE_FLAPPING
		}
		w.carriers[b.Name] = history
	}
}

func (h carrierHistory) next(isLost bool, now time.Time) carrierHistory {
	switch {
	case isLost && !h.isLost:
		h.flaps = !h.returned.IsZero() && now.Sub(h.returned) < flapWindow
	case !isLost && h.isLost:
		h.returned = now
	case !isLost && now.Sub(h.returned) >= flapHold:
		h.flaps = false
	}
	h.isLost = isLost
	return h
}

// formerUplinks returns the uplinks in a node's last report of a bridge. They are in the database, so a restart of
// clusterd does not make a bridge host-only. Nor does a reboot after which a NIC is dead or renamed, as long as another
// node's bridge of that name still has an uplink.
func formerUplinks(s *pb.State, node uint64, facts *pb.NodeFacts, bridge string) []string {
	reported := s.Nodes[node].GetFacts()
	isExpected := reported.GetBootId() == facts.BootId
	for id, other := range s.Nodes {
		b := bridgeNamed(other.Facts.GetBridges(), bridge)
		isExpected = isExpected || id != node && len(b.GetUplinks()) > 0 && b.UplinkState != pb.UplinkState_UPLINK_STATE_REMOVED
	}
	if !isExpected {
		return nil
	}
	return bridgeNamed(reported.GetBridges(), bridge).GetUplinks()
}
