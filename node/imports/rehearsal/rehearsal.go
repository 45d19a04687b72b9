// Package rehearsal boots the VMs of another hypervisor from their files, and reports what it saw.
//
// node/imports calls it. A rehearsal is a task of the node that received the request, and that node stores its report. vmimport opens
// the files, and fill serves them to QEMU, read-only. All that a VM writes goes to a tmpfs of its own.
//
// Caveats: the files and the guests are untrusted, and any access to the files may hang. The database does not know these VMs, so
// they give their memory up when the cluster's VMs need it.
package rehearsal

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// maxRehearsals is how many rehearsals a node runs at once.
const maxRehearsals = 8

// Node has the rehearsals of one clusterd. The zero value is ready to use.
type Node struct {
	swept  sync.Once
	memory memoryPool

	mu     sync.Mutex
	active map[uint64]*run
}

// Run removes what an earlier clusterd has left, and old reports. It returns when the membership and its rehearsals have ended.
func (n *Node) Run(m *member.Member) {
	n.sweepOnce(m)
	n.prune(m, 0)
	for m.Ctx.Err() == nil {
		select {
		case <-m.Ctx.Done():
		case <-time.After(time.Hour):
			n.prune(m, time.Hour)
		}
	}
	n.mu.Lock()
	runs := slices.Collect(maps.Values(n.active))
	n.mu.Unlock()
	for _, r := range runs {
		<-r.cleaned
	}
}

func (n *Node) sweepOnce(m *member.Member) {
	n.swept.Do(func() {
		if err := workspaceOf(m).sweep(m.Ctx); err != nil {
			m.Log.Warn("cannot remove what an interrupted rehearsal has left", zap.Error(err))
		}
	})
}

func (n *Node) prune(m *member.Member, passed time.Duration) {
	if err := storeOf(m).prune(passed, func(id uint64) bool { return n.find(id) != nil }); err != nil {
		m.Log.Warn("cannot remove old reports of rehearsals", zap.Error(err))
	}
}

// find returns a rehearsal that has not ended, or nil.
func (n *Node) find(id uint64) *run {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.active[id]
}

func (n *Node) register(r *run) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.active) >= maxRehearsals {
		return rpcerr.Refused(catalog.TooManyRehearsals.Err(r.m.ID.NodeName, len(n.active)))
	}
	if n.active == nil {
		n.active = map[uint64]*run{}
	}
	n.active[r.id] = r
	return nil
}

func (n *Node) unregister(r *run) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.active, r.id)
	close(r.cleaned)
}

// Start begins a rehearsal, which opens its files with the rights of the caller in ctx, and continues after ctx is done.
func (n *Node) Start(ctx context.Context, m *member.Member, request *apipb.RehearsalStartRequest) (id uint64, err error) {
	opt, err := optionsOf(request)
	if err != nil {
		return 0, rpcerr.Invalid(err)
	}
	n.sweepOnce(m)
	begun := make(chan error, 2) // only the first value is read
	task := func(ctx context.Context) error {
		ctx, r := newRun(ctx, m, &n.memory, opt, request.Vms)
		defer r.cancel(nil)
		if err := n.register(r); err != nil {
			return err
		}
		defer n.unregister(r)
		if err := r.store.create(r.snapshot()); err != nil {
			return err
		}
		defer n.prune(m, 0)
		id = r.id
		begun <- nil
		return r.execute(ctx)
	}
	go func() { begun <- m.Agent.Claims.RunAside(context.WithoutCancel(ctx), taskFor(request.Vms), task) }()
	err = <-begun
	return id, err
}

func taskFor(vms []*apipb.VmImportRequest) *pb.TaskBegin {
	detail := message.Plain(labelOf(vms[0]))
	if len(vms) > 1 {
		detail = catalog.RehearsalOfSeveral.With(labelOf(vms[0]), len(vms)-1)
	}
	return &pb.TaskBegin{Operation: pb.Operation_OPERATION_REHEARSAL, Detail: detail.String(), CodedDetail: messagepb.Of(detail)}
}

// Has reports whether this node has the report of a rehearsal.
func (n *Node) Has(m *member.Member, id uint64) bool { return storeOf(m).has(id) }

// Show returns a report.
func (n *Node) Show(m *member.Member, id uint64) (*apipb.Rehearsal, error) {
	if r := n.find(id); r != nil {
		return r.snapshot(), nil
	}
	report, err := storeOf(m).load(id)
	if err == nil {
		closeAbandoned(report)
	}
	return report, err
}

// List returns this node's reports without their VMs. It omits those that cannot be read.
func (n *Node) List(m *member.Member) (all []*apipb.Rehearsal) {
	for _, id := range storeOf(m).ids() {
		if report, err := n.Show(m, id); err == nil {
			report.Vms = nil
			all = append(all, report)
		}
	}
	return all
}

// Screenshot returns the picture of a VM in a report, as PNG.
func (n *Node) Screenshot(m *member.Member, id uint64, number int32) ([]byte, error) {
	return storeOf(m).loadScreenshot(id, number)
}

// VNCPath returns the socket of a running VM's screen.
func (n *Node) VNCPath(id uint64, number int32) (string, error) {
	if g := n.find(id).guest(number); g != nil {
		if machine := g.machine.Load(); machine != nil {
			return machine.VNCPath(), nil
		}
	}
	return "", rpcerr.Refused(catalog.RehearsedVMIsOff.Err(number, id))
}

// End switches a VM off or skips it, and returns the report. Number 0 ends the whole rehearsal. It can be repeated.
func (n *Node) End(ctx context.Context, m *member.Member, id uint64, number int32) (*apipb.Rehearsal, error) {
	report, err := n.Show(m, id)
	if err != nil {
		return nil, err
	}
	if number < 0 || number > report.Total {
		return nil, rpcerr.NotFound(catalog.NoSuchRehearsedVM.Err(id, number))
	}
	if r := n.find(id); r != nil {
		select {
		case <-r.end(ctx, number):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return n.Show(m, id)
}

// Remove deletes the report of a rehearsal that has ended.
func (n *Node) Remove(m *member.Member, id uint64) error {
	if n.find(id) != nil {
		return rpcerr.Refused(catalog.RehearsalStillRuns.Err(id))
	}
	return storeOf(m).remove(id)
}
