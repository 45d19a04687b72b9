package sim

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"time"

	"quorate/csv/volume"
	"quorate/host/disk"
	"quorate/node/noded/lease"
	"quorate/node/noded/lease/storagelease"
)

// persistentState is the state that noded stores on the node's disk.
type persistentState struct {
	configured     bool
	epoch, fencedE uint64
	lease, beat    time.Duration // the longest lease that it accepts, and the renewal interval
	slot           int           // for leases from the storage
	// luns maps the volumes to which this node may still have writes in flight to its keys.
	luns     map[string]disk.Key
	released map[string]uint64 // the epoch at which each volume was released
}

// noded is a fake of node/noded around the product's own lease and write gate. It has the volumes' data
// path, and only those parts of the coordinator that matter for fencing.
type noded struct {
	n       *node
	w       *world
	p       *process
	conf    persistentState // the persistent state, including unsaved changes
	state   string
	lease   lease.Lease
	until   time.Duration // on the node's clock
	started time.Duration // on the node's clock
	leader  uint64
	in      uint64 // the incarnation of the cluster in which it has its lease
	volumes map[string]*attached
	unclean map[string]*attached
	admin   *lock            // held while all volumes are detached
	coming  map[string]*lock // held while a volume is attached
	losing  *lock            // held while a lease loss is handled
	// addressing is held while an address is added or removed.
	addressing *lock
	// due is when followLeases runs next.
	due                    time.Duration
	lapse                  lapse
	holding, groupsStopped bool
}

// These limits mirror those of node/noded.
const (
	drainLimit = 300 * time.Millisecond
	minAsk     = 100 * time.Millisecond
)

func (n *node) startNoded() {
	if n.noded != nil || !n.powered || n.frozen || n.runsImage(hangingImage) {
		return
	}
	p := n.process("noded")
	d := &noded{
		n: n, w: n.w, p: p, conf: n.keeping, state: "unjoined", volumes: map[string]*attached{}, unclean: map[string]*attached{},
		admin: &lock{e: n.w.e}, coming: map[string]*lock{}, losing: &lock{e: n.w.e}, addressing: &lock{e: n.w.e}, started: n.mono(),
	}
	n.noded = d
	d.endMachines() // their disks disappeared with the previous noded
	d.dropAddresses()
	for name, key := range d.conf.luns {
		d.unclean[name] = &attached{d: d, name: name, l: n.w.luns["naa."+name], key: key, io: &lock{e: n.w.e}}
	}
	if d.conf.configured {
		d.enterEpoch()
	}
	var again func()
	again = func() {
		d.renew()
		d.tendLeases()
		n.w.e.after(n.real(cmp.Or(d.conf.beat, n.w.profile.LeaseBeat)), p, again)
	}
	n.w.e.after(n.w.e.between(0, n.w.profile.LeaseBeat), p, again)
}

func (d *noded) enterEpoch() {
	d.state = "waiting"
	if d.conf.epoch <= d.conf.fencedE {
		d.state = "fenced"
	}
}

// killMachines is endMachines as a decision of the product.
func (d *noded) killMachines() {
	for _, m := range d.n.machines {
		d.w.checks.kills.kills(m, "noded")
	}
	d.endMachines()
}

// endMachines ends all VMs and services. The groups' disks end with them, as in the keeper.
func (d *noded) endMachines() {
	clear(d.n.ownMounts)
	for _, m := range d.n.machines {
		m.end()
	}
	d.n.machines = nil
}

// renew makes one attempt to renew the lease.
func (d *noded) renew() {
	if d.state != "waiting" && d.state != "active" {
		return
	}
	if d.leader != 0 {
		leader, heard := d.leader, false
		d.question(leader, func(ok bool) { heard = ok })
		d.w.e.after(d.n.real(max(d.conf.lease/3, minAsk)), d.p, func() {
			if !heard && d.leader == leader {
				d.leader = 0
			}
		})
		return
	}
	for _, n := range d.w.nodes {
		d.question(n.id, func(bool) {})
	}
}

