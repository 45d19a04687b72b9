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

// CheckNotUsedByOthers refuses a change of a VM's directory if another VM uses, or may use, a file in it. refusal says what is wrong
// with such a use.
func (m *Member) CheckNotUsedByOthers(name, folder string, refusal func(user, path string) error) error {
	users, incomplete := m.Agent.FileUsers(name)
	for _, path := range slices.Sorted(maps.Keys(users)) {
		if agent.IsBelow(folder, path) {
			return rpcerr.Refused(refusal(users[path][0], path))
		}
	}
	return incomplete
}
