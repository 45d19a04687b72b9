package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// A server's kernel may see LUNs that it never asked for, and that are meant for something else. A non-empty
// kernel LUN therefore becomes a cluster disk only if it is named explicitly.

// newDisks adds the disks of a cluster that is being created, and the LUN that is named as its witness.
func (m *Member) newDisks(ctx context.Context, r *apipb.CreateRequest, tell Teller) error {
	if len(r.Portals) == 0 && !san.OfKernel(r.Witness) && !m.Server.SAN.HasKernelLUNs(ctx) {
		return nil
	}
	added, skipped, err := m.AddDisks(ctx, "")
	if err != nil {
		return err
	}
	var unknown error
	m.DB.View(func(s *pb.State) { _, unknown = DiskNamed(s, r.Witness) })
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
func (m *Member) explainMissingWitness(ctx context.Context, tell Teller) {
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
		targets, _ := m.targetsOf(ctx, id, "")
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

// prefersOtherRoute reports whether a node lists a LUN both through its kernel and through iSCSI, and l is not the
// one to use. The route that the user has named comes first, then the one by which the cluster has the disk, and
// then the kernel's, which is listed in addition only if it has more paths.
func (m *Member) prefersOtherRoute(l *apipb.Lun, all []*apipb.Lun, named string) bool {
	ofKernel := san.OfKernel(l.Url)
	if !slices.ContainsFunc(all, func(o *apipb.Lun) bool { return o.Id == l.Id && san.OfKernel(o.Url) != ofKernel }) {
		return false
	}
	if i := slices.IndexFunc(all, func(o *apipb.Lun) bool { return o.Id == l.Id && IsLUN(named, "", "", o.Url) }); i >= 0 {
		return san.OfKernel(all[i].Url) != ofKernel
	}
	if have := m.disk(l.Id); have != nil {
		return san.OfKernel(have.Url) != ofKernel
	}
	return !ofKernel
}

// AddFormerDisks adds all disks, and explicitly the kernel LUNs that the cluster had before.
func (m *Member) AddFormerDisks(ctx context.Context, former map[string]*pb.Disk) error {
	if _, _, err := m.AddDisks(ctx, ""); err != nil {
		return err
	}
	var faults []error
	for _, id := range slices.Sorted(maps.Keys(former)) {
		if url := former[id].Url; san.OfKernel(url) && m.disk(id) == nil {
			_, _, err := m.AddDisks(ctx, url)
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// disk returns a cluster disk with only its URLs set, or nil if there is no such disk.
func (m *Member) disk(id string) (d *pb.Disk) {
	m.DB.View(func(s *pb.State) {
		if have := s.Disks[id]; have != nil {
			d = &pb.Disk{Url: have.Url, NodeUrls: maps.Clone(have.NodeUrls)}
		}
	})
	return d
}

// checkUnnamedLUN handles a LUN that was discovered rather than named. It returns why a kernel LUN is not
// added, or "". A disk that the cluster already has keeps its URLs, which may be in use or have been chosen.
// overISCSI means that a node has logged in to a target with the LUN, which shows that it is meant for the cluster.
func (m *Member) checkUnnamedLUN(d *pb.Disk, holds string, overISCSI bool) (why string) {
	have := m.disk(d.Id)
	if !slices.ContainsFunc(slices.Collect(maps.Values(d.NodeUrls)), san.OfKernel) && !san.OfKernel(have.GetUrl()) {
		return ""
	}
	if have == nil && holds != "" && !overISCSI {
		return fmt.Sprintf("%s was not added: it contains %s. If it is meant for the cluster, name it: `clusterctl disk add %[1]s`", d.Url, holds)
	}
	if have != nil {
		d.Url = have.Url
		for node := range d.NodeUrls {
			if url := have.NodeUrls[node]; url != "" {
				d.NodeUrls[node] = url
			}
		}
	}
	return ""
}

// distinctHosts refuses an NVMe namespace that two nodes reach with the same host ID. They would be one
// registrant, and neither could stop the other from writing.
type distinctHosts map[[2]string]string

func (h distinctHosts) add(l *apipb.Lun, node string) error {
	if l.HostId == "" {
		return nil
	}
	key := [2]string{l.Id, l.HostId}
	if other := h[key]; other != "" {
		return rpcerr.Refused(catalog.NvmeHostIDShared.Err(other, node, l.Url, l.HostId))
	}
	h[key] = node
	return nil
}
