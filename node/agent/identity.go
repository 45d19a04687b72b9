package agent

import (
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
)

// Identified loads the settings of a VM that is to be added, and checks that it shares no disk, UUID or MAC
// address with another VM of the cluster. If renew is set, the VM first gets a new identity.
func (a *Agent) Identified(name, folder string, renew bool) (vm.Settings, error) {
	settings, err := vm.Load(folder)
	if err != nil {
		return settings, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	others := a.Machines()
	delete(others, name)
	names := slices.Sorted(maps.Keys(others))
	for _, other := range names { // checked first, because a new identity does not resolve a shared disk
		if disk := (vm.Place{Settings: settings, Folder: folder}).SharedDisk(others[other]); disk != "" {
			return settings, rpcerr.Refused(catalog.DiskSharedWithVM.Err(name, disk, other, vm.SettingsPath(folder)))
		}
	}
	if renew && !a.Known(name) {
		if err := vm.RenewIdentity(folder); err != nil {
			return settings, connect.NewError(connect.CodeFailedPrecondition, err)
		}
		if settings, err = vm.Load(folder); err != nil {
			return settings, err
		}
	}
	for _, other := range names {
		if both := (vm.Place{Settings: settings, Folder: folder}).Shares(others[other]); both != "" {
			return settings, rpcerr.Refused(catalog.IdentityDuplicate.Err(name, both, other))
		}
	}
	return settings, nil
}

// Known reports whether the cluster has a VM or group with this name.
func (a *Agent) Known(name string) (there bool) {
	a.DB.View(func(s *pb.State) { there = s.Groups[name] != nil })
	return there
}

// settingsTimeout limits the time to read the VM settings on one volume.
const settingsTimeout = 10 * time.Second

// Machines returns the settings of all highly available VMs, by name. VMs on volumes that do not respond on
// this node are omitted.
func (a *Agent) Machines() map[string]vm.Place {
	type found struct {
		volume string
		read   map[string]vm.Place
	}
	folders := map[string]map[string]string{} // by volume and VM
	a.DB.View(func(s *pb.State) {
		for _, g := range s.Groups {
			if state := s.Volumes[g.Volume].GetStatus()[a.ID.NodeID].GetState(); g.Type == cluster.TypeVM &&
				(state == "direct" || state == "redirected") {
				if folders[g.Volume] == nil {
					folders[g.Volume] = map[string]string{}
				}
				folders[g.Volume][g.Name] = a.Folder(g.Volume, g.Folder)
			}
		}
	})
	results := make(chan found, len(folders)) // buffered, so that a late goroutine does not block
	for volume, machines := range folders {
		go func() {
			read := map[string]vm.Place{}
			for name, folder := range machines {
				s, err := vm.Load(folder)
				if err != nil {
					a.Log.Warn("cannot read the settings of a VM", zap.String("machine", name), zap.Error(err))
					continue
				}
				read[name] = vm.Place{Settings: s, Folder: folder}
			}
			results <- found{volume, read}
		}()
	}
	all, late := map[string]vm.Place{}, time.After(settingsTimeout)
	for len(folders) > 0 {
		select {
		case f := <-results:
			maps.Copy(all, f.read)
			delete(folders, f.volume)
		case <-late:
			a.Log.Warn("volumes do not respond, so the settings of their VMs are unknown", zap.Strings("volumes", slices.Sorted(maps.Keys(folders))))
			return all
		}
	}
	return all
}
