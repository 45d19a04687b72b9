package noded

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/csv"
	"quorate/host/disk/iscsi"
	"quorate/node/noded/holder"
	"quorate/node/noded/lease"
	"quorate/resources/filesystem"
)

// state is the state of the node's lease.
type state string

const (
	unjoined state = "unjoined" // no identity, or never configured
	waiting  state = "waiting"  // no lease yet for this epoch
	active   state = "active"   // the node has had a lease in this epoch; see lapse
	fenced   state = "fenced"   // another node has fenced this one
	released state = "released" // the lease was given back
)

// Keeper is noded.
type Keeper struct {
	o       Options
	log     *zap.Logger
	started time.Duration
	cancel  context.CancelFunc
	work    sync.WaitGroup
	socket  *http.Server
	tcp     net.Listener // nil while unjoined

	// attaching is held while volumes are attached or detached: shared for an operation on one volume, and
	// exclusively for an operation on all of them. It is taken before mu.
	attaching   sync.RWMutex
	volumeLocks namedLocks // by volume
	clearing    sync.Mutex // held while the mounts of a lost epoch are removed; taken before leaseLossMu

	// leaseLossMu is held while a lost lease is handled. Only interfaceMu and mu are taken while it is held.
	leaseLossMu sync.Mutex

	// addressing is held while an address is probed, added or removed. It is taken before interfaceMu.
	addressing sync.Mutex
	// interfaceMu is held while addresses on this node's interfaces change. A hung driver may block its
	// holder, so the handler of a lost lease takes it only after killing the VMs.
	interfaceMu sync.Mutex

	// diskLocks serializes attaching and detaching each group disk, by name.
	diskLocks namedLocks

	// until is when the lease from the leader ends, on o.Clock. Writes are checked against it.
	until atomic.Int64
	// renewals is signalled when that lease or one from a volume was renewed.
	renewals broadcast
	// noCarrier is storagelease.Facts.NoCarrier.
	noCarrier atomic.Bool

	// renewed is signalled when the expiry time of the lease has changed.
	renewed chan struct{}

	mu sync.Mutex
	// mu guards everything below.
	holder    *holder.Client // nil if there is no holder
	conf      *config
	id        *trust.Identity
	lease     lease.Lease
	state     state
	reason    string
	leader    []string // all addresses of the node that last renewed the lease
	refusal   string
	volumes   map[string]*attached
	shared    map[string]*directoryVolume    // volumes that are directories
	disks     map[string]*groupDisk          // disks of groups
	held      map[netip.Addr]*heldAddress    // addresses of the cluster on this node
	taken     map[removalKey]*removalReport  // addresses that other programs have removed
	unclean   map[string]*attached           // volumes to which writes may still be in progress
	leaving   []*attached                    // volumes of a lost epoch whose mounts still exist
	guarded   watchdogState                  // state of the watchdog
	membersAt time.Duration                  // when clusterd last listed the members, on o.Clock; 0: never
	peers     map[net.Conn]*x509.Certificate // connections of other nodes
	changed   chan struct{}                  // closed when conf or id change
	// attachCtx is cancelled, by cancelAttach, when an operation on all volumes is waiting.
	attachCtx    context.Context
	cancelAttach context.CancelFunc
	ctx          context.Context
	stopping     bool
	// diskFault is why the state directory cannot be written, or empty.
	diskFault string
	// leaderRenews is false once a round of requests to leader has failed.
	leaderRenews bool

	lapse lapse
	// frozenAt is since when the VMs may be frozen, or 0. frozen are their names.
	frozenAt time.Duration
	frozen   []string
	// lastFrozen is when the VMs were last found without a lease.
	lastFrozen time.Duration
	// thawDue is true if the holder or the previous noded may have frozen the VMs.
	thawDue bool
	// groupsStopped is true from a lapse until ResumeGroups. stoppingGroups counts the calls of stopGroups in progress.
	groupsStopped  bool
	stoppingGroups int
	// inheritedRun is until when the previous noded had permitted the VMs to run.
	inheritedRun time.Duration
	// pending are the volumes of the previous noded that cannot be opened yet, each with its path. The holder keeps their mounts.
	pending map[string]string
}

