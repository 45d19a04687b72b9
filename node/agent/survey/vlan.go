package survey

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/network/netbridge"
)

// bridges returns the VLAN and STP settings of this node's bridges.
func bridges() (out []*apipb.SurveyedBridge) {
	all, _ := netbridge.List() // the check of virtual networks reports a node that cannot list its bridges
	tree, _ := netbridge.ReadSpanningTree()
	// Only bridges in use are of interest: libvirt's idle virbr0 has STP too.
	delays := map[string]time.Duration{}
	for _, port := range tree.Ports {
		delays[port.Bridge] = tree.Delays[port.Bridge]
	}
	for _, b := range all {
		out = append(out, &apipb.SurveyedBridge{
			Name: b.Name, VlanFiltering: b.VLANFiltering, GuestVlans: b.GuestVLANs, StpDelayMs: uint32(delays[b.Name].Milliseconds()),
		})
	}
	return out
}

// ProbeVLANs runs this node's part of a VLAN test.
func ProbeVLANs(ctx context.Context, r *apipb.ProbeVlansRequest) (*connect.Response[apipb.ProbeVlansResponse], error) {
	probe := netbridge.Probe{
		Session: r.Session, Node: r.Sender, Bridge: r.Bridge, VLANs: r.Vlans, Duration: time.Duration(r.DurationMs) * time.Millisecond,
	}
	if err := probe.Validate(); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	results, err := probe.Run(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	res := &apipb.ProbeVlansResponse{}
	for _, result := range results {
		out := &apipb.ProbedInterface{Name: result.Name, Uplink: result.Uplink, Mistagged: result.Mistagged, Diverted: result.Diverted}
		if result.Err != nil {
			out.Error = result.Err.Error()
		}
		for sender, ids := range result.Received {
			out.Received = append(out.Received, &apipb.ReceivedProbes{Sender: sender.Node, Interface: sender.Interface, Vlans: ids})
		}
		res.Interfaces = append(res.Interfaces, out)
	}
	return connect.NewResponse(res), nil
}
