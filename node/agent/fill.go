package agent

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/fill"
	"quorate/node/agent/sourcemount"
	"quorate/protection/store"
)

// ReplicasFolder is the directory on a volume that has a store of restore points for each peer.
const ReplicasFolder = fill.ReplicasFolder

// SourceMounts returns what mounts the sources of VMs on this node.
func (a *Agent) SourceMounts() sourcemount.Node {
	return sourcemount.Node{DB: a.DB, RunDir: a.Server.Opt.RunDir}
}

func (a *Agent) filler() fill.Worker {
	return fill.Worker{
		Node: a.ID.NodeID, DB: a.DB, Host: a.Host, Propose: a.Propose, HomeOf: a.HomeOf, Store: a.storeWith,
		Mounts: a.SourceMounts(),
		ReadFrom: func(node uint64) (fill.RemoteRead, func(), error) {
			remote, done, err := a.RemoteTo(node)
			if err != nil {
				return nil, nil, err
			}
			return remote.ImportRead, done, nil
		},
	}
}

func (a *Agent) fillDisks(ctx context.Context, name string) error {
	if a.World.FillDisks != nil {
		return a.World.FillDisks(ctx, name)
	}
	return a.filler().Run(ctx, name)
}

// SetFillKey gives this node the key of the restore point from which a VM's disks are copied.
func (a *Agent) SetFillKey(name, key string) error { return a.filler().SetKey(name, key) }

func (a *Agent) storeWith(ctx context.Context, from *pb.FillSource) (*store.Store, error) {
	return fill.StoreOf(ctx, a.DB, a.Server.Opt, from)
}