// question requests a lease from one clusterd, and follows redirects to the leader.
func (d *noded) question(to uint64, then func(granted bool)) {
	asked, epoch := d.conf.epoch, d.conf.epoch
	sent := d.n.mono()
	limit := max(d.conf.lease/3, minAsk)
	take := func(a leaseAnswer) {
		switch {
		case d.n.mono()-sent > limit:
		case a.granted:
			then(d.granted(to, epoch, sent, a))
		case a.leader != 0 && a.leader != to:
			d.question(a.leader, then)
		}
	}
	d.w.ask(d.n.id, to, func(reply func(func())) {
		n := d.w.node(to)
		if n == nil || n.clusterd == nil || n.clusterd.v == nil || n.clusterd.p.frozen {
			return
		}
		n.clusterd.holdRenewal(d.n.id, asked, func(a leaseAnswer) {
			reply(func() { d.w.e.happen(d.p, func() { take(a) }) })
		})
	})
}

// holdRenewal responds to a lease request, either immediately or once there is a leader.
func (c *clusterd) holdRenewal(node, epoch uint64, answer func(leaseAnswer)) {
	p, answered := c.timings().Short, false
	var try func(last bool)
	try = func(last bool) {
		if answered {
			return
		}
		a := c.renew(node, epoch)
		if answered = a.granted || last || !p.HoldsRenewal(c.n.now(), leadership(c.leading()), c.routes.Last(c.leaderNode())); answered {
			answer(a)
			return
		}
		c.onChange = append(c.onChange, func() { try(false) })
	}
	try(false)
	if !answered {
		c.w.e.after(c.n.real(p.LeaseBeat), c.p, func() { try(true) })
	}
}

type leaseAnswer struct {
	granted    bool
	in, leader uint64
	age, lease time.Duration
}

func (c *clusterd) renew(node, epoch uint64) leaseAnswer {
	if c.db.State().Cluster == nil {
		return leaseAnswer{}
	}
	a := c.leases.Renew(c.n.now(), leadership(c.leading()), c.db.State(), node, epoch)
	if a.Reason != "" {
		return leaseAnswer{leader: c.leaderNode()}
	}
	return leaseAnswer{granted: true, in: c.incarnation, age: a.Age + time.Millisecond, lease: a.Lease}
}

func (d *noded) granted(from, epoch uint64, sent time.Duration, a leaseAnswer) bool {
	if d.conf.epoch != epoch || d.state != "waiting" && d.state != "active" {
		return false
	}
	next := d.lease
	until, err := next.Granted(sent, a.age, min(a.lease, d.conf.lease))
	now := d.n.mono()
	if err != nil || until <= now || d.state == "active" && d.until <= now && !d.lapse.lasts() {
		return false
	}
	if d.lapse.lasts() {
		d.lapse.ended = now
		d.w.tell(d.n.name, "has the lease from the leader again")
	}
	d.lease = next
	d.until = until
	d.leader = from
	d.in = a.in
	d.n.hold(until)
	if d.state == "waiting" {
		d.state = "active"
		d.w.tell(d.n.name, "has the lease, epoch %d", epoch)
	}
	d.w.checks.address.seen(d.n)
	d.followLeases()
	return true
}

// permit fails if the lease from the leader has expired.
func (d *noded) permit() error {
	if d.n.mono() >= d.until {
		return lease.ErrNoLease
	}
	return nil
}

// lose handles a fence: it shuts the write gates, kills the
// VMs, and then completes pending I/O.
func (d *noded) lose(why string) {
	if d.state != "active" {
		return
	}
	if d.losing.held { // by a release
		d.p.spawn(func() {
			d.losing.Lock() // until the release is over
			defer d.lose(why)
			d.losing.Unlock()
		})
		return
	}
	d.losing.held = true
	volumes := d.volumes
	d.volumes = map[string]*attached{}
	for _, a := range volumes {
		a.shut = true
	}
	d.state = "fenced"
	d.endEpoch()
	d.w.tell(d.n.name, "fences itself: %s", why)
	d.killMachines()
	d.dropAddresses()
	d.p.spawn(func() {
		defer d.losing.Unlock()
		for _, name := range sorted(volumes) {
			a := volumes[name]
			if !a.drained() {
				d.unclean[a.name] = a
			}
			_ = a.g.Close()
		}
		_ = d.save() // otherwise the next noded would not know that the epoch has ended
	})
}

