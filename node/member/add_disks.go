package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// DiskNamed finds a disk by its name, ID, serial number or URL.
func DiskNamed(s *pb.State, name string) (*pb.Disk, error) {
	for _, d := range s.Disks {
		if strings.EqualFold(d.Name, name) || IsLUN(name, d.Id, d.Serial, d.Url) {
			return d, nil
		}
	}
	return nil, rpcerr.NotFound(catalog.NoSuchClusterDisk.Err(name))
}

// AddDisks adds one or all of the LUNs that every node sees to the cluster.
func (m *Member) AddDisks(ctx context.Context, which string) (added []*pb.Disk, skipped []string, err error) {
	var nodes []uint64
	names, down := map[uint64]string{}, ""
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			nodes, names[n.Id] = append(nodes, n.Id), n.Name
			if !cluster.Responds(n) {
				down = n.Name
			}
		}
	})
	if down != "" {
		return nil, nil, rpcerr.Refused(catalog.DiskNeedsAllNodes.Err(down))
	}
	seen, err := m.discoverLUNs(ctx, nodes, names, which)
	if err != nil {
		return nil, nil, err
	}
	found := seen.disks
	holds := seen.holds
	skipped = seen.skipped
	ids := make([]string, 0, len(found))
	for id := range found {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b string) int { return strings.Compare(found[a].Url, found[b].Url) })
	for _, id := range ids {
		d := found[id]
		if which != "" && !IsLUN(which, id, d.Serial, d.Url) {
			continue
		}
		if len(d.NodeUrls) < len(nodes) {
			skipped = append(skipped, fmt.Sprintf("%s was not added: only %d of %d nodes see it", d.Url, len(d.NodeUrls), len(nodes)))
			continue
		}
		if which == "" {
			if why := m.checkUnnamedLUN(d, holds[id], seen.overISCSI[id]); why != "" {
				skipped = append(skipped, why)
				continue
			}
		}
		if holds[id] != "" && !m.diskInUse(id) {
			skipped = append(skipped, fmt.Sprintf("%s was added, but it contains %s: to use it for anything else, use --force", d.Url, holds[id]))
		}
		if err := m.addDisk(ctx, d); err != nil {
			return added, skipped, err
		}
		added = append(added, d)
	}
	if which != "" && len(added) == 0 {
		return nil, skipped, rpcerr.NotFound(catalog.LUNNotSeenByAll.Err(which))
	}
	return added, skipped, nil
}

// addDisk records a disk. If it is new, and all nodes reach it through one portal, nodes that are added later log in there too.
func (m *Member) addDisk(ctx context.Context, d *pb.Disk) error {
	portals, hasNewPortal := depend.PortalsOf(d), false
	m.DB.View(func(s *pb.State) {
		hasNewPortal = s.Disks[d.Id] == nil && len(portals) == 1 && !slices.Contains(s.Portals, portals[0])
	})
	if hasNewPortal {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PortalAdd{PortalAdd: &pb.PortalAdd{Portal: portals[0]}}}); err != nil {
			return err
		}
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: d}}})
	return err
}

// seenLUNs is the LUNs that the nodes see. The maps are by ID.
type seenLUNs struct {
	disks     map[string]*pb.Disk
	holds     map[string]string // the contents
	overISCSI map[string]bool   // a node has logged in to a target with the LUN
	skipped   []string
}

// discoverLUNs asks the nodes for their LUNs or, if which names a kernel device, for that device.
func (m *Member) discoverLUNs(ctx context.Context, nodes []uint64, names map[uint64]string, which string) (seenLUNs, error) {
	seen := seenLUNs{disks: map[string]*pb.Disk{}, holds: map[string]string{}, overISCSI: map[string]bool{}}
	hosts := distinctHosts{}
	device := ""
	if san.OfKernel(which) {
		device = which
	}
	for _, id := range nodes {
		luns, err := m.lunsOf(ctx, id, device)
		if err != nil {
			return seen, catalog.LUNListFailed.Err(names[id], err)
		}
		for _, l := range luns {
			key := l.Id
			if key == "" {
				seen.skipped = append(seen.skipped, fmt.Sprintf("%s was not added: it has no identity (VPD page 0x83)", l.Url))
				continue
			}
			seen.overISCSI[key] = seen.overISCSI[key] || !san.OfKernel(l.Url)
			if m.prefersOtherRoute(l, luns, which) {
				continue
			}
			if err := hosts.add(l, names[id]); err != nil {
				return seen, err
			}
			if seen.disks[key] == nil {
				seen.disks[key] = &pb.Disk{
					Id: key, Serial: l.Serial, Size: l.Size, Url: l.Url, Product: strings.TrimSpace(l.Vendor + " " + l.Product),
					NodeUrls: map[uint64]string{},
				}
			}
			seen.disks[key].NodeUrls[id] = l.Url
			if l.Holds != "" {
				seen.holds[key] = l.Holds
			}
		}
	}
	return seen, nil
}

// diskInUse reports whether the cluster already uses a disk, and thus knows its contents.
func (m *Member) diskInUse(disk string) (is bool) {
	m.DB.View(func(s *pb.State) {
		d := s.Disks[disk]
		is = d != nil && d.Role != pb.DiskRole_DISK_ROLE_AVAILABLE
	})
	return is
}

// TargetsSeenBy asks a node, which may be this one, for the targets that it sees, or for one kernel block device.
func (m *Member) TargetsSeenBy(ctx context.Context, id uint64, device string) ([]*apipb.SanTarget, error) {
	if id == m.ID.NodeID {
		list, err := m.Server.Targets(ctx, device)
		return TargetsOf(list), err
	}
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return nil, err
	}
	defer done()
	res, err := r.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{Device: device}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// lunsOf returns the LUNs of targetsOf.
func (m *Member) lunsOf(ctx context.Context, id uint64, device string) ([]*apipb.Lun, error) {
	targets, err := m.TargetsSeenBy(ctx, id, device)
	if err != nil {
		return nil, err
	}
	var out []*apipb.Lun
	var errs []error
	for _, t := range targets {
		if t.Error != "" {
			errs = append(errs, catalog.IscsiTargetWithCause.Err(t.Iqn, t.Error))
		}
		out = append(out, t.Luns...)
	}
	if len(out) == 0 {
		return nil, errors.Join(errs...)
	}
	return out, nil
}
