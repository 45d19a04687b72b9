package localdb

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Trust returns a copy of the database's certificate and key settings.
func (r *Database) Trust() (t *pb.Trust) {
	r.View(func(s *pb.State) { t = proto.CloneOf(s.GetCluster().GetTrust()) })
	return t
}

// Others returns the IDs of all members except self, with nodes that are up first.
func (r *Database) Others(self uint64) (ids []uint64) {
	r.View(func(s *pb.State) {
		ids = slices.DeleteFunc(slices.Sorted(maps.Keys(s.Nodes)), func(id uint64) bool { return id == self })
		slices.SortStableFunc(ids, func(a, b uint64) int { return int(s.Nodes[a].State) - int(s.Nodes[b].State) })
	})
	return ids
}

// Knows returns an error if the node is not in the local database.
func (r *Database) Knows(node uint64) (err error) {
	r.View(func(s *pb.State) {
		members := trust.Members{Next: s.NextNode}
		if s.Nodes[node] != nil {
			members.Keys = map[uint64][]byte{node: nil}
		}
		err = members.Known(node)
	})
	return err
}

// Allowed returns an error if the database's format does not support the command yet. Call it before doing
// any work for the command.
func (r *Database) Allowed(cmd *pb.Command) error {
	var early error
	r.View(func(s *pb.State) { early = cluster.Allowed(s, cmd) })
	if early != nil {
		return refusal(message.OfError(early))
	}
	return nil
}

// CheckUpgraded returns an error while the database awaits its upgrade from an older release (cluster.AwaitsUpgrade).
func (r *Database) CheckUpgraded() (err error) {
	r.View(func(s *pb.State) {
		if cluster.AwaitsUpgrade(s) {
			err = refusal(catalog.RefusedUntilUpgrade.With(cluster.UpgradeWaitsFor(s)))
		}
	})
	return err
}

func refusal(why message.Text) error {
	return &RefusedError{&pb.Result{Code: pb.Code_CODE_REFUSED, Message: why.String(), CodedMessage: messagepb.Of(why)}}
}
