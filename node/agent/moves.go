package agent

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/hold"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/migration/migrationpb"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

// keepMoves is how many migrations a node remembers.
const keepMoves = 100

// moves tracks the migrations from and to this node.
type moves struct {
	a *Agent

	// sourcesChanged signals that the set of outgoing migrations has changed.
	sourcesChanged chan struct{}
	first          firstTarget

	mu      sync.Mutex
	sources map[string]*outgoingMigration // by VM
	coming  map[string]int64              // memory of each incoming VM, in MiB
	updates map[uint64]*apipb.MigrationUpdate
	order   []uint64
	// yieldedAt holds, by VM, the end time of an attempt that will be retried.
	yieldedAt map[string]time.Time
}

func newMoves(a *Agent) *moves {
	return &moves{
		a: a, sourcesChanged: make(chan struct{}, 1), sources: map[string]*outgoingMigration{}, coming: map[string]int64{},
		updates: map[uint64]*apipb.MigrationUpdate{}, yieldedAt: map[string]time.Time{},
	}
}

// moving returns the VMs that are being migrated from or to this node.
func (v *moves) moving() map[string]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := map[string]bool{}
	for name := range v.sources {
		out[name] = true
	}
	for name := range v.coming {
		out[name] = true
	}
	return out
}

// Coming returns the VMs that are migrating to this node, with their memory in MiB.
func (v *moves) Coming() map[string]int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.coming)
}

// pendingMemory returns the memory that incoming VMs have yet to allocate, in MiB.
func (v *moves) pendingMemory() (mib int64) {
	v.mu.Lock()
	coming := maps.Clone(v.coming)
	v.mu.Unlock()
	for name, memory := range coming {
		if mc := v.a.Machine(name); mc != nil {
			if has, err := Resident(mc.PID()); err == nil {
				memory = max(0, memory-has>>20)
			}
		}
		mib += memory
	}
	return mib
}

// GroupNow reads a group linearizably.
func (a *Agent) GroupNow(ctx context.Context, name string) (*pb.Group, error) {
	if err := a.Barrier(ctx); err != nil {
		return nil, err
	}
	var g *pb.Group
	a.DB.View(func(s *pb.State) {
		if have := s.Groups[name]; have != nil {
			g = proto.Clone(have).(*pb.Group)
		}
	})
	if g == nil {
		return nil, catalog.GroupUnknown.Err(name)
	}
	return g, nil
}

// Prepare starts the process that receives a VM, if the database has a matching migration to this node.
func (v *moves) Prepare(ctx context.Context, o *migrationpb.Offer) (Machine, error) {
	g, err := v.a.GroupNow(ctx, o.Vm)
	if err != nil {
		return nil, err
	}
	if g.Migration == nil || g.Migration.To != v.a.ID.NodeID || g.Epoch != o.Epoch {
		return nil, catalog.NoIncomingMigration.Err(o.Vm, o.Epoch)
	}
	settings, err := vm.Parse(o.Settings)
	if err != nil {
		return nil, catalog.RunningSettingsUnreadable.Err(o.Vm, err)
	}
	v.mu.Lock()
	v.coming[o.Vm] = settings.MemoryMiB
	v.mu.Unlock()
	mc, err := v.a.World.Machines.StartIncoming(ctx, settings, filepath.Join(v.a.Server.Opt.StorageDir, g.Volume, g.Folder))
	if err != nil {
		v.mu.Lock()
		delete(v.coming, o.Vm)
		v.mu.Unlock()
		return nil, err
	}
	v.a.Adopt(mc)
	return mc, nil
}

// Finished records the outcome of a migration to this node.
func (v *moves) Finished(o *migrationpb.Offer, outcome migration.TargetOutcome, reason string) {
	v.a.Log.Info("migration to this node ended", zap.String("machine", o.Vm), zap.Stringer("outcome", outcome), zap.String("reason", reason))
	v.mu.Lock()
	delete(v.coming, o.Vm)
	v.mu.Unlock()
	if outcome == migration.TargetRuns {
		v.a.announce(o.Vm)
	}
	v.a.Poke()
}

// Owner returns the committed owner of an incoming VM.
func (v *moves) Owner(ctx context.Context, name string, o *migrationpb.Offer) (migration.Owner, error) {
	g, err := v.a.GroupNow(ctx, o.Vm)
	if err != nil {
		return migration.OwnerUnknown, err
	}
	return cluster.OwnerAtTarget(g, v.a.ID.NodeID, o.Epoch, numberOf(name)), nil
}

// numberOf returns the number in a migration's name, or 0 if a source with a different version chose the
// name.
func numberOf(name string) uint64 {
	_, number, _ := strings.Cut(name, "/")
	id, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0
	}
	return id
}

