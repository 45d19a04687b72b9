package agent

import (
	"maps"
	"slices"

	"connectrpc.com/connect"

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
	others, err := a.Identities()
	if err != nil {
		return settings, err
	}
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
