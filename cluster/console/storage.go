package console

import (
	"slices"

	"quorate/cluster/api/apipb"
)

type storageView struct {
	Nodes []string
	Ways  map[string]map[string]*apipb.VolumeOnNode // by volume and node
}

func storage(a asked) error {
	v := &storageView{Ways: map[string]map[string]*apipb.VolumeOnNode{}}
	for _, n := range a.Status.Nodes {
		v.Nodes = append(v.Nodes, n.Name)
	}
	for _, volume := range a.Status.Volumes {
		v.Ways[volume.Name] = map[string]*apipb.VolumeOnNode{}
		for _, on := range volume.On {
			v.Ways[volume.Name][on.Node] = on
		}
	}
	a.Health = health{Sign: "well", Title: a.T("All volumes are well.")}
	for _, p := range a.Status.Problems {
		if slices.Contains([]string{"volume", "path", "space"}, p.Kind) {
			a.Health = health{Sign: "risk", Title: sentence(p.Text), Texts: []string{p.Means, p.Remedy}}
			break
		}
	}
	a.offer("volume", "quorum")
	a.View = v
	return nil
}
