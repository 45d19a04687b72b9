package storage

import (
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

// volumeAccessJSON is how one node accesses one volume.
type volumeAccessJSON struct {
	Volume      string `json:"volume"`
	State       string `json:"state"`
	Reason      string `json:"reason"`
	Coordinates bool   `json:"coordinates"`
}

// nodeVolumesJSON describes a node and how it accesses each volume.
type nodeVolumesJSON struct {
	Node    string             `json:"node"`
	State   string             `json:"state"`
	Volumes []volumeAccessJSON `json:"volumes"`
}

// byNode lists how each node accesses the volumes. A volume that a node does not report is not mounted there.
func byNode(s *apipb.StatusResponse, volumes []*apipb.VolumeInfo) []nodeVolumesJSON {
	return kit.Map(s.Nodes, func(n *apipb.NodeInfo) nodeVolumesJSON {
		return nodeVolumesJSON{n.Name, n.State, kit.Map(volumes, func(v *apipb.VolumeInfo) volumeAccessJSON {
			out := volumeAccessJSON{Volume: v.Name, State: "detached", Coordinates: v.Coordinator == n.Name}
			if !kit.MountsVolumes(n) {
				out.Reason = "the node is " + n.State
			}
			for _, on := range v.On {
				if on.Node == n.Name {
					out.State, out.Reason = on.State, on.Reason
				}
			}
			return out
		})}
	})
}

func printByNode(a *kit.App, nodes []nodeVolumesJSON) error {
	if a.WantsJSON() {
		return a.PrintJSON(nodes)
	}
	g := kit.Grid{Head: table.Row{"Node", "Volume", "Access", "Reason", "Coordinator"}}
	for _, n := range nodes {
		for _, v := range n.Volumes {
			g.Rows = append(g.Rows, kit.Row(n.Node, v.Volume, v.State, v.Reason, kit.YesNo(v.Coordinates)))
		}
	}
	a.PrintGrid(g)
	return nil
}