// New returns a keeper that is not started yet.
func New(o Options) (*Keeper, error) {
	o = o.withMachines()
	if o.disks == nil {
		o.disks = func() []string { return append(filesystem.Mounted(o.StorageDir), filesystem.Mounted(o.disksDir())...) }
	}
	if o.OpenWatchdog == nil {
		o.OpenWatchdog = openWatchdog
	}
	if o.OpenLUN == nil {
		o.portals = iscsi.NewBook(o.StateDir)
		o.OpenLUN = o.openLUN
	}
	if o.wire == nil {
		o.wire = kernelAddresses{}
	}
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("noded: %w", err)
	}
	patience, rush := context.WithCancel(context.Background())
	return &Keeper{
		attachCtx: patience, cancelAttach: rush, volumeLocks: namedLocks{taken: map[string]chan struct{}{}},
		o: o, log: o.Log, state: unjoined, reason: "this node is not in a cluster",
		peers: map[net.Conn]*x509.Certificate{}, held: map[netip.Addr]*heldAddress{}, taken: map[removalKey]*removalReport{},
		volumes: map[string]*attached{}, shared: map[string]*directoryVolume{}, disks: map[string]*groupDisk{}, unclean: map[string]*attached{},
		changed: make(chan struct{}), pending: map[string]string{},
		renewed: make(chan struct{}, 1), diskLocks: namedLocks{taken: map[string]chan struct{}{}},
	}, nil
}

// Responds returns as soon as the keeper's state can be read, and blocks if noded hangs. It waits for no LUN
// and no other node, so that their faults are not mistaken for a fault of noded.
func (k *Keeper) Responds(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return nil
}

// identityDir is the directory of the node's identity below the state directory.
const identityDir = "identity"

// identityPoll is how often a node outside a cluster checks whether it has an identity.
const identityPoll = time.Second

// Start serves the socket and continues with the stored configuration. Volumes are not attached yet;
// clusterd attaches them again.
func (k *Keeper) Start(ctx context.Context) error {
	k.started = k.o.Clock()
	for dir, mode := range map[string]os.FileMode{k.o.StateDir: 0o700, k.o.RunDir: 0o711, k.o.StorageDir: 0o755} {
		if err := os.MkdirAll(dir, mode); err != nil {
			return fmt.Errorf("start noded: %w", err)
		}
	}
	conf, err := loadConfig(k.o.StateDir)
	if err != nil {
		return fmt.Errorf("start noded: %w", err)
	}
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	k.cancel = cancel
	k.mu.Lock()
	k.conf, k.ctx = conf, run
	k.mu.Unlock()
	k.work.Go(func() { k.watchdog(run) }) // first, because the previous noded may have left the watchdog running
	if err := k.recoverState(ctx, conf); err != nil {
		cancel()
		return fmt.Errorf("start noded: %w", err)
	}
	if err := k.serveSocket(); err != nil {
		cancel()
		return fmt.Errorf("start noded: %w", err)
	}
	k.work.Go(func() { k.join(run) })
	k.work.Go(func() { k.renew(run) })
	k.work.Go(func() { k.watchLease(run) })
	k.work.Go(func() { k.tendStorageLeases(run) })
	k.work.Go(func() { k.watchCarrier(run) })
	k.work.Go(func() { k.adoptPending(run) })
	k.work.Go(func() { k.guardAddresses(run) })
	k.work.Go(func() { k.boundLogs(run) })
	k.work.Go(func() { k.probe(run) })
	k.work.Go(func() { k.watchSystemDisk(run) })
	k.work.Go(func() { k.superviseHolder(run) })
	return nil
}

