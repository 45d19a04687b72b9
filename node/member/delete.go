package member

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
)

// FindOnly is Find for irreversible operations: it refuses to choose between directories on several volumes.
func (m *Member) FindOnly(name, volume string) (string, error) {
	found, err := m.Find(name, volume)
	if err != nil || volume != "" || m.Agent.Known(name) {
		return found, err
	}
	var others []string
	m.DB.View(func(s *pb.State) { others = slices.Sorted(maps.Keys(s.Volumes)) })
	for _, other := range others {
		if _, err := m.Find(name, other); err == nil && other != found {
			return "", rpcerr.Invalid(catalog.VMOnTwoVolumes.Err(name, found, other))
		}
	}
	return found, nil
}

// UsedByOthers returns a file in a VM's directory that another VM uses, and that VM.
func (m *Member) UsedByOthers(name, folder string) (path, user string) {
	by, _ := m.Agent.MediaUsers()
	for _, path := range slices.Sorted(maps.Keys(by)) {
		for _, user := range by[path] {
			if user != name && agent.IsBelow(folder, path) {
				return path, user
			}
		}
	}
	return "", ""
}
