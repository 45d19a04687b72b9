package vms

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/node/observe"
)

// VmInventory implements the service.
func (h *Handlers) VmInventory(
	context.Context, *connect.Request[apipb.VmInventoryRequest],
) (*connect.Response[apipb.VmInventoryResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.VmInventoryResponse{}
	for _, p := range m.Agent.Inventory().Places {
		res.Machines = append(res.Machines, &apipb.VmInventoryEntry{
			Name: p.Name, Volume: filepath.Base(filepath.Dir(p.Folder)), Tags: p.Tags, Template: p.Template,
			Description: p.Description, MemoryMib: uint64(p.MemoryMiB), Cpus: uint32(p.CPUs),
		})
	}
	return connect.NewResponse(res), nil
}

// VmUsage implements the service.
func (h *Handlers) VmUsage(
	ctx context.Context, _ *connect.Request[apipb.VmUsageRequest],
) (*connect.Response[apipb.VmUsageResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	var nodes []uint64
	owners := map[string]uint64{}
	m.DB.View(func(db *pb.State) {
		for id, n := range db.Nodes {
			if cluster.Responds(n) {
				nodes = append(nodes, id)
			}
		}
		for name, g := range db.Groups {
			owners[name] = g.Owner
		}
	})
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout+observe.TrafficTimeout)
	defer cancel()
	loads := make([]*apipb.LoadResponse, len(nodes))
	var work sync.WaitGroup
	for i, id := range nodes {
		work.Go(func() {
			loads[i], _ = m.CallOn(ctx, id, apipbconnect.NodeServiceClient.Load, &apipb.LoadRequest{Traffic: true})
		})
	}
	work.Wait()
	res := &apipb.VmUsageResponse{}
	for i, load := range loads {
		for name, use := range load.GetMachines() {
			if owners[name] == nodes[i] { // during a migration, two nodes have a process for the VM
				res.Machines = append(res.Machines, &apipb.VmUsageInfo{Name: name, Use: use, Traffic: load.Traffic[name]})
			}
		}
	}
	slices.SortFunc(res.Machines, func(a, b *apipb.VmUsageInfo) int { return strings.Compare(a.Name, b.Name) })
	return connect.NewResponse(res), nil
}
