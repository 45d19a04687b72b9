package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	migrator "quorate/migration/agent"

	"quorate/cluster"
	"quorate/migration"
	"quorate/migration/migrationpb"
	"quorate/node/agent"
)

// transfers runs a node's migrations. It is a fake of migration/agent around the product's own state
// machines, and implements agent.Transfers.
type transfers struct{ c *clusterd }

// These timings mirror those of migration/agent.
const (
	pollEvery = 100 * time.Millisecond
	pingEvery = time.Second
	silence   = 5 * time.Second
)

// control is the connection between the two ends of a migration.
type control struct {
	w      *world
	source *sourceEnd
	target *targetEnd
	heard  [2]time.Duration // when the source and the target each last heard from the other
	closed bool
	queued [2]time.Duration // when the last message in each direction arrives
}

// say sends a message, preserving order. up means from the target to the source.
func (k *control) say(up bool, from, to *clusterd, arrive func()) {
	side := 1
	if up {
		side = 0
	}
	at := max(k.w.e.now+k.w.e.between(100*time.Microsecond, 500*time.Microsecond), k.queued[side])
	k.queued[side] = at
	k.w.e.after(at-k.w.e.now, nil, func() {
		if k.closed || from.p.dead || to.p.dead || !k.w.connected(from.n.id, to.n.id) {
			return
		}
		k.w.e.happen(to.p, func() { k.heard[side] = k.w.e.now; arrive() })
	})
}

// sourceEnd drives a migration from its source. It implements agent.Transfer.
type sourceEnd struct {
	c       *clusterd
	s       *migration.Source
	act     cluster.MoveMachine
	hooks   agent.SendHooks
	ctx     context.Context
	m       *machine
	k       *control
	relay   *relay
	inbox   []migration.SourceInput
	started bool
	outcome migration.Outcome
	reason  string
}

// Send implements agent.Transfers.
func (v transfers) Send(_ context.Context, act cluster.MoveMachine, mc agent.Machine, hooks agent.SendHooks) (agent.Transfer, error) {
	c := v.c
	peer := c.w.node(act.To)
	if peer == nil || peer.clusterd == nil || peer.clusterd.v == nil || !c.w.connected(c.n.id, act.To) {
		c.w.e.sleep(time.Second)
		return nil, errors.New("the target cannot be reached")
	}
	settings, err := mc.Settings().Encode()
	if err != nil {
		return nil, err
	}
	x := &sourceEnd{c: c, s: migration.NewSource(migration.SourceOptions{}), act: act, m: mc.(*handle).m, hooks: hooks}
	x.m.mig = transfer{}
	x.k = &control{w: c.w, source: x, heard: [2]time.Duration{c.w.e.now, c.w.e.now}}
	x.k.target = &targetEnd{
		c: peer.clusterd, t: migration.NewTarget(migration.TargetOptions{}), k: x.k, name: fmt.Sprintf("%s/%d", c.w.id, act.Migration),
		offer: &migrationpb.Offer{Vm: act.Group, Epoch: act.Epoch, Source: c.n.name, Settings: settings},
	}
	return x, nil
}

// Run implements agent.Transfer.
func (x *sourceEnd) Run(ctx context.Context) migrator.Result {
	c := x.c
	x.ctx = ctx
	x.drive()
	x.k.closed = true
	c.w.tell(c.n.name, "the move of %s to s%d ended: %v %s", x.act.Group, x.act.To, x.outcome, x.reason)
	c.w.checks.migration.ended(x)
	switch x.outcome {
	case migration.Moved, migration.MovedUnseen, migration.OutcomeNone:
		c.w.done.Moves++
	default:
		c.w.done.MovesFailed++
	}
	return migrator.Result{Outcome: x.outcome, Reason: x.reason}
}

// Cancel implements agent.Transfer.
func (x *sourceEnd) Cancel(reason string) {
	x.inbox = append(x.inbox, migration.Cancel{Reason: reason})
}

// LimitBandwidth implements agent.Transfer.
func (*sourceEnd) LimitBandwidth(int64) {}

// Own implements agent.Transfer.
func (*sourceEnd) Own() int64 { return 0 }

// To implements agent.Transfer.
func (x *sourceEnd) To() string { return fmt.Sprintf("s%d", x.act.To) }

