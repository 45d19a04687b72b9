package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/replica"
	"quorate/internal/hold"
	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/migration/migrationpb"
	"quorate/resources/vm"
)

// keepMoves is how many ended migrations a node remembers.
const keepMoves = 100

// moves are the migrations from and to this node.
type moves struct {
	a *Agent

	// parted is told that other machines leave this node than before.
	parted chan struct{}
	first  first

	mu      sync.Mutex
	sources map[string]*sending // by machine
	coming  map[string]int64    // the memory of machines that come, in MiB
	updates map[uint64]*apipb.MigrationUpdate
	order   []uint64
	// yieldedAt has, by VM, when an attempt has ended that is to be repeated.
	yieldedAt map[string]time.Time
}

func newMoves(a *Agent) *moves {
	return &moves{
		a: a, parted: make(chan struct{}, 1), sources: map[string]*sending{}, coming: map[string]int64{},
		updates: map[uint64]*apipb.MigrationUpdate{}, yieldedAt: map[string]time.Time{},
	}
}

// moving names the machines that are in a migration's hands.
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

// Coming names the machines that come to this node.
func (v *moves) Coming() map[string]int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.coming)
}

// promised is how much memory the machines that come to this node will still take, in MiB.
func (v *moves) promised() (mib int64) {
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
		return nil, fmt.Errorf("there is no group %q", name)
	}
	return g, nil
}

// Prepare makes the process that receives a machine, if the database wants it
// here.
func (v *moves) Prepare(ctx context.Context, o *migrationpb.Offer) (Machine, error) {
	g, err := v.a.GroupNow(ctx, o.Vm)
	if err != nil {
		return nil, err
	}
	if g.Migration == nil || g.Migration.To != v.a.ID.NodeID || g.Epoch != o.Epoch {
		return nil, fmt.Errorf("no migration of %s to this node is in progress at epoch %d", o.Vm, o.Epoch)
	}
	settings, err := vm.Parse(o.Settings)
	if err != nil {
		return nil, fmt.Errorf("read the settings with which %s runs: %w", o.Vm, err)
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

// Finished takes in how a migration to this node ended.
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

// Owner says who owns a machine that comes, as committed.
func (v *moves) Owner(ctx context.Context, name string, o *migrationpb.Offer) (migration.Owner, error) {
	g, err := v.a.GroupNow(ctx, o.Vm)
	if err != nil {
		return migration.OwnerUnknown, err
	}
	return cluster.OwnerAtTarget(g, v.a.ID.NodeID, o.Epoch, numberOf(name)), nil
}

// numberOf is the number in a migration's name; 0 where a source of another version
// named it.
func numberOf(name string) uint64 {
	_, number, _ := strings.Cut(name, "/")
	id, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0
	}
	return id
}

// Renounce ends a migration to this node whose source is silent.
func (v *moves) Renounce(ctx context.Context, name string, o *migrationpb.Offer) error {
	id := numberOf(name)
	if id == 0 {
		g, err := v.a.GroupNow(ctx, o.Vm)
		if err != nil {
			return err
		}
		id = g.Migration.GetId()
	}
	reason := o.Source + " does not answer, and its machine is complete on the target"
	_, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: o.Vm, Id: id, Reason: reason}}})
	return err
}

// run drives a migration from this node.
func (v *moves) run(ctx context.Context, act cluster.MoveMachine) error {
	mc := v.a.Machine(act.Group)
	if mc == nil {
		return v.end(ctx, act, "the machine has ended")
	}
	if _, err := v.a.Storage.settle(ctx, act.Group); err != nil {
		return v.end(ctx, act, err.Error())
	}
	if err := v.awaitFormerTarget(ctx, act.Group); err != nil {
		return err
	}
	ready := v.first.begin(ctx, v.copying(), v.a.clock().Wait)
	defer ready()
	src, err := v.a.World.Transfers.Send(ctx, act, mc, SendHooks{Switch: v.switcher(act), Turn: func(ctx context.Context) error {
		ready()
		v.sending(func() {
			if s := v.sources[act.Group]; s != nil {
				s.prepared = true
			}
		})
		return v.turn(ctx, act)
	}})
	if err != nil {
		return v.end(ctx, act, err.Error())
	}
	attempt := &sending{Transfer: src}
	res, ran := v.drive(ctx, act, attempt)
	if !ran {
		return v.end(ctx, act, "cancelled: by the administrator")
	}
	if attempt.yields != nil && res.Outcome == migration.Stayed {
		return v.requeue(ctx, act, attempt.yields.Backup)
	}
	v.a.Log.Info("migration ended", zap.String("machine", act.Group), zap.String("to", src.To()), zap.Stringer("outcome", res.Outcome),
		zap.String("reason", res.Reason), zap.Duration("total", res.Total), zap.Duration("pause", res.Pause), zap.Stringer("carriage", res.Carriage))
	v.result(act.Migration, res)
	if v.a.Moved != nil {
		v.a.Moved(res)
	}
	if res.Outcome == migration.Moved || res.Outcome == migration.MovedUnseen || res.Outcome == migration.OutcomeNone {
		return nil
	}
	return v.end(ctx, act, res.Reason)
}