// recoverState takes over from the previous noded, or cleans up after that process.
func (k *Keeper) recoverState(ctx context.Context, conf *config) error {
	if err := k.connectHolder(ctx); err != nil {
		k.log.Error("no holder process: VMs cannot survive a restart of noded", zap.Error(err))
	}
	k.prepareServices()
	goesOn := k.inherit(ctx, conf)
	if !goesOn {
		if n := k.o.Kill(); n > 0 {
			k.log.Warn("killed VMs and services, because their volumes and lease ended with the previous noded", zap.Int("processes", n))
		}
	}
	err := k.inheritAddresses(goesOn && !k.groupsAreStopped())
	if !goesOn {
		k.endFilesystems(endTimeout)
	}
	if err != nil {
		return fmt.Errorf("remove the cluster's addresses: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unmountStaleLocked()
	if conf == nil {
		return nil
	}
	for name, l := range conf.LUNs { // the LUNs that the previous noded used
		if k.volumes[name] == nil {
			k.unclean[name] = &attached{name: name, lun: l.LUN, id: l.ID, key: l.Key, log: k.log.With(zap.String("volume", name))}
		}
	}
	if !goesOn {
		if readOnly(k.o.StateDir) {
			// The previous noded could not save that the epoch is over, and clusterd cannot start the VMs again. With a lease
			// the node would stay up, and they would not fail over.
			k.endEpochLocked()
		}
		k.enterEpochLocked()
		k.saveRunStateLocked() // the epoch may be the same, so the next noded would take the previous one's state for this one's
	}
	return nil
}

// Stop stops noded like Release, as far as ctx allows.
func (k *Keeper) Stop(ctx context.Context) error {
	k.mu.Lock()
	k.stopping = true
	k.mu.Unlock()
	_, unsettled, err := k.release(ctx)
	for _, why := range unsettled {
		err = errors.Join(err, why)
	}
	if k.cancel != nil {
		k.cancel()
	}
	if k.socket != nil {
		err = errors.Join(err, k.socket.Close())
	}
	k.mu.Lock()
	if k.holder != nil {
		_, _ = k.holder.Lease(holder.Lease{})
		_ = k.holder.Close()
	}
	if k.tcp != nil {
		_ = k.tcp.Close()
	}
	k.mu.Unlock()
	k.work.Wait()
	return err
}

// join waits for the node's identity, and then accepts clients of volumes.
func (k *Keeper) join(ctx context.Context) {
	for {
		k.mu.Lock()
		changed := k.changed
		k.mu.Unlock()
		id, err := trust.Load(filepath.Join(k.o.StateDir, identityDir))
		if err == nil {
			if err = k.joined(ctx, id); err == nil {
				return
			}
			k.log.Error("cannot accept connections of other nodes", zap.Error(err))
		} else if !errors.Is(err, trust.ErrUnjoined) {
			k.log.Error("cannot read the node's identity", zap.Error(err))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(identityPoll):
		}
	}
}

func (k *Keeper) joined(ctx context.Context, id *trust.Identity) error {
	l, err := k.listen(ctx)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tcp, k.id = l, id
	id.Admit(k.admits)
	k.log.Info("joined", zap.String("cluster", id.ClusterID), zap.Uint64("node", id.NodeID), zap.String("listen", l.Addr().String()))
	k.changedLocked()
	return nil
}

func (k *Keeper) changedLocked() {
	close(k.changed)
	k.changed = make(chan struct{})
}

// enterEpochLocked sets the state according to the epoch in the configuration.
func (k *Keeper) enterEpochLocked() {
	if k.conf.NodeEpoch <= k.conf.FencedEpoch {
		k.state, k.reason = fenced, fmt.Sprintf("epoch %d is over; waiting for clusterd to configure a new one", k.conf.NodeEpoch)
		return
	}
	k.state, k.reason = waiting, "waiting for a lease"
}

// endEpochLocked records that the present epoch's lease is permanently over. The data behind conf is
// never modified, only replaced.
func (k *Keeper) endEpochLocked() config {
	c := *k.conf
	c.FencedEpoch = max(c.FencedEpoch, c.NodeEpoch)
	k.conf = &c
	k.forgetLeasesLocked()
	return c
}

// forgetLeasesLocked discards the leases of an epoch that is over, and the state of its lapses.
func (k *Keeper) forgetLeasesLocked() {
	k.lease.Revoke()
	k.until.Store(0)
	k.lapse, k.frozenAt, k.frozen, k.groupsStopped, k.inheritedRun = lapse{}, 0, nil, false, 0
	k.leaseChanged()
}

// permit returns an error unless the lease from the leader is valid.
func (k *Keeper) permit() error {
	if int64(k.o.Clock()) >= k.until.Load() {
		return lease.ErrNoLease
	}
	return nil
}

// ownEpoch returns this node's epoch, or 0 if noded is not configured.
func (k *Keeper) ownEpoch() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conf == nil {
		return 0
	}
	return k.conf.NodeEpoch
}

// ownNode returns this node's ID, or 0 if noded is not configured.
func (k *Keeper) ownNode() csv.NodeID {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conf == nil {
		return 0
	}
	return csv.NodeID(k.conf.NodeID)
}