// save writes the persistent state to the node's disk.
func (d *noded) save() error {
	if d.n.disk.broken || d.n.disk.full {
		return errDisk
	}
	d.n.keeping = d.conf
	return nil
}

func (d *noded) endEpoch() {
	d.conf.fencedE = max(d.conf.fencedE, d.conf.epoch)
	d.lease.Revoke()
	d.until, d.lapse, d.holding, d.groupsStopped = 0, lapse{}, false, false
}

// release stops everything cleanly and returns the lease. On success, this node can no longer write to any
// volume except the returned ones.
func (d *noded) release() (unsettled []string, err error) {
	d.admin.Lock()
	defer d.admin.Unlock()
	for _, name := range sorted(d.coming) {
		d.coming[name].Lock()
		d.coming[name].Unlock() //nolint:staticcheck // who comes now waits for admin
	}
	d.killMachines()
	d.losing.Lock() // waits until the handling of a lease loss is complete
	defer d.losing.Unlock()
	d.dropAddresses()
	volumes := d.volumes
	d.volumes = map[string]*attached{}
	for _, name := range sorted(volumes) {
		a := volumes[name]
		a.shut = true
		a.coord = nil
		clean := a.drained()
		if clean {
			clean = a.unregister(a.x) == nil
		}
		_ = a.g.Close()
		if !clean {
			d.unclean[name] = a
		} else if err := d.forget(name); err != nil {
			return nil, err
		}
	}
	for _, name := range sorted(d.unclean) {
		if err := d.settle(name); errors.Is(err, errDisk) {
			return nil, err
		} else if err != nil {
			unsettled = append(unsettled, name)
		}
	}
	d.leader = 0
	if d.conf.configured {
		d.state = "released"
		d.endEpoch()
		return unsettled, d.save()
	}
	return unsettled, nil
}

// settle uses a new session to make sure that no earlier write to a volume is still in flight.
func (d *noded) settle(name string) error {
	a := d.unclean[name]
	if a == nil {
		return nil
	}
	if err := a.quieten(); err != nil {
		return err
	}
	delete(d.unclean, name)
	return d.forget(name)
}

// detach stops using a volume, and unregisters this node's key from its LUN.
func (d *noded) detach(name string) error {
	if a := d.volumes[name]; a != nil {
		a.coord = nil
		a.shut = true
		if a.drained() && a.unregister(a.x) == nil {
			delete(d.volumes, name)
			_ = a.g.Close()
			return d.forget(name)
		}
		d.abandon(name)
	}
	return d.settle(name)
}

// abandon stops using a volume without contacting its LUN.
func (d *noded) abandon(name string) {
	a := d.volumes[name]
	if a == nil {
		return
	}
	delete(d.volumes, name)
	a.shut, a.coord = true, nil
	_ = a.g.Close()
	d.unclean[name] = a
}

// remember notes that this node may write to a volume's LUN.
func (d *noded) remember(name string, key disk.Key) error {
	luns := map[string]disk.Key{}
	maps.Copy(luns, d.conf.luns)
	luns[name] = key
	d.conf.luns = luns
	return d.save()
}

// forget records that this node has no writes in flight to a volume's LUN.
func (d *noded) forget(name string) error {
	d.conf.luns = maps.Clone(d.conf.luns)
	delete(d.conf.luns, name)
	return d.save()
}

// quieten resets a LUN over a new session, and unregisters.
func (a *attached) quieten() error {
	x, err := a.l.open(a.d.n, a.d.p, "volume")
	if err != nil {
		return err
	}
	defer func() { _ = x.Close() }()
	ctx, cancel := a.d.p.withTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err = pastAttention(func() error { return x.ReadAt(ctx, make([]byte, blockSize), 0) })
	if err == nil {
		err = disk.RemoveOtherPaths(ctx, x.asLUN(), a.key)
	}
	if err == nil {
		err = x.ResetUnit(ctx)
	}
	if err == nil {
		_ = a.unregister(x)
	}
	return err
}