// Renounce aborts a migration to this node whose source does not respond.
func (v *moves) Renounce(ctx context.Context, name string, o *migrationpb.Offer) error {
	id := numberOf(name)
	if id == 0 {
		g, err := v.a.GroupNow(ctx, o.Vm)
		if err != nil {
			return err
		}
		id = g.Migration.GetId()
	}
	reason := catalog.SourceSilentAfterCopy.With(o.Source)
	_, err := v.a.Propose(ctx, &pb.Command{
		Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{
			Group: o.Vm, Id: id, Reason: reason.String(),
			CodedReason: messagepb.Of(reason),
		}},
	})
	return err
}

// run drives a migration from this node.
func (v *moves) run(ctx context.Context, act cluster.MoveMachine) error {
	mc := v.a.Machine(act.Group)
	if mc == nil {
		return v.end(ctx, act, catalog.VMHasStopped.With())
	}
	if _, err := v.a.Storage.settle(ctx, act.Group); err != nil {
		return v.end(ctx, act, message.OfError(err))
	}
	if err := v.awaitFormerTarget(ctx, act.Group); err != nil {
		return err
	}
	ready := v.first.begin(ctx, v.copying(), v.a.clock().Wait)
	defer ready()
	src, err := v.a.World.Transfers.Send(ctx, act, mc, SendHooks{Switch: v.switcher(act), Turn: func(ctx context.Context) error {
		ready()
		v.updateSources(func() {
			if s := v.sources[act.Group]; s != nil {
				s.prepared = true
			}
		})
		return v.awaitTurn(ctx, act)
	}})
	if err != nil {
		return v.end(ctx, act, message.OfError(err))
	}
	attempt := &outgoingMigration{Transfer: src}
	res, ran := v.drive(ctx, act, attempt)
	if !ran {
		return v.end(ctx, act, catalog.CancelledByAdministrator.With())
	}
	if attempt.yields != nil && res.Outcome == migration.Stayed {
		return v.requeue(ctx, act, attempt.yields.Backup)
	}
	v.a.Log.Info("migration ended", zap.String("machine", act.Group), zap.String("to", src.To()), zap.Stringer("outcome", res.Outcome),
		zap.String("reason", res.Reason), zap.Duration("total", res.Total), zap.Duration("pause", res.Pause),
		zap.Stringer("carriage", res.Carriage))
	v.result(act.Migration, res)
	if v.a.Moved != nil {
		v.a.Moved(res)
	}
	if res.Outcome == migration.Moved || res.Outcome == migration.MovedUnseen || res.Outcome == migration.OutcomeNone {
		return nil
	}
	return v.end(ctx, act, res.CodedReason.Or(res.Reason))
}

// drive runs a migration, unless it was cancelled during planning.
func (v *moves) drive(ctx context.Context, act cluster.MoveMachine, src *outgoingMigration) (res migrator.Result, ran bool) {
	over := false
	v.a.DB.View(func(s *pb.State) {
		mig := s.Groups[act.Group].GetMigration()
		over = mig.GetId() != act.Migration || mig.GetCancel()
	})
	if over {
		return res, false
	}
	v.updateSources(func() { v.sources[act.Group] = src })
	res = src.Run(ctx)
	v.updateSources(func() { delete(v.sources, act.Group) })
	return res, true
}

// awaitTurn waits until a migration whose target is ready may start copying. It returns an error if the
// migration will never start.
func (v *moves) awaitTurn(ctx context.Context, act cluster.MoveMachine) error {
	for {
		next := v.a.DB.Next()
		var begun, there bool
		v.a.DB.View(func(s *pb.State) { begun, there = cluster.MigrationTurn(s, act.Group, act.Migration) })
		switch {
		case !there:
			return catalog.CancelledInQueue.Err()
		case begun:
			hold.At(ctx, "migration", act.Group)
			v.updateSources(func() {
				if s := v.sources[act.Group]; s != nil {
					s.copies = true
				}
			})
			return nil
		}
		if err := v.a.waitClosed(ctx, next); err != nil {
			return err
		}
	}
}

// copying reports whether an outgoing migration is copying.
func (v *moves) copying() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.sources {
		if s.copies {
			return true
		}
	}
	return false
}

// updateSources applies a change to the outgoing migrations, and triggers a new division of the bandwidth.
func (v *moves) updateSources(change func()) {
	v.mu.Lock()
	change()
	v.mu.Unlock()
	select {
	case v.sourcesChanged <- struct{}{}:
	default:
	}
}

// outgoingMigration is a migration from this node.
type outgoingMigration struct {
	Transfer
	prepared bool // the target is ready
	copies   bool // the migration has left the queue and is copying
	// yields is set if the attempt was cancelled for another operation, after which the migration is retried.
	yields *cluster.CancelMove
}