// drive runs the state machine to completion.
func (x *sourceEnd) drive() {
	e := x.c.w.e
	x.step(x.status())
	x.step(migration.Begin{PauseFirst: x.c.w.pauseFirst})
	pinged, lost := time.Duration(0), false
	for x.outcome == migration.OutcomeNone {
		for len(x.inbox) > 0 && x.outcome == migration.OutcomeNone {
			in := x.inbox[0]
			x.inbox = x.inbox[1:]
			x.step(in)
		}
		if in := x.status(); in != nil {
			x.step(in)
		}
		x.step(migration.Tick{})
		if e.now-pinged >= pingEvery {
			pinged = e.now
			x.tell(nil)
		}
		if !lost && e.now-x.k.heard[0] > silence {
			lost = true
			x.step(migration.ControlLost{Reason: "silence"})
		}
		if x.outcome == migration.OutcomeNone {
			e.sleep(pollEvery)
		}
	}
}

// turn waits until the copy may begin.
func (x *sourceEnd) turn() {
	if err := x.hooks.Turn(x.ctx); err != nil {
		x.Cancel(err.Error())
		return
	}
	x.inbox = append(x.inbox, migration.ItsTurn{})
}

// status returns the status of the source QEMU, or nil if it does not respond.
func (x *sourceEnd) status() migration.SourceInput {
	switch {
	case x.m.p.dead:
		return migration.SourceLost{Reason: "it ended"}
	case x.m.p.frozen:
		return nil
	}
	st := migration.SourceStatus{Run: x.m.runState(), Sample: migration.Sample{Total: 1, Rounds: 1}}
	if x.started {
		st.Transfer = x.m.mig.state
	}
	return st
}

func (x *sourceEnd) step(in migration.SourceInput) {
	if in == nil {
		return
	}
	for _, e := range x.s.Step(x.c.n.now(), in) {
		x.carry(e)
	}
}

// tell sends a message to the target; nil is a ping.
func (x *sourceEnd) tell(in migration.TargetInput) {
	t := x.k.target
	x.k.say(false, x.c, t.c, func() {
		if in != nil {
			t.take(in)
		}
	})
}

func (x *sourceEnd) carry(effect migration.SourceEffect) {
	switch e := effect.(type) {
	case migration.PrepareTarget:
		x.tell(migration.Offered{})
	case migration.AwaitTurn:
		x.c.p.spawn(x.turn)
	case migration.StartTransfer:
		t := x.k.target
		if x.m.p.dead || t.m == nil || t.m.p.dead || x.m.p.frozen {
			x.inbox = append(x.inbox, migration.TransferRefused{Reason: "QEMU does not answer"})
			return
		}
		x.started = true
		x.relay = join(x.c.w, x.m, t.m, x.c, t.c, x.c.w.pauseFirst)
	case migration.PauseSource:
		if !x.m.p.dead && !x.m.p.frozen {
			x.m.pause("paused")
			x.m.mig.run = migration.Paused
		}
	case migration.ContinueTransfer:
		x.relay.goOn = true
	case migration.CloseRelay:
		if x.relay != nil {
			x.relay.cut()
		}
	case migration.KillTarget:
		x.tell(migration.ToldKill{})
	case migration.ProposeSwitch:
		x.c.p.spawn(x.propose)
	case migration.TellRun:
		x.tell(migration.ToldRun{})
	case migration.ResumeSource:
		if !x.m.p.dead && !x.m.p.frozen {
			x.m.run("the move was given up")
		}
	case migration.KillSource:
		x.m.quit()
	case migration.SourceFinished:
		x.outcome, x.reason = e.Outcome, e.Reason
	}
}

// propose proposes the transfer of ownership.
func (x *sourceEnd) propose() {
	x.c.w.moment(atSwitch, x.c.n, 2*time.Millisecond)
	answer, err := x.hooks.Switch(x.ctx)
	in := migration.Answered{Answer: answer}
	if err != nil {
		in.Reason = err.Error()
	}
	x.inbox = append(x.inbox, in)
}

// targetEnd is a migration's target.
type targetEnd struct {
	c       *clusterd
	t       *migration.Target
	k       *control
	name    string // the migration's ID
	offer   *migrationpb.Offer
	m       *machine
	inbox   []migration.TargetInput
	running bool // its loop has begun
	asking  bool
	outcome migration.TargetOutcome
}

// take queues a message from the source.
func (t *targetEnd) take(in migration.TargetInput) {
	t.inbox = append(t.inbox, in)
	if !t.running {
		t.running = true
		t.c.p.spawn(t.drive)
	}
}

