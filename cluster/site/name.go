package site

import (
	"cmp"
	"context"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/resources"
)

// CheckName refuses to give the name of a standby replica to anything but the VM of that replica, which has the UUID uuid. Another VM
// would pass for its stale copy: it would neither start nor be backed up, and would be in the way of a failover.
func CheckName(ctx context.Context, m *member.Member, name, uuid string) error {
	var taken string
	m.DB.View(func(s *pb.State) {
		for have, r := range s.Replicas {
			if r.Role == pb.ReplicaRole_REPLICA_ROLE_STANDBY && s.Groups[have] == nil && resources.SameLabel(have, name) {
				taken = have
			}
		}
	})
	if taken == "" {
		return nil
	}
	r, p, err := replicaOf(m, taken)
	if err != nil {
		return err
	}
	if uuid != "" && taken == name {
		if strings.EqualFold(r.RemovedUuid, uuid) {
			return nil
		}
		st, err := storeOf(ctx, m, p)
		if err != nil {
			return rpcerr.Refusedf("%s is the name of a replica from the cluster %s, which cannot be read now: %s", name, p.Name, errorMessage(err))
		}
		// No point has arrived yet after a failover, and an earlier version did not record the UUID of the copy that it removed.
		known := cmp.Or(storedUUID(ctx, st, name), r.RemovedUuid)
		if strings.EqualFold(known, uuid) || known == "" && r.LocalNewest {
			return nil
		}
	}
	return rpcerr.Refusedf("the name %s is taken by the replica of a VM of the cluster %s: use another name, or end that replication with `clusterctl replica disable %s`", taken, p.Name, shell.Quote(taken))
}
