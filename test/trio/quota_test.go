package trio

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func createOf(name, tag string, memoryMiB int64) *apipb.VmCreateRequest {
	hardware := &apipb.VmHardware{Tags: []string{tag}}
	return &apipb.VmCreateRequest{Name: name, MemoryMib: memoryMiB, Cpus: 1, DiskSize: 1 << 20, Hardware: hardware}
}

func sizeChange(name string, set *apipb.VmSet) *apipb.VmChangeRequest {
	return &apipb.VmChangeRequest{Name: name, Change: &apipb.VmChangeRequest_Set{Set: set}}
}

func (c teams) quotas(user *client.Client) []*apipb.QuotaInfo {
	res, err := user.Quotas.QuotaList(c.t.Context(), connect.NewRequest(&apipb.QuotaListRequest{}))
	c.must(nil, err)
	return res.Msg.Quotas
}

// freezeQuota sets the quota of blue to what its VMs take now.
func (c teams) freezeQuota() {
	mustCall(c.t, c.Nodes[0], &apipb.QuotaSetRequest{Tag: "blue"})
	now := c.quotas(c.blue)[0]
	mustCall(c.t, c.Nodes[0], &apipb.QuotaSetRequest{Tag: "BLUE", MemoryMib: &now.UsedMemoryMib, Cpus: &now.UsedCpus, Disk: &now.UsedDisk})
}

func (c teams) exceeds(requests ...proto.Message) {
	c.t.Helper()
	for _, request := range requests {
		if err := c.as(c.blue, request); connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "quota") {
			c.t.Errorf("%T(%v) = %v, want it refused because of the quota", request, request, err)
		}
	}
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	c := withTeams(t, newBackupBench(t))
	everyWayToGrowIsCounted(c)
	unknownSizeIsRefused(c)
	priorityIsLimited(c)
	parallelCallsShareTheRest(c)
	if got := c.quotas(c.blue); len(got) != 1 || got[0].Tag != "blue" {
		t.Errorf("blue sees the quotas %v, want only its own", got)
	}
	mustCall(t, c.Nodes[0], &apipb.QuotaRemoveRequest{Tag: "Blue"})
	c.do(c.blue, createOf("free", "blue", 4096))
}

func everyWayToGrowIsCounted(c teams) {
	point := c.blueVM("web")
	addDisk := &apipb.VmChangeRequest{Name: "web", Change: &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20}}}
	c.do(c.blue, addDisk, createOf("old", "blue", 64), &apipb.VmDeleteRequest{Name: "old"}, &apipb.VmChangeRequest{
		Name: "web", Change: &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: "disk1", Delete: true}},
	})
	c.do(c.blue, createOf("other", "blue", 64), &apipb.VmAddRequest{Name: "other"})
	c.freezeQuota()
	c.exceeds(
		createOf("huge", "blue", 4<<20),
		&apipb.VmCloneRequest{Name: "web", NewName: "clone"},
		sizeChange("web", &apipb.VmSet{MemoryMib: new(int64(4096))}),
		sizeChange("web", &apipb.VmSet{Cpus: new(int32(2))}),
		addDisk,
		&apipb.VmChangeRequest{Name: "web", Change: &apipb.VmChangeRequest_GrowDisk{GrowDisk: &apipb.VmDiskGrow{Disk: "disk0", Size: 1 << 30}}},
		&apipb.CheckpointCreateRequest{Name: "web"},
		&apipb.BackupRestoreRequest{Point: pointOf("web", point), NewName: "copy"},
		&apipb.BackupRestoreRequest{Point: pointOf("web", point), NewName: "other", Disk: "disk0.raw"},
		&apipb.TrashRestoreRequest{Entry: "old"},
		&apipb.TrashRestoreRequest{Entry: c.trashOf(c.blue, "web", "disk")[0]},
	)
	// What takes nothing more is allowed, and an administrator of the cluster can exceed the quota.
	c.do(c.blue, &apipb.BackupRestoreRequest{Point: pointOf("web", point), Replace: true})
	c.do(c.blue, sizeChange("web", &apipb.VmSet{Description: new("x")}))
	c.do(c.blue, &apipb.VmDeleteRequest{Name: "other"}, &apipb.TrashRestoreRequest{Entry: "old"})
	c.do(c.root, createOf("granted", "blue", 256), &apipb.VmAddRequest{Name: "granted"}, &apipb.VmStartRequest{Name: "granted", Wait: true})

	// A running VM keeps its memory until it stops.
	c.freezeQuota()
	c.do(c.blue, sizeChange("granted", &apipb.VmSet{MemoryMib: new(int64(64))}))
	c.exceeds(sizeChange("web", &apipb.VmSet{MemoryMib: new(int64(128))}))
	c.do(c.blue, &apipb.VmStopRequest{Name: "granted", Hard: true, Wait: true}, sizeChange("web", &apipb.VmSet{MemoryMib: new(int64(128))}))
}

func unknownSizeIsRefused(c teams) {
	settings := filepath.Join(c.dir, Volume, "web", "web.yaml")
	c.must(nil, os.Rename(settings, settings+".away"))
	c.exceeds(&apipb.CheckpointCreateRequest{Name: "web"})
	c.must(nil, os.Rename(settings+".away", settings))
}

func priorityIsLimited(c teams) {
	mustCall(c.t, c.Nodes[0], &apipb.QuotaSetRequest{Tag: "blue", Priority: new("Low")})
	c.exceeds(&apipb.GroupSetRequest{Name: "web", Priority: new("high")})
	c.do(c.blue, &apipb.VmRemoveRequest{Name: "web"}, &apipb.VmAddRequest{Name: "web"})
	groups := c.Status(c.Nodes[0]).Groups
	web := groups[slices.IndexFunc(groups, func(g *apipb.GroupInfo) bool { return g.Name == "web" })]
	if web.Policy.Priority != "low" {
		c.t.Errorf("a VM that blue has made highly available has the priority %s, want low", web.Policy.Priority)
	}
}

func parallelCallsShareTheRest(c teams) {
	const fit = 3
	mustCall(c.t, c.Nodes[0], &apipb.QuotaSetRequest{Tag: "red", MemoryMib: new(int64(fit * 64))})
	add := &apipb.UserAddRequest{User: "rita", Grants: []*apipb.GrantInfo{{Role: "admin", Tag: "red"}}}
	file := mustCall(c.t, c.Nodes[0], add)[0].(*apipb.ConfigExportResponse)
	var clients []*client.Client
	for _, n := range c.Nodes {
		cl := c.remote(n, file)
		c.Until(n.Name+" knows the user", func() bool { return c.as(cl, &apipb.QuotaListRequest{}) == nil })
		clients = append(clients, cl)
	}
	var created atomic.Int32
	var calls sync.WaitGroup
	for i := range 3 * fit {
		calls.Go(func() {
			if c.as(clients[i%len(clients)], createOf(fmt.Sprint("red", i), "red", 64)) == nil {
				created.Add(1)
			}
		})
	}
	calls.Wait()
	if used := c.quotas(c.red)[0]; created.Load() != fit || used.Vms != fit {
		c.t.Errorf("%d parallel calls have created a VM, and the quota is %v; want %d", created.Load(), used, fit)
	}
}
