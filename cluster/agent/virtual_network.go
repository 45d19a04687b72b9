package agent

import (
	"cmp"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// NetworkAt is cluster.NetworkAt of this node, as it is now.
func (a *Agent) NetworkAt(network string) (there bool, why string, err error) {
	have, err := a.Server.Opt.Bridges()
	if err != nil {
		return false, "", err
	}
	a.DB.View(func(s *pb.State) { there, why = cluster.NetworkAt(s, s.Nodes[a.ID.NodeID], have, network) })
	return there, why, nil
}

// bridge is this node's for a network of machines.
func (a *Agent) bridge(network string) (bridge string, err error) {
	there, why, err := a.NetworkAt(network)
	if err != nil {
		return "", err
	}
	if !there {
		return "", errors.New(why)
	}
	if why != "" {
		a.Log.Warn("the network of a machine has a problem", zap.String("why", why))
	}
	a.DB.View(func(s *pb.State) {
		bridge = cluster.BridgeFor(s, a.ID.NodeID, &pb.Bridges{Networks: a.Server.Opt.Networks}, network)
	})
	return bridge, nil
}

// vlans returns the VLANs of a network.
func (a *Agent) vlans(network string) (untagged uint32, trunk []uint32) {
	a.DB.View(func(s *pb.State) { untagged, trunk = cluster.VLANsOf(s, network) })
	return untagged, trunk
}

// Replug connects the NICs of the VMs that run here to the current bridges and VLANs of their virtual networks.
func (a *Agent) Replug() {
	bridges := map[string]string{}
	a.DB.View(func(s *pb.State) {
		for name := range s.VirtualNetworks {
			bridges[name] = cluster.BridgeFor(s, a.ID.NodeID, nil, name)
		}
	})
	done, err := a.Host.Replug(a.Ctx, bridges)
	for _, d := range done {
		a.Log.Info("a running machine's network card was reconnected", zap.String("card", d))
	}
	a.complain("to connect NICs to their bridges and VLANs", err)
}

// NetworksOf are what a machine's cards are plugged into.
func NetworksOf(s vm.Settings) (out []string) {
	for _, n := range s.Networks {
		out = append(out, n.Name)
	}
	return out
}

// bridgesBefore are they of a node that is no member yet.
func bridgesBefore(b *apipb.Bridges) *pb.Bridges {
	if b == nil {
		return nil
	}
	out := &pb.Bridges{}
	for _, br := range b.Bridges {
		out.Bridges = append(out.Bridges, &pb.Bridge{Name: br.Name, Up: br.Up})
	}
	return out
}

// NotDirect refuses a volume that this node does not reach by itself.
func NotDirect(volume, state string) error {
	if state == "direct" {
		return nil
	}
	return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is %s on this node now: see `clusterctl csv list`, and run this command on another node", volume, cmp.Or(state, "not mounted")))
}

// CardsOf is what a machine with these settings needs of its node beside memory and processors.
func CardsOf(s vm.Settings) *pb.Cards {
	return &pb.Cards{Networks: NetworksOf(s), Hardware: s.Emulated()}
}