// shareBandwidth divides the node's outgoing bandwidth among the migrations, whenever one starts or ends or
// an administrator changes the limit.
func (v *moves) shareBandwidth() {
	for v.a.Ctx.Err() == nil {
		next := v.a.DB.Next()
		var all int64
		v.a.DB.View(func(s *pb.State) { all = int64(s.GetCluster().GetMigration().GetNodeBandwidth()) })
		v.mu.Lock()
		now, waits := map[*outgoingMigration]bool{}, 0 // true for a migration that is still queued
		for _, s := range v.sources {
			if now[s] = !s.copies; now[s] {
				waits++
			}
		}
		v.mu.Unlock()
		for s, waiting := range now {
			among := len(now) - waits
			if waiting {
				among++ // the share that the migration will have once it starts
			}
			s.LimitBandwidth(bandwidthShare(all, among, s.Own()))
		}
		select {
		case <-v.a.Ctx.Done():
		case <-v.sourcesChanged:
		case <-next:
		}
	}
}

// bandwidthShare returns the bytes per second for one of several migrations. 0 means unlimited, in the result
// and in both limits.
func bandwidthShare(all int64, among int, own int64) int64 {
	if all == 0 {
		return own
	}
	rate := max(1, all/int64(among))
	if own > 0 {
		rate = min(rate, own)
	}
	return rate
}

// end commits that a migration has ended and the VM stays on this node.
func (v *moves) end(ctx context.Context, act cluster.MoveMachine, reason message.Text) error {
	v.mu.Lock()
	if up := v.updates[act.Migration]; up == nil || !up.Done {
		v.mu.Unlock()
		v.publish(v.failedUpdate(up, act, reason))
	} else {
		v.mu.Unlock()
	}
	_, err := v.a.Propose(ctx, &pb.Command{
		Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{
			Group: act.Group, Id: act.Migration, Reason: reason.String(),
			CodedReason: messagepb.Of(reason),
		}},
	})
	return err
}

// failedUpdate returns the final status of a migration that ended before its copy started.
func (v *moves) failedUpdate(up *apipb.MigrationUpdate, act cluster.MoveMachine, reason message.Text) *apipb.MigrationUpdate {
	out := &apipb.MigrationUpdate{Id: act.Migration, Vm: act.Group}
	if up != nil {
		out = proto.Clone(up).(*apipb.MigrationUpdate)
	}
	v.a.DB.View(func(s *pb.State) {
		if out.From == "" {
			out.From, out.To = cluster.NodeName(s, act.From), cluster.NodeName(s, act.To)
		}
	})
	out.Done = true
	out.Result = ResultOfFailure(reason)
	out.Reason, out.CodedReason = reason.String(), messagepb.Of(reason)
	out.Phase = migration.PhaseOver.String()
	return out
}

// switcher returns a function that proposes the change of ownership. Retries propose the same command, which
// is applied once. The function reports a refusal only after a linearizable read has confirmed it.
func (v *moves) switcher(act cluster.MoveMachine) func(context.Context) (migration.Answer, error) {
	cmd := &pb.Command{
		Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: act.Group, Id: act.Migration, Epoch: act.Epoch}},
	}
	first := true
	return func(ctx context.Context) (migration.Answer, error) {
		var err error
		if first {
			first = false
			_, err = v.a.Propose(ctx, cmd)
		} else {
			_, err = v.a.ProposeAgain(ctx, cmd)
		}
		var refused *localdb.RefusedError
		switch {
		case err == nil:
			return migration.AnswerCommitted, nil
		case errors.As(err, &refused):
			return v.refused(ctx, act)
		}
		return migration.AnswerUnknown, err
	}
}

// refused determines which node owns the VM after the database has refused the switch.
func (v *moves) refused(ctx context.Context, act cluster.MoveMachine) (migration.Answer, error) {
	g, err := v.a.GroupNow(ctx, act.Group)
	if err != nil {
		return migration.AnswerUnknown, err
	}
	switch {
	case g.Owner == act.From && g.Epoch == act.Epoch:
		return migration.AnswerRefused, nil
	case g.Owner == act.To && g.Epoch == act.Epoch+1:
		return migration.AnswerCommitted, nil
	}
	return migration.AnswerSuperseded, nil
}

// cancel asks a migration to stop. If the migration is not running on this node, cancel commits its end.
func (v *moves) cancel(ctx context.Context, name string) error {
	v.mu.Lock()
	src := v.sources[name]
	v.mu.Unlock()
	if src != nil {
		src.Cancel("by the administrator")
		return v.a.sleep(ctx, agentInterval) // cancellation takes a moment
	}
	act := cluster.MoveMachine{Group: name}
	v.a.DB.View(func(s *pb.State) {
		mig := s.Groups[name].GetMigration()
		act.Migration = mig.GetId()
		act.From = mig.GetFrom()
		act.To = mig.GetTo()
	})
	return v.end(ctx, act, catalog.CancelledByAdministrator.With())
}

