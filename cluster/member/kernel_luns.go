package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/disk/san"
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
	tell.Say("disks", "%d disks that every node sees", len(added))
	for _, s := range skipped {
		tell.Warn("disks", "%s", s)
	}
	return nil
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
// added, or "". A disk that the cluster already has keeps its URLs, which may be in use.
func (m *Member) checkUnnamedLUN(d *pb.Disk, holds string) (why string) {
	if !slices.ContainsFunc(slices.Collect(maps.Values(d.NodeUrls)), san.OfKernel) {
		return ""
	}
	have := m.disk(d.Id)
	if have == nil && holds != "" {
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
		return rpcerr.Refusedf(
			"%s and %s reach %s with the same NVMe host ID %s, so neither could be fenced: write a new one to /etc/nvme/hostid on one of them, "+
				"and connect again", other, node, l.Url, l.HostId)
	}
	h[key] = node
	return nil
}