// drive runs a migration, unless it was cancelled while it was planned.
func (v *moves) drive(ctx context.Context, act cluster.MoveMachine, src *sending) (res migrator.Result, ran bool) {
	over := false
	v.a.DB.View(func(s *pb.State) {
		mig := s.Groups[act.Group].GetMigration()
		over = mig.GetId() != act.Migration || mig.GetCancel()
	})
	if over {
		return res, false
	}
	v.sending(func() { v.sources[act.Group] = src })
	res = src.Run(ctx)
	v.sending(func() { delete(v.sources, act.Group) })
	return res, true
}

// turn waits until the copy of a migration may begin, whose target is ready. The error says
// why it never will.
func (v *moves) turn(ctx context.Context, act cluster.MoveMachine) error {
	for {
		next := v.a.DB.Next()
		var begun, there bool
		v.a.DB.View(func(s *pb.State) { begun, there = cluster.MigrationTurn(s, act.Group, act.Migration) })
		switch {
		case !there:
			return errors.New("the cluster cancelled it while it was queued")
		case begun:
			hold.At(ctx, "migration", act.Group)
			v.sending(func() {
				if s := v.sources[act.Group]; s != nil {
					s.copies = true
				}
			})
			return nil
		}
		if err := v.a.until(ctx, next); err != nil {
			return err
		}
	}
}

// copying says whether a machine is on its way from here.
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

// sending changes what leaves this node.
func (v *moves) sending(change func()) {
	v.mu.Lock()
	change()
	v.mu.Unlock()
	select {
	case v.parted <- struct{}{}:
	default:
	}
}

// sending is a migration from this node.
type sending struct {
	Transfer
	prepared bool // its target is ready
	copies   bool // it is its turn, and its target was ready
	// yields is set if it was cancelled for another operation, after which it is repeated.
	yields *cluster.CancelMove
}

// share parts what may leave this node among the migrations from it, whenever one begins
// or ends or an administrator sets another limit.
func (v *moves) share() {
	for v.a.Ctx.Err() == nil {
		next := v.a.DB.Next()
		var all int64
		v.a.DB.View(func(s *pb.State) { all = int64(s.GetCluster().GetMigration().GetNodeBandwidth()) })
		v.mu.Lock()
		now, waits := map[*sending]bool{}, 0 // whether it waits for its turn
		for _, s := range v.sources {
			if now[s] = !s.copies; now[s] {
				waits++
			}
		}
		v.mu.Unlock()
		for s, waiting := range now {
			among := len(now) - waits
			if waiting {
				among++ // as it will be when it begins
			}
			s.LimitBandwidth(part(all, among, s.Own()))
		}
		select {
		case <-v.a.Ctx.Done():
		case <-v.parted:
		case <-next:
		}
	}
}

// part is what one of so many migrations may use in a second; 0 is no limit, for all and
// for what it may use by itself too.
func part(all int64, among int, own int64) int64 {
	if all == 0 {
		return own
	}
	rate := max(1, all/int64(among))
	if own > 0 {
		rate = min(rate, own)
	}
	return rate
}

// TellEvent records something that the operator should know of a move.
func (v *moves) TellEvent(level, kind, subject, text string) {
	cmd := &pb.Command{Kind: &pb.Command_Note{Note: &pb.Note{Level: level, Kind: kind, Subject: subject, Text: text}}}
	if _, err := v.a.Propose(v.a.Ctx, cmd); err != nil && v.a.Ctx.Err() == nil {
		v.a.Log.Warn("cannot record an event", zap.String("event", text), zap.Error(err))
	}
}

// end tells the database that a migration is over and the machine stays.
func (v *moves) end(ctx context.Context, act cluster.MoveMachine, reason string) error {
	v.mu.Lock()
	if up := v.updates[act.Migration]; up == nil || !up.Done {
		v.mu.Unlock()
		v.publish(v.ended(up, act, reason))
	} else {
		v.mu.Unlock()
	}
	_, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: act.Group, Id: act.Migration, Reason: reason}}})
	return err
}

