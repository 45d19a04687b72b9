package sim

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/host/disk"
	"quorate/internal/mutant"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/lease"
	"quorate/node/noded/lease/storagelease"
)

// This file is the part of noded that copes without a lease from the leader, around the product's own storagelease.

// lapse is a period without a lease from the leader, on the node's clock.
type lapse struct {
	began, ended time.Duration
	blackout     bool
}

func (l lapse) lasts() bool { return l.began != 0 && l.ended == 0 }

// runUntil returns until when the VMs may run.
func (d *noded) runUntil() time.Duration {
	if len(d.volumes) == 0 {
		return d.until
	}
	least, most := forever, time.Duration(0)
	for _, a := range d.volumes {
		least, most = min(least, a.until), max(most, a.until)
	}
	if mutant.On("one volume's lease is enough") {
		least = most
	}
	return max(d.until, least)
}

// followLeases freezes or thaws the VMs, and stops the groups, now and whenever a lease ends.
func (d *noded) followLeases() {
	if d.state != "active" {
		return
	}
	now, run := d.n.mono(), d.runUntil()
	if now >= d.until && mutant.On("lost lease kills") {
		d.lose("its lease ran out")
		return
	}
	if now >= d.until && !d.lapse.lasts() {
		d.w.tell(d.n.name, "has no lease from the leader")
		d.n.checkLapseForNetworks()
		d.lapse, d.groupsStopped = lapse{began: d.until}, true
		d.n.endRoles()
		clear(d.n.ownMounts)
		d.dropAddresses()
	}
	if now >= d.until {
		gives := false
		for _, a := range d.volumes {
			gives = gives || now < a.until
		}
		d.lapse.blackout = d.lapse.blackout || !gives
	}
	d.setHolding(now >= run && !mutant.On("runs without a lease") || d.holding && mutant.On("hold never ends"))
	next := run
	if now < d.until {
		next = d.until
	}
	if next > now && (d.due <= now || next < d.due) {
		d.due = next
		d.w.e.after(d.n.real(next-now)+time.Microsecond, d.p, func() {
			if d.due == next { // the clock may have slowed down meanwhile
				d.due = 0
			}
			d.followLeases()
		})
	}
}

// setHolding freezes or thaws the node's VMs.
func (d *noded) setHolding(holding bool) {
	if d.holding == holding {
		return
	}
	d.holding = holding
	for _, m := range d.n.machines {
		switch {
		case m.isRole():
		case holding:
			m.p.suspend()
			d.w.done.Holds++
			d.w.tell(d.n.name, "holds %s, process %d", m.group, m.pid)
		default:
			m.p.resume()
			d.w.tell(d.n.name, "lets %s continue, process %d", m.group, m.pid)
			d.w.checks.machine.thawed(m)
		}
	}
}

func (d *noded) lapseStatus() *keeperpb.Lapse {
	l, now := d.lapse, d.n.mono()
	if l.began == 0 {
		return nil
	}
	if l.ended == 0 {
		l.ended = now
	}
	return &keeperpb.Lapse{
		Id: uint64(l.began), BeganMsAgo: (now - l.began).Milliseconds(), LengthMs: (l.ended - l.began).Milliseconds(), Over: !d.lapse.lasts(),
		Blackout: l.blackout,
	}
}

func (d *noded) holder() storagelease.Holder {
	return storagelease.Holder{Cluster: cluster.KeyTag(d.w.id), Node: d.n.id, Epoch: d.conf.epoch}
}

// permit is that of the volume's guard.
func (a *attached) permit() error {
	if a.d.n.mono() < a.until {
		return nil
	}
	return a.d.permit()
}

// slots is a volume's LUN as a storagelease.Device, and its node as a storagelease.Node.
type slots struct{ a *attached }

func (s slots) ReadAt(ctx context.Context, p []byte, off int64) error {
	if s.a.shut {
		return disk.ErrFenced
	}
	return s.a.g.ReadAt(ctx, p, off)
}

func (s slots) WriteAt(ctx context.Context, p []byte, off int64) error {
	return s.a.modifyIn(ctx, func(ctx context.Context) error { return s.a.g.WriteAt(ctx, p, off) })
}

func (s slots) Flush(ctx context.Context) error { return s.a.modifyIn(ctx, s.a.g.Flush) }

func (s slots) Now() time.Duration { return s.a.d.n.mono() }

func (s slots) LeaderLease() (until, span time.Duration) { return s.a.d.until, s.a.d.conf.lease }

func (s slots) Facts() storagelease.Facts {
	return storagelease.Facts{Holding: s.a.d.holding, Empty: s.a.lease.ShutdownAsked() && len(s.a.d.n.machines) == 0}
}

// slotTimeout limits one step on the slots of a volume.
const slotTimeout = 5 * time.Second

// tendLeases begins a step of each volume's lease.
func (d *noded) tendLeases() {
	if d.state != "active" || d.conf.slot == 0 || d.n.writesNoHeartbeats {
		return
	}
	for _, name := range sorted(d.volumes) {
		a := d.volumes[name]
		if a.lease == nil {
			a.lease = storagelease.New(slots{a}, d.conf.slot, d.holder(), slots{a}, 0)
		}
		if !a.tending && a.lease.Due() {
			a.tending = true
			d.p.spawn(a.tend)
		}
	}
}

func (a *attached) tend() {
	defer func() { a.tending = false }()
	ctx, cancel := a.d.p.withTimeout(context.Background(), slotTimeout)
	defer cancel()
	err := a.lease.Tend(ctx)
	switch {
	case a.shut:
	case errors.Is(err, storagelease.ErrRevoked):
		a.d.lose("its lease from " + a.name + " was revoked")
	case a.lease.Until() != a.until:
		a.until = a.lease.Until()
		a.d.w.done.StorageLeases++
		a.d.followLeases()
	}
}

