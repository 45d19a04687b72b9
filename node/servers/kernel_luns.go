package servers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/san"
	"quorate/node/member"
)

// newDisks adds the disks of a cluster that is being created, and the LUN that is named as its witness.
func newDisks(ctx context.Context, m *member.Member, r *apipb.CreateRequest, tell member.Teller) error {
	if len(r.Portals) == 0 && !san.OfKernel(r.Witness) && !m.Server.SAN.HasKernelLUNs(ctx) {
		return nil
	}
	added, skipped, err := m.AddDisks(ctx, "")
	if err != nil {
		return err
	}
	var unknown error
	m.DB.View(func(s *pb.State) { _, unknown = member.DiskNamed(s, r.Witness) })
	if r.Witness != "" && unknown != nil {
		named, _, err := m.AddDisks(ctx, r.Witness)
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound { // reported later, when the witness is chosen
			return err
		}
		for _, d := range named {
			added = append(slices.DeleteFunc(added, func(a *pb.Disk) bool { return a.Id == d.Id }), d)
			skipped = slices.DeleteFunc(skipped, func(s string) bool { return strings.HasPrefix(s, d.Url+" ") })
		}
	}
	tell.Say("disks", "disks that every node sees: %d", len(added))
	for _, s := range skipped {
		tell.Warn("disks", "%s", s)
	}
	return nil
}

// explainMissingWitness warns of the LUNs that the nodes' kernels have but do not offer, if the cluster needs a
// witness. The errors of the nodes are left out, because AddDisks reports them.
func explainMissingWitness(ctx context.Context, m *member.Member, tell member.Teller) {
	var nodes []uint64
	names := map[uint64]string{}
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			nodes, names[n.Id] = append(nodes, n.Id), n.Name
		}
	})
	if len(nodes)%2 == 1 {
		return
	}
	withheld := false
	for _, id := range nodes {
		targets, _ := m.TargetsSeenBy(ctx, id, "")
		for _, t := range targets {
			for _, why := range t.Withheld {
				withheld = true
				tell.Warn("quorum", "%s does not offer %s", names[id], why)
			}
		}
	}
	if withheld {
		tell.Warn("quorum", "the cluster has no witness: when every node offers a LUN for it, run `clusterctl disk add`, and then "+
			"`clusterctl quorum set node-and-disk-majority`")
	}
}

// addFormerDisks adds all disks, and explicitly the kernel LUNs that the cluster had before.
func addFormerDisks(ctx context.Context, m *member.Member, former map[string]*pb.Disk) error {
	if _, _, err := m.AddDisks(ctx, ""); err != nil {
		return err
	}
	var faults []error
	for _, id := range slices.Sorted(maps.Keys(former)) {
		if url := former[id].Url; san.OfKernel(url) && m.DiskURLs(id) == nil {
			_, _, err := m.AddDisks(ctx, url)
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}