// ended is how a move stands that came to its end before it began.
func (v *moves) ended(up *apipb.MigrationUpdate, act cluster.MoveMachine, reason string) *apipb.MigrationUpdate {
	out := &apipb.MigrationUpdate{Id: act.Migration, Vm: act.Group}
	if up != nil {
		out = proto.Clone(up).(*apipb.MigrationUpdate)
	}
	v.a.DB.View(func(s *pb.State) {
		if out.From == "" {
			out.From, out.To = cluster.NodeName(s, act.From), cluster.NodeName(s, act.To)
		}
	})
	out.Done, out.Result, out.Reason, out.Phase = true, "failed", reason, migration.PhaseOver.String()
	return out
}

// switcher proposes that ownership passes. Asked again, it proposes the same
// command, which counts once; "refused" is only answered when the database says
// so after everything that was proposed.
func (v *moves) switcher(act cluster.MoveMachine) func(context.Context) (migration.Answer, error) {
	cmd := &pb.Command{Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: act.Group, Id: act.Migration, Epoch: act.Epoch}}}
	first := true
	return func(ctx context.Context) (migration.Answer, error) {
		var err error
		if first {
			first = false
			_, err = v.a.Propose(ctx, cmd)
		} else {
			_, err = v.a.ProposeAgain(ctx, cmd)
		}
		var refused *replica.RefusedError
		switch {
		case err == nil:
			return migration.AnswerCommitted, nil
		case errors.As(err, &refused):
			return v.refused(ctx, act)
		}
		return migration.AnswerUnknown, err
	}
}

// refused finds out who owns the machine after a refusal.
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

// cancel asks a migration to end; where none runs here, it is over already.
func (v *moves) cancel(ctx context.Context, name string) error {
	v.mu.Lock()
	src := v.sources[name]
	v.mu.Unlock()
	if src != nil {
		src.Cancel("by the administrator")
		return v.a.sleep(ctx, agentInterval) // it takes a moment
	}
	act := cluster.MoveMachine{Group: name}
	v.a.DB.View(func(s *pb.State) {
		mig := s.Groups[name].GetMigration()
		act.Migration, act.From, act.To = mig.GetId(), mig.GetFrom(), mig.GetTo()
	})
	return v.end(ctx, act, "cancelled: by the administrator")
}

// recover puts a process right that an earlier clusterd left behind.
func (v *moves) recover(ctx context.Context, act cluster.RecoverMachine) error {
	mc := v.a.Machine(act.Group)
	if mc == nil {
		return nil
	}
	ctx, cancel := v.a.within(ctx, startTimeout)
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
		// Said once, and looked at again in a while.
		return fmt.Errorf("the process of %s is paused, and was not changed: look at its console", act.Group)
	}
	v.a.clearStates(mc.Folder(), act.Group) // of a save that came to nothing
	v.a.Log.Info("machine recovered", zap.String("name", act.Group), zap.Stringer("action", done), zap.Error(err))
	return err
}

func (v *moves) publish(up *apipb.MigrationUpdate) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.updates[up.Id] == nil {
		v.order = append(v.order, up.Id)
		if len(v.order) > keepMoves {
			delete(v.updates, v.order[0])
			v.order = v.order[1:]
		}
	}
	v.updates[up.Id] = up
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
		up.Phase, up.Bytes, up.Rounds, up.Rate, up.Remaining, up.DirtyRate = p.Phase.String(), p.Sent, p.Rounds, p.Rate, p.Remaining, p.Dirty
		up.TotalMs, up.ExpectedMs, up.PauseLimitMs = p.Elapsed.Milliseconds(), p.Expected.Milliseconds(), p.PauseLimit.Milliseconds()
	})
}

func (v *moves) result(id uint64, r migrator.Result) {
	v.change(id, func(up *apipb.MigrationUpdate) {
		up.Done, up.Reason, up.Bytes, up.Rounds, up.Phase = true, r.Reason, r.Bytes, r.Rounds, migration.PhaseOver.String()
		up.Carriage = r.Carriage.String()
		up.TotalMs, up.PauseUs, up.QemuPauseMs = r.Total.Milliseconds(), r.Pause.Microseconds(), r.QEMUPause.Milliseconds()
		switch r.Outcome {
		case migration.Moved, migration.MovedUnseen:
			up.Result = "completed"
		case migration.OutcomeNone:
			up.Result = "unknown"
		default:
			up.Result = "failed"
		}
	})
}

// List returns how migrations stand; one, where id is not 0.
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
