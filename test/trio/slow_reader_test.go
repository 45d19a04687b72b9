package trio

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// smallCluster returns a cluster of the first servers, with a volume.
func smallCluster(t *testing.T, size int) *backupBench {
	b, ctx := &backupBench{Cluster: Servers(t)}, t.Context()
	b.api = b.Nodes[0].Root().Cluster
	create := &apipb.CreateRequest{Name: "small", Quorum: "node-majority"}
	for _, n := range b.Nodes[1:size] {
		res, err := n.Root().Node.Enroll(ctx, connect.NewRequest(&apipb.EnrollRequest{Address: n.opt.Listen}))
		b.must(nil, err)
		create.Nodes = append(create.Nodes, res.Msg.Line)
	}
	steps, err := b.api.Create(ctx, connect.NewRequest(create))
	for b.must(nil, err); steps.Receive(); {
	}
	b.must(nil, steps.Err())
	b.must(b.api.CsvEnable(ctx, connect.NewRequest(&apipb.CsvEnableRequest{Enabled: true})))
	b.must(b.api.CsvAdd(ctx, connect.NewRequest(&apipb.CsvAddRequest{Path: filepath.Join(b.dir, Volume), Name: Volume})))
	b.Until("all nodes have the volume", func() bool {
		on := b.Status(b.Nodes[0]).Volumes[0].On
		return len(on) == size && !slices.ContainsFunc(on, func(v *apipb.VolumeOnNode) bool { return v.State != "direct" })
	})
	return b
}

// TestHeldViewDelaysNoCommitAndNoLease holds a view of the database on each node, the leader included, for three leases.
func TestHeldViewDelaysNoCommitAndNoLease(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 2} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			b := smallCluster(t, size)
			b.Machine(b.Nodes[0], "app")
			node := b.Running("app")[0]
			process := node.process("app")

			var lease time.Duration
			var views, begun sync.WaitGroup
			over := make(chan struct{})
			defer views.Wait()
			defer close(over)
			for _, n := range b.Nodes[:size] {
				m, err := n.clusterd.Joined()
				b.must(nil, err)
				lease = cluster.TimingsOf(m.DB.Clone(), m.Agent.Profile).Long.Lease
				begun.Add(1)
				views.Go(func() {
					m.DB.View(func(*pb.State) {
						begun.Done()
						<-over
					})
				})
			}
			begun.Wait()

			began := time.Now()
			b.Until("three leases have passed", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 2*lease)
				defer cancel()
				note := fmt.Sprint("after ", time.Since(began))
				b.must(b.api.EventAdd(ctx, connect.NewRequest(&apipb.EventAddRequest{Text: note})))
				if !b.hasEvent("note", note) {
					t.Fatal("a read after a commit does not see it")
				}
				return time.Since(began) > 3*lease
			})
			b.Machine(b.Nodes[0], "next")
			if node.process("app") != process || b.hasEvent("node-down", "") {
				t.Error("a node lost its lease, or its VM, while a view was held")
			}
		})
	}
}

// TestTaskListDoesNotDecodeALongNameForEachTask counts memory, which does not depend on the load of the host.
func TestTaskListDoesNotDecodeALongNameForEachTask(t *testing.T) {
	b := smallCluster(t, 1)
	b.create("app", "data")
	const tasks, length = 100, 1 << 20
	for i := range tasks {
		b.must(b.api.VmChange(t.Context(), connect.NewRequest(tagChange("app", fmt.Sprint(i)))))
	}
	request := connect.NewRequest(&apipb.TaskListRequest{Machine: strings.Repeat("a", length)})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _ = b.api.TaskList(t.Context(), request) // a refusal of the name is as good as an empty list
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 2*tasks*length {
		t.Errorf("TaskList with a name of %d bytes allocated %d bytes, which is more than a copy for each task", length, used)
	}
}