// recover resumes or kills a process that a previous clusterd left in the middle of a migration.
func (v *moves) recover(ctx context.Context, act cluster.RecoverMachine) error {
	mc := v.a.Machine(act.Group)
	if mc == nil {
		return nil
	}
	ctx, cancel := v.a.withTimeout(ctx, startTimeout)
	defer cancel()
	done, err := v.a.World.Transfers.Recover(ctx, mc, act.Incoming, func(ctx context.Context) (migration.Owner, error) {
		g, err := v.a.GroupNow(ctx, act.Group)
		if err != nil {
			return migration.OwnerUnknown, err
		}
		if cmd := cluster.Settle(g, v.a.ID.NodeID); cmd != nil {
			_, err := v.a.Propose(ctx, cmd)
			return migration.OwnerUnknown, err
		}
		return cluster.OwnerOfLeftover(g, v.a.ID.NodeID, act.Incoming), nil
	})
	if err == nil && done == migration.ActLeave {
		// The error is logged once, and the action is retried later.
		return catalog.PausedProcessLeft.Err(act.Group)
	}
	v.a.clearStates(mc.Folder(), act.Group) // left by a failed save
	v.a.Log.Info("VM recovered", zap.String("name", act.Group), zap.Stringer("action", done), zap.Error(err))
	return err
}

func (v *moves) publish(up *apipb.MigrationUpdate) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.updates[up.Id] == nil {
		v.order = append(v.order, up.Id)
	}
	v.updates[up.Id] = up
	v.forgetFinished()
}

// forgetFinished forgets the oldest finished migrations beyond keepMoves. One in progress stays, however many
// have passed it: its progress and result are still to be recorded. The caller holds v.mu.
func (v *moves) forgetFinished() {
	excess := len(v.order) - keepMoves
	v.order = slices.DeleteFunc(v.order, func(id uint64) bool {
		if excess <= 0 || !v.updates[id].Done {
			return false
		}
		excess--
		delete(v.updates, id)
		return true
	})
}

func (v *moves) change(id uint64, f func(*apipb.MigrationUpdate)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if old := v.updates[id]; old != nil {
		up := proto.Clone(old).(*apipb.MigrationUpdate)
		f(up)
		v.updates[id] = up
	}
}

func (v *moves) progress(id uint64, p migration.Progress) {
	v.change(id, func(up *apipb.MigrationUpdate) {
		up.Phase = p.Phase.String()
		up.Bytes = p.Sent
		up.Rounds = p.Rounds
		up.Rate = p.Rate
		up.Remaining = p.Remaining
		up.DirtyRate = p.Dirty
		up.TotalMs = p.Elapsed.Milliseconds()
		up.ExpectedMs = p.Expected.Milliseconds()
		up.PauseLimitMs = p.PauseLimit.Milliseconds()
	})
}

func (v *moves) result(id uint64, r migrator.Result) {
	v.change(id, func(up *apipb.MigrationUpdate) {
		reason := r.CodedReason.Or(r.Reason)
		up.Done = true
		up.Reason, up.CodedReason = reason.String(), messagepb.Of(reason)
		up.Bytes = r.Bytes
		up.Rounds = r.Rounds
		up.Phase = migration.PhaseOver.String()
		up.Carriage, up.CodedCarriage = messagepb.Split(r.Carriage.CodedText())
		up.TotalMs = r.Total.Milliseconds()
		up.PauseUs = r.Pause.Microseconds()
		up.QemuPauseMs = r.QEMUPause.Milliseconds()
		switch r.Outcome {
		case migration.Moved, migration.MovedUnseen:
			up.Result = "completed"
		case migration.OutcomeNone:
			up.Result = "unknown"
		default:
			up.Result = ResultOfFailure(reason)
		}
	})
}

// ResultOfFailure returns the result of a migration that has left its VM where it was.
func ResultOfFailure(reason message.Text) string {
	for _, cancelled := range []*message.Entry{catalog.CancelledWithReason, catalog.CancelledByAdministrator, catalog.CancelledInQueue} {
		if catalog.Contains(reason, cancelled) {
			return "cancelled"
		}
	}
	return "failed"
}

// List returns the status of all migrations, or of one if id is not 0.
func (v *moves) List(id uint64) []*apipb.MigrationUpdate {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []*apipb.MigrationUpdate
	for _, k := range v.order {
		if id == 0 || k == id {
			out = append(out, v.updates[k])
		}
	}
	return out
}
