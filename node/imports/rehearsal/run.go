package rehearsal

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/report"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/claim"
	"quorate/node/imports/vmimport"
	"quorate/node/member"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/tap"
)

// openTimeout is how long the files of one VM may take to open.
const openTimeout = 2 * time.Minute

// errEnded is the cause with which a user ends a VM or a rehearsal.
var errEnded = catalog.RehearsalEnded.Err()

// run is a rehearsal in progress.
type run struct {
	options
	id      uint64
	m       *member.Member
	memory  *memoryPool
	store   store
	network tap.Isolated
	cancel  context.CancelCauseFunc
	cleaned chan struct{} // closed when only the report is left
	saving  sync.Mutex    // keeps an older report from replacing a newer one

	// mu guards the following fields, and the guests' parts of the report. Only execute changes the list of guests.
	mu     sync.Mutex
	report *apipb.Rehearsal // without VMs
	guests []*guest
}

// newRun returns the rehearsal of the task in ctx, and the context for execute.
func newRun(ctx context.Context, m *member.Member, memory *memoryPool, o options, vms []*apipb.VmImportRequest) (context.Context, *run) {
	r := &run{options: o, id: claim.ID(ctx), m: m, memory: memory, store: storeOf(m), cleaned: make(chan struct{})}
	ctx, r.cancel = context.WithCancelCause(ctx)
	r.report = &apipb.Rehearsal{
		Id: r.id, State: report.Running, Node: m.ID.NodeName, BegunMs: time.Now().UnixMilli(),
		IsolatedNetwork: o.isolated, WatchMs: o.watch.Milliseconds(), KeepMs: o.keep.Milliseconds(),
	}
	m.DB.View(func(s *pb.State) { r.report.By = cluster.TaskByID(s, r.id).GetBy() })
	for _, request := range vms {
		r.guests = append(r.guests, newGuest(r, request))
	}
	r.renumber()
	return ctx, r
}

func (r *run) renumber() {
	for i, g := range r.guests {
		g.report.Number = int32(i + 1)
	}
}

// snapshot returns a copy of the report.
func (r *run) snapshot() *apipb.Rehearsal {
	r.mu.Lock()
	defer r.mu.Unlock()
	result := proto.CloneOf(r.report)
	for _, g := range r.guests {
		result.Vms = append(result.Vms, proto.CloneOf(g.report))
	}
	countResults(result)
	return result
}

// save stores the report so far, for the case of a crash.
func (r *run) save() {
	r.saving.Lock()
	defer r.saving.Unlock()
	if err := r.store.save(r.snapshot()); err != nil {
		r.m.Log.Warn("cannot save the report of a rehearsal", zap.Uint64("rehearsal", r.id), zap.Error(err))
	}
}

// guest returns the VM with a number, or nil. r may be nil.
func (r *run) guest(number int32) *guest {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if number < 1 || int(number) > len(r.guests) {
		return nil
	}
	return r.guests[number-1]
}

// end implements Node.End. The channel is closed when the VMs are off.
func (r *run) end(ctx context.Context, number int32) <-chan struct{} {
	if g := r.guest(number); g != nil {
		return g.end()
	}
	if result := r.snapshot(); result.Finished < result.Total {
		// This records who cancelled the task. The VMs are switched off without quorum too.
		_, _ = r.m.Propose(ctx, &pb.Command{Kind: &pb.Command_TaskCancel{TaskCancel: &pb.TaskCancel{Id: r.id}}})
	}
	r.cancel(errEnded)
	return r.cleaned
}

// execute rehearses all VMs, and stores the last report. It returns the task's error.
func (r *run) execute(ctx context.Context) error {
	defer context.AfterFunc(r.m.Ctx, func() { r.cancel(catalog.RehearsalInterrupted.Err(r.m.ID.NodeName)) })()
	for _, g := range slices.Clone(r.guests) {
		r.identify(ctx, g)
	}
	r.bootAll(ctx)
	r.network.Close()

	result, err := r.snapshot(), context.Cause(ctx)
	result.EndedMs = time.Now().UnixMilli()
	requested := errors.Is(err, errEnded) || r.m.Agent.Claims.Cancelled(ctx)
	switch {
	case err == nil || requested && result.Finished == result.Total:
		closeReport(result, report.Done, message.Text{})
		return r.store.save(result)
	case requested:
		closeReport(result, report.Cancelled, catalog.RehearsalEnded.With())
	default:
		closeReport(result, report.Failed, rpcerr.TextOf(err))
	}
	return errors.Join(err, r.store.save(result))
}

// identify gives a VM the name in its description. It replaces an appliance by all its VMs.
func (r *run) identify(ctx context.Context, g *guest) {
	if q := g.request; q.Name != "" || q.Vm != "" || q.BootDisk != "" || ctx.Err() != nil {
		return
	}
	names, err := withOpenTimeout(ctx, func() ([]string, error) { return vmimport.Names(ctx, r.m, g.request) }, func([]string) {})
	r.mu.Lock()
	defer r.mu.Unlock()
	if count := len(r.guests) + len(names) - 1; count > maxVMs {
		err = catalog.RehearsalVMCount.Err(maxVMs, count)
	}
	switch {
	case ctx.Err() != nil || g.report.State != report.Waiting:
	case err != nil:
		g.report.State = report.Failed
		setReason(g.report, reasonFor(g.request, err))
	case len(names) > 1:
		var all []*guest
		for _, name := range names {
			request := proto.CloneOf(g.request)
			request.Vm = name
			all = append(all, newGuest(r, request))
		}
		at := slices.Index(r.guests, g)
		r.guests = slices.Replace(r.guests, at, at+1, all...)
		r.renumber()
	case len(names) == 1 && names[0] != "":
		g.report.Name = shorten(names[0], maxName)
	}
}

// withOpenTimeout waits for a function that may hang in a file system. A result that arrives too late is passed to late.
func withOpenTimeout[T any](ctx context.Context, open func() (T, error), late func(T)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, openTimeout, catalog.CauseForTime.Err(catalog.SourceHasNotResponded.Err(), openTimeout))
	defer cancel()
	return hostfile.Patiently(ctx, open, late)
}

// bootAll starts the VMs in their order, and returns when all are off.
func (r *run) bootAll(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	watching := make(chan struct{}, r.atOnce)
	for _, g := range r.guests {
		watching <- struct{}{}
		if ctx.Err() != nil {
			return
		}
		admitted := make(chan struct{})
		g.admitted = sync.OnceFunc(func() { close(admitted) })
		g.watched = sync.OnceFunc(func() { <-watching })
		all.Go(func() { g.rehearse(ctx) })
		<-admitted
	}
}