func (t *targetEnd) drive() {
	e := t.c.w.e
	pinged, lost := time.Duration(0), false
	for t.outcome == migration.TargetNone {
		for len(t.inbox) > 0 && t.outcome == migration.TargetNone {
			in := t.inbox[0]
			t.inbox = t.inbox[1:]
			t.step(in)
		}
		switch {
		case t.m == nil:
		case t.m.p.dead:
			t.step(migration.TargetLost{Reason: "it ended"})
		case !t.m.p.frozen:
			t.step(migration.TargetStatus{Run: t.m.runState(), Transfer: t.m.mig.state})
		}
		t.step(migration.TargetTick{})
		if e.now-pinged >= pingEvery {
			pinged = e.now
			t.tell(nil)
		}
		if !lost && (t.k.closed || e.now-t.k.heard[1] > silence) {
			lost = true
			t.step(migration.SourceSilent{Reason: "silence"})
		}
		if t.outcome == migration.TargetNone {
			e.sleep(pollEvery)
		}
	}
	t.c.w.tell(t.c.n.name, "the move of %s to here ended: %v", t.offer.Vm, t.outcome)
	t.c.agent.Moves.Finished(t.offer, t.outcome, "")
}

func (t *targetEnd) step(in migration.TargetInput) {
	for _, e := range t.t.Step(t.c.n.now(), in) {
		t.carry(e)
	}
}

// tell sends a message to the source; nil is a ping.
func (t *targetEnd) tell(in migration.SourceInput) {
	x := t.k.source
	t.k.say(true, t.c, x.c, func() {
		if in != nil {
			x.inbox = append(x.inbox, in)
		}
	})
}

func (t *targetEnd) carry(effect migration.TargetEffect) {
	switch e := effect.(type) {
	case migration.Prepare:
		t.c.p.spawn(t.prepare)
	case migration.SendReady:
		t.tell(migration.TargetReady{})
	case migration.SendLoaded:
		t.c.w.moment(whenLoaded, t.c.n, 2*time.Millisecond)
		t.tell(migration.TargetLoaded{})
	case migration.SendRunning:
		t.tell(migration.TargetRunning{})
	case migration.SendGone:
		t.tell(migration.TargetGone{})
	case migration.SendFailed:
		t.tell(migration.TargetFailed(e))
	case migration.KillTargetQEMU:
		if t.m != nil {
			t.m.quit()
		}
	case migration.Continue:
		if t.m != nil && !t.m.p.dead && !t.m.p.frozen && t.m.mig.state == migration.TransferCompleted {
			t.m.run("moved here")
		}
	case migration.AskOwner:
		if !t.asking {
			t.asking = true
			t.c.p.spawn(t.ask)
		}
	case migration.Renounce:
		if !t.asking {
			t.asking = true
			t.c.p.spawn(func() {
				_ = t.c.agent.Moves.Renounce(t.c.agent.Ctx, t.name, t.offer) // ask determines the outcome
				t.ask()
			})
		}
	case migration.TargetFinished:
		t.outcome = e.Outcome
	}
}

// prepare starts the process that receives the VM, if the database assigns the migration to this node.
func (t *targetEnd) prepare() {
	mc, err := t.c.agent.Moves.Prepare(t.c.agent.Ctx, t.offer)
	if err != nil {
		t.inbox = append(t.inbox, migration.PrepareFailed{Reason: err.Error()})
		return
	}
	t.m = mc.(*handle).m
	t.inbox = append(t.inbox, migration.Prepared{})
}

func (t *targetEnd) ask() {
	owner, err := t.c.agent.Moves.Owner(t.c.agent.Ctx, t.name, t.offer)
	t.asking = false
	if err == nil && owner != migration.OwnerUnknown {
		t.inbox = append(t.inbox, migration.OwnerIs{Owner: owner})
	}
}

// recoverEvery mirrors the interval of migration/agent.
const recoverEvery = 250 * time.Millisecond

// Recover implements agent.Transfers.
func (v transfers) Recover(
	ctx context.Context, mc agent.Machine, incoming bool, ownerOf func(context.Context) (migration.Owner, error),
) (migration.Action, error) {
	m := mc.(*handle).m
	for ; ; v.c.w.e.sleep(recoverEvery) {
		owner, err := ownerOf(ctx)
		if err != nil {
			owner = migration.OwnerUnknown
		}
		if owner == migration.OwnerElse {
			return migration.ActKill, mc.Kill(ctx)
		}
		if ctx.Err() != nil {
			return migration.ActWait, ctx.Err()
		}
		if m.p.frozen || m.p.dead {
			continue
		}
		action := migration.Recover(incoming, m.runState(), m.mig.state, owner)
		if action != migration.ActWait {
			v.c.w.tell(v.c.n.name, "recovers %s: %v", m.group, action)
		}
		switch action {
		case migration.ActLeave:
			return action, nil
		case migration.ActResume:
			return action, mc.Cont(ctx)
		case migration.ActKill, migration.ActRestart:
			return action, mc.Kill(ctx)
		}
	}
}
