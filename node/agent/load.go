package agent

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/link/peer"
	"quorate/resources"
)

const (
	// measureEvery is the interval at which a node measures its load.
	measureEvery = 5 * time.Second
	// AskLoadEvery is the interval at which the leader collects the nodes' loads.
	AskLoadEvery = 10 * time.Second
	// LoadCounts is how long a node's load report stays valid.
	LoadCounts = 3 * AskLoadEvery
)

// measureLoad measures the load periodically until the member stops.
func (a *Agent) measureLoad() {
	ticker := time.NewTicker(measureEvery)
	defer ticker.Stop()
	for {
		a.recordResult("load", a.Meter.Measure(time.Now(), a.pids()))
		select {
		case <-a.Ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// pids returns the PIDs of the local VMs.
func (a *Agent) pids() map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := map[string]int{}
	for name, mc := range a.machines {
		out[name] = mc.PID()
	}
	return out
}

func loadFrom(r *apipb.LoadResponse) cluster.NodeLoad {
	use := func(u *apipb.Use) resources.Load {
		return resources.Load{CPUMilli: u.GetCpuMilli(), MemoryMiB: u.GetMemoryMib()}
	}
	out := cluster.NodeLoad{
		Used: use(r.Used), CPUStalled: r.CpuStalled, MemoryStalled: r.MemoryStalled, IOStalled: r.IoStalled,
		Machines: map[string]resources.Load{},
	}
	for name, u := range r.Machines {
		out.Machines[name] = use(u)
	}
	return out
}

// AskLoad collects the load of all nodes that are up. Nodes that do not respond are omitted.
func (a *Agent) AskLoad(ctx context.Context) map[uint64]cluster.NodeLoad {
	var ids []uint64
	a.DB.View(func(s *pb.State) {
		for id, n := range s.Nodes {
			if n.State == pb.NodeState_NODE_STATE_UP {
				ids = append(ids, id)
			}
		}
	})
	out := map[uint64]cluster.NodeLoad{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			l, err := a.loadOf(ctx, id)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			out[id] = l
		})
	}
	wg.Wait()
	return out
}

func (a *Agent) loadOf(ctx context.Context, id uint64) (cluster.NodeLoad, error) {
	if id == a.ID.NodeID {
		l, known := a.Meter.Load()
		if !known {
			return l, catalog.LoadNotMeasured.Err()
		}
		return l, nil
	}
	r, done, err := a.RemoteTo(id)
	if err != nil {
		return cluster.NodeLoad{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	res, err := r.Load(ctx, connect.NewRequest(&apipb.LoadRequest{}))
	if err != nil {
		return cluster.NodeLoad{}, err
	}
	return loadFrom(res.Msg), nil
}
