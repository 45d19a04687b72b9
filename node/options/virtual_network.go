package options

import (
	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netbridge"
)

var uplinkStates = map[netbridge.Carrier]pb.UplinkState{
	netbridge.HostOnly:    pb.UplinkState_UPLINK_STATE_UNSPECIFIED,
	netbridge.CarrierUp:   pb.UplinkState_UPLINK_STATE_UP,
	netbridge.CarrierLost: pb.UplinkState_UPLINK_STATE_NO_CARRIER,
}

// Bridges returns this node's bridges, and their network names from clusterd.yaml.
func (o Node) Bridges() (*pb.Bridges, error) {
	list, err := netbridge.List()
	if err != nil {
		return nil, err
	}
	out := &pb.Bridges{Networks: o.Networks}
	for _, b := range list {
		out.Bridges = append(out.Bridges, &pb.Bridge{
			Name: b.Name, Up: b.Up, NoVlanFiltering: !b.VLANFiltering, Uplinks: b.Uplinks, UplinkState: uplinkStates[b.Carrier],
		})
	}
	return out, nil
}
