package options

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/netbridge"
)

// Bridges returns this node's bridges, and their network names from clusterd.yaml.
func (o Node) Bridges() (*pb.Bridges, error) {
	list, err := netbridge.List()
	if err != nil {
		return nil, err
	}
	out := &pb.Bridges{Networks: o.Networks}
	for _, b := range list {
		out.Bridges = append(out.Bridges, &pb.Bridge{Name: b.Name, Up: b.Up, NoVlanFiltering: !b.VLANFiltering})
	}
	return out, nil
}