// configure starts an epoch, after releasing everything from an earlier one.
func (d *noded) configure(epoch uint64, span, beat time.Duration, slot int) error {
	k := &d.conf
	if k.configured && k.epoch != epoch {
		if _, err := d.release(); err != nil {
			return err
		}
	}
	if k.configured && epoch < k.epoch || len(d.volumes) > 0 && epoch > k.epoch {
		return errors.New("that epoch cannot begin")
	}
	before := *k
	k.configured = true
	k.epoch = epoch
	k.lease = span
	k.beat, k.slot = beat, slot
	if err := d.save(); err != nil {
		*k = before
		return err
	}
	if !before.configured || before.epoch != epoch {
		d.lease = lease.Lease{}
		d.until = 0
		d.leader = 0
		d.enterEpoch()
	}
	return nil
}

// attached is a volume in use on a node.
type attached struct {
	d     *noded
	name  string
	l     *lun
	x     *nexus
	g     *disk.Guard
	key   disk.Key
	epoch uint64 // the last coordinator epoch that was reported to this node
	coord *coordinator
	// io is held during each I/O, because the gate's own blocking is not simulated.
	io        *lock
	shut      bool
	uncertain bool
	pathLost  bool
	// incarnation identifies the attachment. unmapping is set during a round of returnSpace.
	incarnation uint64
	unmapping   bool
	// lease is the lease from the volume, which ends at until.
	lease                           *storagelease.Lease
	until                           time.Duration
	tending, surveying, readmitting bool
}

// coordinator is the simulated part of a volume's coordinator: the epoch with which it writes metadata.
type coordinator struct {
	epoch uint64
	count uint64
	// unmapRate and unmapFenceable are the settings for returning free space.
	unmapRate      int64
	unmapFenceable bool
}

func (d *noded) attach(name string, l *lun, key disk.Key, epoch, revokeBelow uint64) error {
	if d.state != "active" || d.permit() != nil {
		return lease.ErrNoLease
	}
	d.admin.Lock()
	turn := d.coming[name]
	if turn == nil {
		turn = &lock{e: d.w.e}
		d.coming[name] = turn
	}
	d.admin.Unlock()
	turn.Lock()
	defer turn.Unlock()
	if a := d.volumes[name]; a != nil {
		if a.key != key {
			return fmt.Errorf("%s is attached with another key", name)
		}
		a.epoch = epoch
		return nil
	}
	if err := d.settle(name); err != nil {
		return err
	}
	if err := d.remember(name, key); err != nil {
		return err
	}
	x, err := l.open(d.n, d.p, "volume")
	if err != nil {
		return err
	}
	a := &attached{d: d, name: name, l: l, x: x, key: key, epoch: epoch, io: &lock{e: d.w.e}}
	x.key = key
	ctx, cancel := d.p.withTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err = pastAttention(func() error { return x.ReadAt(ctx, make([]byte, blockSize), 0) })
	if err == nil {
		a.g, err = disk.NewGuard(x.asLUN(), disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: a.permit, Persist: !l.forgets})
	}
	if err == nil {
		err = a.g.Admit(ctx, key)
	}
	if err == nil && revokeBelow != 0 {
		err = a.revoke(0, revokeBelow-1)
	}
	if err != nil {
		_ = x.Close()
		return err
	}
	if d.state != "active" {
		a.shut = true
		_ = a.g.Close()
		return lease.ErrNoLease
	}
	d.volumes[name] = a
	d.followLeases()
	d.w.tell(d.n.name, "attaches %s with key %v", name, key)
	d.n.every(d.p, time.Second, a.metadata)
	if d.w.unmaps() {
		d.w.attachments++
		a.incarnation = d.w.attachments
		d.n.every(d.p, 500*time.Millisecond, a.returnSpace)
	}
	return nil
}

