package console

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// vmCache holds what this node has read about all VMs. It is read as a reader of the whole cluster, so a page must look up only
// the VMs that its user may see.
type vmCache struct {
	inventory polled[*apipb.VmInventoryResponse]
	usage     polled[map[string]*apipb.VmUsageInfo]
	backups   polled[*apipb.BackupStatusResponse]
	history   usageHistory
	chunks    chan struct{} // semaphore for the chunks of uploads that are in memory
}

const (
	// pollInterval is the shortest time between two fetches of a polled value.
	pollInterval = 3 * time.Second
	// pollRest is how many times its own duration a fetch is followed by none. The inventory of thousands of VMs is expensive.
	pollRest = 10
	// pollWait is how long after the start of a fetch a page waits for it if there is no recent value.
	pollWait = 200 * time.Millisecond
	// pollExpiry is how long a value is shown after it was due to be fetched again.
	pollExpiry = time.Minute
)

// polled is a value that is refreshed in the background while pages use it. Unlike slow, it does not wait if it has a recent value.
type polled[T any] struct {
	mu         sync.Mutex
	value      T
	due, began time.Time
	fetching   chan struct{} // closed when the fetch ends; nil if none is in progress
}

// get returns the latest value, or the zero value if none is known or the last fetch has failed.
func (p *polled[T]) get(fetch func(context.Context) T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fetching == nil && !time.Now().Before(p.due) {
		p.began, p.fetching = time.Now(), make(chan struct{})
		go p.refresh(fetch)
	}
	if done := p.fetching; time.Since(p.due) > pollExpiry {
		var none T
		p.value = none
		limit := time.After(time.Until(p.began.Add(pollWait)))
		p.mu.Unlock()
		select {
		case <-done:
		case <-limit:
		}
		p.mu.Lock()
	}
	return p.value
}

func (p *polled[T]) refresh(fetch func(context.Context) T) {
	ctx, cancel := context.WithTimeout(context.Background(), slowTime)
	defer cancel()
	value := fetch(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.fetching)
	p.value, p.fetching = value, nil
	p.due = time.Now().Add(min(max(pollInterval, pollRest*time.Since(p.began)), pollExpiry))
}

func (c *Console) inventoryClient() apipbconnect.InventoryServiceClient {
	return apipbconnect.NewInventoryServiceClient(c.transportOf(user{role: access.Reader}), "http://clusterd")
}

// vmInventory returns the VMs on the volumes that the user may see.
func (a viewRequest) vmInventory() (visible []*apipb.VmInventoryEntry) {
	all := a.console.vms.inventory.get(func(ctx context.Context) *apipb.VmInventoryResponse {
		res, _ := message(a.console.inventoryClient().VmInventory(ctx, connect.NewRequest(&apipb.VmInventoryRequest{})))
		return res // on error, pages have no descriptions and templates
	})
	for _, e := range all.GetMachines() {
		if a.User.caller().RoleFor(e.Tags).Includes(access.Reader) {
			visible = append(visible, e)
		}
	}
	return visible
}

// fetchVMUsage returns the usage of the running VMs by name. It is empty if the call fails.
func (c *Console) fetchVMUsage(ctx context.Context) map[string]*apipb.VmUsageInfo {
	res, _ := message(c.inventoryClient().VmUsage(ctx, connect.NewRequest(&apipb.VmUsageRequest{})))
	byName := map[string]*apipb.VmUsageInfo{}
	for _, u := range res.GetMachines() {
		byName[u.Name] = u
	}
	return byName
}

func (c *Console) vmUsage() map[string]*apipb.VmUsageInfo { return c.vms.usage.get(c.fetchVMUsage) }

// vmBackupStanding returns the backup status of a VM, or nil if it is not known.
func (c *Console) vmBackupStanding(name string) *apipb.BackupStanding {
	all := c.vms.backups.get(func(ctx context.Context) *apipb.BackupStatusResponse {
		res, _ := message(c.client(user{role: access.Reader}).BackupStatus(ctx, connect.NewRequest(&apipb.BackupStatusRequest{})))
		return res
	})
	for _, b := range all.GetMachines() {
		if b.Machine == name {
			return b
		}
	}
	return nil
}