// keyLost handles a key that is gone, as Keeper.keyLost does.
func (a *attached) keyLost() {
	d := a.d
	if d.conf.slot == 0 {
		d.w.checks.kills.keyLost(d.n)
		d.lose("another node has removed its key")
		return
	}
	if a.readmitting {
		return
	}
	a.readmitting = true
	d.p.spawn(func() {
		defer func() { a.readmitting = false }()
		for pause := d.conf.lease; ; pause = d.conf.lease / 4 {
			d.w.e.sleep(d.n.real(pause))
			if a.shut || a.registerAgain() {
				return
			}
		}
	})
}

// registerAgain reports whether it has settled what the missing key means.
func (a *attached) registerAgain() bool {
	ctx, cancel := a.d.p.withTimeout(context.Background(), slotTimeout)
	defer cancel()
	s, err := storagelease.Read(ctx, slots{a}, a.d.conf.slot, a.d.holder())
	if s.Revoked && !a.shut {
		a.d.lose("another node has removed its key")
		return true
	}
	if err != nil || a.d.permit() != nil {
		return false
	}
	a.io.Lock()
	defer a.io.Unlock()
	return a.shut || a.g.Admit(ctx, a.key) == nil
}

// revoke ends the leases from the volume that a node, or all nodes if it is 0, has up to an epoch.
func (a *attached) revoke(node, epoch uint64) error {
	if mutant.On("forced quorum revokes no lease") && cluster.IncarnationOfEpoch(a.d.conf.epoch) != 0 {
		return nil
	}
	ctx, cancel := a.d.p.withTimeout(context.Background(), time.Minute)
	defer cancel()
	victims := storagelease.Victims{Cluster: a.d.holder().Cluster, Node: node, Epoch: epoch}
	wait, err := storagelease.Revoke(ctx, slots{a}, victims, a.d.conf.lease)
	if wait > 0 {
		a.d.w.tell(a.d.n.name, "waits for a revoked lease from %s", a.name)
		a.d.w.e.sleep(a.d.n.real(wait))
	}
	return err
}

// RevokeLease implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) RevokeLease(
	ctx context.Context, r *connect.Request[keeperpb.RevokeLeaseRequest],
) (*connect.Response[keeperpb.RevokeLeaseResponse], error) {
	return answerOf(&keeperpb.RevokeLeaseResponse{}, k.volume(ctx, r.Msg.Volume, func(a *attached) error {
		return a.revoke(r.Msg.Node, r.Msg.NodeEpoch)
	}))
}

// ResumeGroups implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) ResumeGroups(
	ctx context.Context, r *connect.Request[keeperpb.ResumeGroupsRequest],
) (*connect.Response[keeperpb.ResumeGroupsResponse], error) {
	return answerOf(&keeperpb.ResumeGroupsResponse{}, k.call(ctx, func(d *noded) error {
		if d.state != "active" || d.permit() != nil || uint64(d.lapse.began) != r.Msg.Lapse {
			return lease.ErrNoLease
		}
		d.groupsStopped = false
		return nil
	}))
}

// Survey implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) Survey(
	ctx context.Context, r *connect.Request[keeperpb.SurveyRequest],
) (*connect.Response[keeperpb.SurveyResponse], error) {
	res := &keeperpb.SurveyResponse{}
	return answerOf(res, k.call(ctx, func(d *noded) error {
		res.Read, res.Heartbeats = d.survey(r.Msg.Nodes)
		res.Lapse = d.lapseStatus()
		return nil
	}))
}

// survey reads the heartbeats of nodes on all volumes, with the limits of Keeper.survey.
func (d *noded) survey(nodes []*keeperpb.SilentNode) (read bool, heartbeats []*keeperpb.Heartbeat) {
	if len(nodes) == 0 {
		return false, nil
	}
	newest := make([]storagelease.Standing, len(nodes))
	busy, end := 0, d.w.e.now+time.Second
	for _, name := range sorted(d.volumes) {
		a := d.volumes[name]
		if a.surveying {
			continue
		}
		a.surveying, busy = true, busy+1
		d.p.spawn(func() {
			if a.survey(nodes, newest) && !read {
				read, end = true, d.w.e.now+100*time.Millisecond
			}
			a.surveying, busy = false, busy-1
		})
	}
	for pause := time.Millisecond; busy > 0 && d.w.e.now < end; pause = min(2*pause, 50*time.Millisecond) {
		d.w.e.sleep(pause)
	}
	for i, s := range newest {
		heartbeats = append(heartbeats, &keeperpb.Heartbeat{
			Node: nodes[i].Node, Counter: s.Counter, Holding: s.Facts.Holding, Empty: s.Facts.Empty,
		})
	}
	return read, heartbeats
}

// survey updates the newest standing of each node, and reports whether the volume has responded.
func (a *attached) survey(nodes []*keeperpb.SilentNode, newest []storagelease.Standing) bool {
	ctx, cancel := a.d.p.withTimeout(context.Background(), slotTimeout)
	defer cancel()
	for i, n := range nodes {
		holder := storagelease.Holder{Cluster: a.d.holder().Cluster, Node: n.Node, Epoch: n.NodeEpoch}
		s, err := storagelease.Read(ctx, slots{a}, int(n.LeaseSlot), holder)
		if err != nil {
			return false
		}
		if s.Counter > newest[i].Counter {
			newest[i] = s
		}
		if n.AskShutdown && !s.ShutdownAsked {
			_ = storagelease.AskShutdown(ctx, slots{a}, int(n.LeaseSlot), holder) // the next survey repeats it
		}
	}
	return true
}