// write writes to the volume if the gate allows it.
func (a *attached) write(off int64, p []byte, limit time.Duration) error {
	return a.modify(limit, func(ctx context.Context) error { return a.g.WriteAt(ctx, p, off) })
}

// modify sends a command that may change the volume, after all abandoned ones have ended.
func (a *attached) modify(limit time.Duration, send func(context.Context) error) error {
	return a.whenFree(func() error {
		ctx, cancel := a.d.p.withTimeout(context.Background(), limit)
		defer cancel()
		return a.send(ctx, send)
	})
}

// modifyIn is modify with the caller's context.
func (a *attached) modifyIn(ctx context.Context, send func(context.Context) error) error {
	return a.whenFree(func() error { return a.send(ctx, send) })
}

// whenFree runs do while no other command is in progress, unless the gate is shut.
func (a *attached) whenFree(do func() error) error {
	if a.shut {
		return disk.ErrFenced
	}
	a.io.Lock()
	defer a.io.Unlock()
	if a.shut {
		return disk.ErrFenced
	}
	return do()
}

func (a *attached) send(ctx context.Context, send func(context.Context) error) error {
	if err := a.permit(); err != nil && a.uncertain && !disk.PermitWaived(ctx) { // the product's gate waits before its reset
		return err
	}
	if a.uncertain { // an abandoned write must not land after this one
		if err := a.reset(ctx); err != nil {
			a.pathLost = true
			a.noteFence(err)
			return err
		}
		a.uncertain = false
	}
	err := send(ctx)
	lost, certain := lostPath(err)
	switch {
	case err == nil:
		a.pathLost = false
	case errors.Is(err, disk.ErrFenced):
		a.noteFence(err)
	case lost:
		a.uncertain, a.pathLost = a.uncertain || !certain, true
	case !certain:
		a.uncertain, a.pathLost = true, true
	}
	return err
}

func (a *attached) noteFence(err error) {
	if errors.Is(err, disk.ErrFenced) && !a.shut && a.g.Fenced() != nil {
		a.keyLost()
	}
}

// reset aborts the abandoned writes. The caller holds io.
func (a *attached) reset(ctx context.Context) error {
	return a.g.Settle(ctx, func() error { return a.x.ResetUnit(ctx) })
}

// drained reports whether all I/O that passed the gate before it was shut has completed.
func (a *attached) drained() bool {
	for end := a.d.w.e.now + drainLimit; a.io.held; {
		if a.d.w.e.now >= end {
			return false
		}
		a.d.w.e.sleep(10 * time.Millisecond)
	}
	return !a.uncertain
}

func (a *attached) unregister(x *nexus) error {
	err := pastAttention(func() error {
		return x.Reserve(context.Background(), disk.ReserveOut{Action: disk.Register, Key: a.key})
	})
	if errors.Is(err, disk.ErrConflict) {
		return nil
	}
	return err
}

// fenceKey fences another node on the volume's LUN, while this node has no I/O in progress.
func (a *attached) fenceKey(victim disk.Key) (uint32, error) {
	a.io.Lock()
	defer a.io.Unlock()
	if a.shut {
		return 0, disk.ErrFenced
	}
	ctx, cancel := a.d.p.withTimeout(context.Background(), time.Minute)
	defer cancel()
	var proof disk.Proof
	err := a.g.Settle(ctx, func() (err error) {
		proof, err = disk.Fence(ctx, a.x, disk.FenceRequest{Own: a.key, Victim: victim, Type: disk.WriteExclusiveRegistrantsOnly})
		return err
	})
	if err == nil {
		a.uncertain = false
	}
	return proof.Generation, err
}

