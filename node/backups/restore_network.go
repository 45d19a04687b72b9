package backups

import (
	"strings"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// connectAsAsked gives a restored VM the NICs that the request asks for. They are changed before the VM exists, so that a crash
// cannot leave a copy on the network of its original.
func (r reading) connectAsAsked(p vm.FromPoint, req *apipb.BackupRestoreRequest, to *apipb.BackupUpdate) (_ vm.FromPoint, err error) {
	network := req.Network
	switch {
	case network != "" && req.Disconnected:
		return p, rpcerr.Invalid(catalog.DisconnectedAndNetwork.Err(network))
	case req.Connected && (network != "" || req.Disconnected):
		return p, rpcerr.Invalid(catalog.ConnectedAndOtherChoice.Err())
	case network != "":
		if network, err = r.m.NetworkFor(network); err != nil {
			return p, err
		}
	case !req.Disconnected:
		settings, err := p.Original()
		if err != nil || len(settings.Networks) == 0 {
			return p, withRPCCode(err)
		} else if req.Connected {
			to.Twin = r.originalOf(to.Name)
			return p, nil
		} else if r.originalOf(to.Name) == "" && !r.existsElsewhere(settings.UUID, p.Folder) {
			return p, nil
		}
	}
	to.Isolated = true
	p, err = p.WithSettings(func(s vm.Settings) (vm.Settings, error) {
		if network == "" {
			return changes.Disconnect(s), nil
		}
		return changes.Isolate(s, network)
	})
	return p, withRPCCode(err)
}

// originalOf returns the VM of the restore point, if it exists beside the restored one.
func (r reading) originalOf(restored string) (name string) {
	r.m.DB.View(func(s *pb.State) {
		if restored != r.Machine {
			name = s.Groups[r.Machine].GetName()
		}
	})
	return name
}

// existsElsewhere reports whether the VM with a UUID is in another directory than the given one, as after a rename. A VM that is
// replaced by its own restore point does not. It may be on a volume that does not respond.
func (r reading) existsElsewhere(uuid, folder string) (exists bool) {
	all := r.m.Agent.Inventory()
	exists = len(all.Silent) > 0
	for _, p := range all.Places {
		if strings.EqualFold(p.UUID, uuid) && p.Folder == folder {
			return false
		}
		exists = exists || strings.EqualFold(p.UUID, uuid)
	}
	return exists
}
