package cli

import (
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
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
	return each(s.Nodes, func(n *apipb.NodeInfo) nodeVolumesJSON {
		return nodeVolumesJSON{n.Name, n.State, each(volumes, func(v *apipb.VolumeInfo) volumeAccessJSON {
			out := volumeAccessJSON{Volume: v.Name, State: "detached", Coordinates: v.Coordinator == n.Name}
			if !isPresent(n) {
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

// isPresent reports whether the node is in a state in which its volumes are mounted.
func isPresent(n *apipb.NodeInfo) bool {
	switch n.State {
	case "up", "unmonitored", "draining", "drained", "silent", "isolated", "held":
		return true
	}
	return false
}

func (a *app) printByNode(nodes []nodeVolumesJSON) error {
	if a.asJSON() {
		return a.printJSON(nodes)
	}
	g := grid{head: table.Row{"Node", "Volume", "Access", "Reason", "Coordinator"}}
	for _, n := range nodes {
		for _, v := range n.Volumes {
			g.rows = append(g.rows, row(n.Node, v.Volume, v.State, v.Reason, yesNo(v.Coordinates)))
		}
	}
	a.grid(g)
	return nil
}