// coordinate starts serving the volume, after reading the previous coordinator's metadata.
func (a *attached) coordinate(epoch uint64) error {
	if a.d.state != "active" || a.d.permit() != nil {
		return lease.ErrNoLease
	}
	if a.coord != nil && a.coord.epoch >= epoch {
		return nil
	}
	if a.d.conf.released[a.name] >= epoch {
		return fmt.Errorf("%s has let %s go at epoch %d", a.d.n.name, a.name, epoch)
	}
	if a.coord != nil {
		if err := a.relinquish(); err != nil {
			return err
		}
	}
	b := make([]byte, blockSize)
	ctx, cancel := a.d.p.withTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := a.g.ReadAt(ctx, b, metaOffset); err != nil {
		return err
	}
	found := stampOf(b)
	a.d.w.checks.coordinating(a, epoch, found)
	if found.kind == stampCoordinator && found.epoch > epoch {
		return fmt.Errorf("%w: epoch %d on %s, %d asked for", volume.ErrSuperseded, found.epoch, a.name, epoch)
	}
	a.coord = &coordinator{epoch: epoch}
	a.metadata()
	return nil
}

// letGo relinquishes the volume at the cluster's request, and records the epoch that the volume had at the
// start. epoch is that of the request, or 0.
func (a *attached) letGo(epoch uint64) error {
	have := a.epoch
	if epoch != 0 && have > epoch {
		return fmt.Errorf("%s has epoch %d on %s, and epoch %d is over", a.name, have, a.d.n.name, epoch)
	}
	if err := a.relinquish(); err != nil {
		return err
	}
	released := map[string]uint64{}
	maps.Copy(released, a.d.conf.released)
	released[a.name] = max(released[a.name], have)
	a.d.conf.released = released
	return a.d.save()
}

// relinquish stops coordinating the volume. On success, no metadata write can land any more.
func (a *attached) relinquish() error {
	a.coord = nil
	a.io.Lock()
	defer a.io.Unlock()
	if !a.uncertain {
		return nil
	}
	ctx, cancel := a.d.p.withTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err := a.reset(ctx)
	if err == nil {
		a.uncertain = false
	}
	return err
}

// metadata writes metadata on the coordinator. On other nodes it checks the key and the path to the LUN, as
// the keeper's probe does. That registers the key again after the loss of a session.
func (a *attached) metadata() bool {
	if a.shut || a.io.held || a.d.volumes[a.name] != a {
		return !a.shut
	}
	a.d.p.spawn(func() {
		if c := a.coord; c != nil {
			c.count++
			_ = a.write(metaOffset, stamp{kind: stampCoordinator, node: a.d.n.id, epoch: c.epoch, count: c.count}.encode(), 5*time.Second)
			return
		}
		ctx, cancel := a.d.p.withTimeout(context.Background(), 5*time.Second)
		defer cancel()
		a.probe(ctx)
	})
	return true
}

// probe holds io, because the guard's own blocking is not simulated.
func (a *attached) probe(ctx context.Context) {
	a.io.Lock()
	defer a.io.Unlock()
	if a.shut {
		return
	}
	err := a.g.Check(ctx)
	a.pathLost, _ = lostPath(err)
	a.noteFence(err)
}

// status returns the volume's state in the form that the database uses.
func (a *attached) status() (state, reason string) {
	switch {
	case a.g.Fenced() != nil:
		return "fenced", "its key was removed"
	case a.pathLost:
		return "path-lost", "path-lost"
	}
	return "direct", ""
}

// Offsets on a volume, in bytes.
const (
	metaOffset = blockSize
	diskOffset = 1 << 20
)

// stamp is the content of a written block, which identifies the writer.
type stamp struct {
	kind  uint64
	node  uint64
	epoch uint64 // the coordinator's epoch, or the number of the VM's process
	group uint64
	count uint64
}

const (
	stampCoordinator = 1
	stampMachine     = 2
)

func (s stamp) encode() []byte {
	b := make([]byte, blockSize)
	for i, v := range []uint64{s.kind, s.node, s.epoch, s.group, s.count} {
		binary.LittleEndian.PutUint64(b[8*i:], v)
	}
	return b
}

func stampOf(b []byte) stamp {
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return stamp{kind: at(0), node: at(1), epoch: at(2), group: at(3), count: at(4)}
}

// pastAttention retries a command that failed with a unit attention.
func pastAttention(do func() error) error {
	var err error
	for range 8 {
		var ua *disk.AttentionError
		if err = do(); !errors.As(err, &ua) {
			break
		}
	}
	return err
}
