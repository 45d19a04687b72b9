package member

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/resources/vm"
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

// ToDelete describes what would be deleted with the VM in folder. It refuses to delete files that another VM
// uses.
func (m *Member) ToDelete(name, folder string) (*apipb.VmDeleteResponse, error) {
	if path, user := m.UsedByOthers(name, folder); path != "" {
		return nil, rpcerr.Refused(catalog.UsedPathWouldBeDeleted.Err(user, path, name))
	}
	place := vm.Place{Folder: folder}
	settings, err := vm.Load(folder)
	if err == nil {
		place.Settings = settings
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	} // if the settings cannot be read, all files are listed as foreign
	if err := m.ReachesDisks(place); err != nil {
		return nil, err
	}
	out := &apipb.VmDeleteResponse{Folder: filepath.Clean(folder), Stays: place.DisksElsewhere()}
	if len(place.Annexed()) > 0 {
		users, _ := m.Agent.MediaUsers()
		out.Stays = slices.DeleteFunc(out.Stays, func(path string) bool {
			own := vm.IsAnnexed(folder, path) && len(users[path]) <= 1
			if own {
				out.Disks = append(out.Disks, path)
			}
			return own
		})
	}
	out.Foreign, err = place.Foreign()
	return out, err
}
