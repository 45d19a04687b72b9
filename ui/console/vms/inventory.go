package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/kit"
)

func inventoryClient(server *kit.Server) apipbconnect.InventoryServiceClient {
	return apipbconnect.NewInventoryServiceClient(server.TransportOf(kit.User{Role: access.Reader}), "http://clusterd")
}

// vmInventory returns the VMs on the volumes that the user may see.
func vmInventory(a kit.Request) (visible []*apipb.VmInventoryEntry) {
	all := kit.CachedForAll(a.Server, func(ctx context.Context) *apipb.VmInventoryResponse {
		res, _ := kit.Message(inventoryClient(a.Server).VmInventory(ctx, connect.NewRequest(&apipb.VmInventoryRequest{})))
		return res // on error, pages have no descriptions and templates
	})
	for _, e := range all.GetMachines() {
		if a.User.Caller().RoleFor(e.Tags).Includes(access.Reader) {
			visible = append(visible, e)
		}
	}
	return visible
}

// fetchVMUsage returns the usage of the running VMs by name. It is empty if the call fails.
func fetchVMUsage(server *kit.Server, ctx context.Context) map[string]*apipb.VmUsageInfo {
	res, _ := kit.Message(inventoryClient(server).VmUsage(ctx, connect.NewRequest(&apipb.VmUsageRequest{})))
	byName := map[string]*apipb.VmUsageInfo{}
	for _, u := range res.GetMachines() {
		byName[u.Name] = u
	}
	return byName
}

func vmUsage(server *kit.Server) map[string]*apipb.VmUsageInfo {
	return kit.CachedForAll(server, func(ctx context.Context) map[string]*apipb.VmUsageInfo { return fetchVMUsage(server, ctx) })
}

// vmBackupStandings returns the backup status of each VM for which it is known, by name.
func vmBackupStandings(server *kit.Server) map[string]*apipb.BackupStanding {
	all := kit.CachedForAll(server, func(ctx context.Context) *apipb.BackupStatusResponse {
		res, _ := kit.Message(server.Client(kit.User{Role: access.Reader}).BackupStatus(ctx, connect.NewRequest(&apipb.BackupStatusRequest{})))
		return res
	})
	byName := make(map[string]*apipb.BackupStanding, len(all.GetMachines()))
	for _, b := range all.GetMachines() {
		byName[b.Machine] = b
	}
	return byName
}

// vmCPUPercent returns the share of its vCPUs that a VM uses. QEMU's own threads are included, so it is capped.
func vmCPUPercent(g *apipb.GroupInfo, u *apipb.VmUsageInfo) int64 {
	return min(100, (u.GetUse().GetCpuMilli()/int64(max(1, g.Cpus))+5)/10)
}
