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

// CheckName refuses the name of a standby replica for anything but that replica's VM, identified by uuid.
// Another VM would be mistaken for the replica's stale copy: it would neither start nor be backed up, and
// would block a failover.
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
		// Right after a failover no restore point has arrived yet, and earlier versions did not record the
		// UUID of the copy that they removed.
		known := cmp.Or(storedUUID(ctx, st, name), r.RemovedUuid)
		if strings.EqualFold(known, uuid) || known == "" && r.LocalNewest {
			return nil
		}
	}
	return rpcerr.Refusedf("the name %s is taken by the replica of a VM of the cluster %s: "+
		"use another name, or end that replication with `clusterctl replica disable %s`", taken, p.Name, shell.Quote(taken))
}
