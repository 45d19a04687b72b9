package notify

import (
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

func TestLostUplinkIsOneIncident(t *testing.T) {
	x := newSite(t)
	n, bridge := x.s.Nodes[2], &pb.Bridge{Name: "vms", Up: true, UplinkState: pb.UplinkState_UPLINK_STATE_NO_CARRIER}
	x.s.Cluster.Format = cluster.OutageFormat
	x.s.VirtualNetworks = map[string]*pb.VirtualNetwork{"LAN": {Name: "LAN", Bridge: "vms"}}
	n.Facts.Bridges = &pb.Bridges{Bridges: []*pb.Bridge{bridge}}
	x.event(cluster.Warning, "s2", catalog.UplinkLost.With("s2", "LAN", cluster.UplinkFault(x.s, n, "LAN")))
	x.pass(5 * time.Minute)
	n.UplinkSetbacks = map[string]*pb.Setback{"web": {Times: 1, To: 1}}
	x.event(cluster.Warning, "web", catalog.MigrationEnded.With("web", "s1", catalog.StaysOnNode.With("s2"), message.Plain("it cannot load")))
	x.pass(time.Hour)
	x.want("[prod] warning: s2 has lost the VM network LAN")
	bridge.UplinkState = pb.UplinkState_UPLINK_STATE_UP
	x.pass(time.Hour)
	x.want("[prod] resolved: s2 has lost the VM network LAN")
}
