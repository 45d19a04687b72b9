package backups

import (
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
	case network != "":
		if network, err = r.m.NetworkFor(network); err != nil {
			return p, err
		}
	case !req.Disconnected:
		settings, _, _, err := p.Settings()
		if len(settings.Networks) > 0 {
			to.Twin = r.originalOf(to.Name)
		}
		return p, withRPCCode(err)
	}
	to.Isolated = true
	p, err = p.WithSettings(func(s vm.Settings) (vm.Settings, error) {
		if req.Disconnected {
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
