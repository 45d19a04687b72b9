package member

import (
	"fmt"
	"maps"
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// A server's kernel may see LUNs that it never asked for, and that are meant for something else. A non-empty
// kernel LUN therefore becomes a cluster disk only if it is named explicitly.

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
	if have := m.DiskURLs(l.Id); have != nil {
		return san.OfKernel(have.Url) != ofKernel
	}
	return !ofKernel
}

// DiskURLs returns a cluster disk with only its URLs set, or nil if there is no such disk.
func (m *Member) DiskURLs(id string) (d *pb.Disk) {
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
	have := m.DiskURLs(d.Id)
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
