// Package agent does on this node what the cluster decided: it looks at noded, at the machines and
// at the services here, asks Database.Act what is to be done, and does it. Volumes, machines, groups
// of resources, moves and saved states are its business.
//
// It is called by cluster/node, which joins it to consensus (Cluster), and by cluster/member and
// cluster/api for what only this node knows: its media, its machines' settings, its processor. It
// decides nothing about the cluster, and keeps nothing running by itself: volumes and the lease are
// noded's, machines are QEMU's, so it may end and start again at any time.
//
// Traps: what the replica says may be of yesterday, so whatever starts a machine commits that first.
// Two actions of one lane never run at once, others do.
package agent

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/agent/internal/meter"
	"quorate/cluster/backupjob"
	"quorate/cluster/checkpoint"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/claim"
	"quorate/cluster/keeper/keeperpb"
	"quorate/cluster/keeper/keeperpb/keeperpbconnect"
	"quorate/cluster/peer"
	"quorate/cluster/replica"
	"quorate/cluster/trust"
	"quorate/csv"
	"quorate/internal/qmp"
	migrator "quorate/migration/agent"
	"quorate/resources/vm"
)

// agentInterval is how often the agent looks at its node at least.
const agentInterval = 200 * time.Millisecond

// lookPause is how long it waits at least until it looks again: an action that has changed nothing, and
// says that it has succeeded, must not keep a processor busy.
const lookPause = 2 * time.Millisecond

// Bounds of what the agent asks of others on its node.
const (
	KeeperTimeout = 2 * time.Second
	qmpTimeout    = time.Second
	// CurrentTimeout is for how long is waited to learn what is committed, and
	// CurrentRetry how long until that is tried again.
	CurrentTimeout = time.Second
	CurrentRetry   = 20 * time.Millisecond
)

// keeperHTTP is the way to noded's socket.
func keeperHTTP(socket string) *http.Client { return keeperpb.SocketClient(socket) }

// Cluster is this node's part in its cluster, as far as the agent needs it.
type Cluster interface {
	// Propose replicates a command and returns its result. The error is a *replica.QuorumError
	// where a majority is missing, and a *replica.RefusedError where the database refused;
	// anything else leaves it unknown whether it was committed.
	Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	// ProposeAgain is Propose for a command that has its id already: committed twice it counts once.
	ProposeAgain(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	// Barrier makes what is read from the replica afterwards linearizable.
	Barrier(ctx context.Context) error
	// RemoteTo is another node to ask; done ends the connection.
	RemoteTo(node uint64) (r *peer.Node, done func(), err error)
	// Dial connects to a node for one of the protocols of package peer.
	Dial(ctx context.Context, node uint64, addr, protocol string) (net.Conn, error)
	// Ticked is for how long this node's voters have waited by the cluster's sensitivity at least.
	Ticked() time.Duration
}

// Config is what an agent is made of.
type Config struct {
	Cluster
	Server *Server
	ID     *trust.Identity
	DB     *replica.Database
	// Profile is what a database that names no sensitivity stands for.
	Profile cluster.Profile
	Log     *zap.Logger
	// World is a server's own where it is left out.
	World World
	// Moved is told how each live migration from this node ended; nil: nobody is.
	Moved func(migrator.Result)
}

// Agent does on this node what its replica says.
type Agent struct {
	Config
	// Ctx ends with this node's part in the cluster.
	Ctx context.Context
	wg  sync.WaitGroup
	// doing are the actions that are under way.
	doing sync.WaitGroup
	// Host runs machines on a server; nil where World says what there is.
	Host  *vm.Host
	Types machineTypes
	Moves *moves
	// accepts takes the machines that come over the network.
	accepts *migrator.Server
	Meter   *meter.Meter
	luns    *lunPaths

	Keeper keeperpbconnect.KeeperServiceClient
	Busy   Lanes
	// Storage are the moves between volumes.
	Storage *storageMoves
	Backups *backupjob.Runner
	// Checkpoints works on those of the machines here.
	Checkpoints *checkpoint.Worker
	// Claims are those that requests on this node hold.
	Claims claim.Holder
	// Roles are the groups of resources.
	Roles *roles
	// starting are the machines and resources that are being started.
	starting starts
	guests   *guests
	jobs     jobFailures
	taken    takenAddresses
	sizes    *sizes
	trash    trashes
	// acceleration is the result of the latest probe by watchKVM.
	acceleration atomic.Pointer[probeResult]
	// bootID identifies this boot of the server; empty where World is not a server's.
	bootID string
	// retired is set by Retire.
	retired atomic.Bool

	mu sync.Mutex
	// wake is closed, and replaced, by Poke.
	wake     chan struct{}
	keys     map[string]uint64 // by volume: the key it was attached with
	machines map[string]Machine
	// fresh are those that came since it was last looked for processes.
	fresh   map[string]Machine
	failing map[string]string // by lane: the last complaint, said once
	// hanging are the machines whose QEMU is asked aside, since it did not answer.
	hanging map[Machine]bool
	// byGuest has the machines whose last process here ended because the guest had shut down.
	byGuest map[string]bool
	// resumes is when machines whose disks failed are to run again.
	resumes map[string]retry
	// unreached are the volumes whose LUNs did not answer when they were to be attached.
	unreached map[string]string

	// cuts has by node the *pb.FenceProof of a cut of its power that the database has not taken.
	cuts sync.Map
}

// New makes an agent that does nothing before Start. It ends with ctx.
func New(ctx context.Context, conf Config) (*Agent, error) {
	a := &Agent{
		Config: conf, Ctx: ctx, wake: make(chan struct{}), keys: map[string]uint64{},
		machines: map[string]Machine{}, failing: map[string]string{}, byGuest: map[string]bool{}, resumes: map[string]retry{}, unreached: map[string]string{},
	}
	a.Moves, a.Storage, a.guests, a.Roles = newMoves(a), newStorageMoves(a), newGuests(a), &roles{a: a, all: map[string]*role{}}
	var err error
	if conf.World.Clock == nil {
		a.bootID, err = bootID(), a.onServer()
	}
	a.Claims = claim.Holder{Cluster: conf.Cluster, DB: conf.DB, Clock: a.clock(), Node: conf.ID.NodeID}
	a.Backups = a.newBackups()
	a.Checkpoints = a.newCheckpoints()
	return a, err
}

// Start begins to look and act.
func (a *Agent) Start() {
	a.wg.Go(func() {
		a.Run()
		a.doing.Wait()
	})
	a.wg.Go(func() {
		a.catchUp()
		a.guardUnits()
	})
	a.wg.Go(a.Moves.share)
	a.wg.Go(a.luns.run)
	a.wg.Go(a.measureLoad)
	a.wg.Go(a.watchKVM)
	a.wg.Go(a.watchTrash)
	a.wg.Go(a.auditMachines)
	a.wg.Go(a.reportTaskProgress)
	a.wg.Go(a.announceAfterReturns)
	a.wg.Go(func() { _, _ = a.Types.list(a.Ctx, a.Host.Program()) }) // so that no move waits for it; it is asked again where it failed
}

// Close ends the moves; Wait returns when everything has ended, which is some time after Ctx is over.
func (a *Agent) Close() { a.accepts.Close() }

// Wait waits for the end of what Start began.
func (a *Agent) Wait() { a.wg.Wait() }

// Accept takes over a connection over which a machine comes.
func (a *Agent) Accept(conn net.Conn) { a.accepts.Accept(conn) }

// Unreached are the disks that this node does not reach, and Changed is sent to when they are others.
func (a *Agent) Unreached() (disks []string, changed <-chan struct{}) {
	return a.luns.unreached(), a.luns.changed
}

// Run looks and acts until the member ends, from when its replica has all that was
// committed before: what a restarted one reads back from its log at first is of before,
// and by that what this node has would be stopped or killed.
func (a *Agent) Run() {
	defer a.guests.keep(nil)
	a.catchUp()
	for a.Ctx.Err() == nil {
		next, poked := a.DB.Next(), a.poked()
		a.step()
		_ = a.sleep(a.Ctx, lookPause)
		_ = a.clock().Wait(a.Ctx, agentInterval, next, poked)
	}
}

// catchUp waits until the replica has all that is committed.
func (a *Agent) catchUp() {
	for a.Ctx.Err() == nil && !a.Current() {
		_ = a.sleep(a.Ctx, CurrentRetry)
	}
}

// step looks once at this node, and begins what its replica says is to be done.
func (a *Agent) step() {
	local := a.look(a.Ctx)
	var actions []cluster.Action
	a.DB.Read(func(d *cluster.Database) {
		if d.State().Cluster != nil && !a.retired.Load() {
			actions = d.Act(local)
		}
	})
	for _, act := range actions {
		if !a.Busy.Begin(act.Lane()) {
			continue
		}
		a.doing.Add(1)
		a.beside(func() {
			defer a.doing.Done()
			err := a.do(a.Ctx, act)
			a.complain(act.Lane(), err)
			a.Busy.End(act.Lane())
			if err == nil {
				a.Poke()
			}
		})
	}
}

// Current tells whether the replica has all that is committed.
func (a *Agent) Current() bool {
	ctx, cancel := a.within(a.Ctx, CurrentTimeout)
	defer cancel()
	return a.Barrier(ctx) == nil
}

// poked is closed by the next Poke.
func (a *Agent) poked() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wake
}

// Poke makes the agent look again at once.
func (a *Agent) Poke() {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.wake)
	a.wake = make(chan struct{})
}

// complain logs a failure once, until it is another or over. What the database
// refuses is none.
func (a *Agent) complain(lane string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var refused *replica.RefusedError
	if err == nil || errors.As(err, &refused) || a.Ctx.Err() != nil {
		delete(a.failing, lane)
		delete(a.jobs.streaks, lane)
		if err == nil {
			a.jobs.reported.Delete(actionJob(lane)) // its next lasting failure is a new one
		}
		return
	}
	a.actionFailed(lane, err)
	if a.failing[lane] != err.Error() {
		a.failing[lane] = err.Error()
		a.Log.Warn("not done", zap.String("what", lane), zap.Error(err))
	}
}

// pollNoded fills in the status of noded, if it responds.
func (a *Agent) pollNoded(ctx context.Context, l *cluster.Local) {
	kctx, cancel := a.within(ctx, KeeperTimeout)
	defer cancel()
	res, err := a.Keeper.Status(kctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	a.complain("noded", err)
	if err != nil {
		return
	}
	st := res.Msg
	l.Keeper, l.KeeperState, l.KeeperEpoch, l.Lease = true, st.State, st.NodeEpoch, st.Lease.GetValid()
	if st.UptimeMs > 0 {
		l.KeeperStartedMS = l.WallMS - st.UptimeMs
	}
	l.KeeperPeers, l.Addresses = st.LeasePeers, st.Addresses
	l.KeeperLease, l.KeeperBeat = time.Duration(st.LeaseMs)*time.Millisecond, time.Duration(st.HeartbeatMs)*time.Millisecond
	l.LeaseSpan = time.Duration(st.Lease.GetSpanMs()) * time.Millisecond
	a.Roles.suspect(st.Disks)
	a.tellTaken(st.TakenAddresses)
	a.mu.Lock()
	for _, v := range st.Volumes {
		l.Volumes[v.Name] = localVolume(v, a.keys[v.Name])
	}
	l.Unreached = maps.Clone(a.unreached)
	a.mu.Unlock()
}

// look gathers what the node sees of itself.
func (a *Agent) look(ctx context.Context) cluster.Local {
	l := cluster.Local{Node: a.ID.NodeID, Ticked: a.Ticked(), WallMS: a.wallMS(), Volumes: map[string]cluster.LocalVolume{}, Machines: map[string]cluster.LocalMachine{}}
	l.BootID, l.Claims = a.bootID, a.Claims.Tokens()
	a.pollNoded(ctx, &l)
	a.trash.countAsFree(l.Volumes)
	// Before the processes: what is under way with a machine that has none may be making
	// it. Nothing begins meanwhile.
	inHand := a.Busy.under(cluster.StartMachine{}.Lane())
	found, busy, err := a.find()
	a.complain("machines", err)
	// After the processes: a migration says that it has a machine in its hands
	// before it makes the process.
	l.Moving = a.Moves.moving()
	for _, name := range slices.Concat(a.Storage.held(), inHand) {
		l.Moving[name] = true
	}
	for _, name := range busy {
		if !l.Moving[name] && a.World.Machines.Ending(name) {
			l.Machines[name] = cluster.LocalMachine{Ending: true}
			continue
		}
		l.Moving[name] = true
	}
	if a.sizes != nil {
		l.Settings = a.sizes.known()
	}
	seen, unknown := a.Roles.look(l)
	maps.Copy(l.Machines, seen)
	for _, name := range unknown {
		l.Moving[name] = true
	}
	if err == nil {
		l.ShutDown = a.shutDowns(found)
		var free []Machine
		for _, mc := range a.remember(found, busy) {
			if slices.Contains(inHand, mc.Name()) || a.Busy.Has(cluster.StartMachine{Group: mc.Name()}.Lane()) {
				// An action has it in its hands, and its monitor.
				l.Moving[mc.Name()] = true
				continue
			}
			free = append(free, mc)
		}
		for i, lm := range a.lookMachines(ctx, free) {
			mc := free[i]
			lm.Guest = a.World.Guest(mc, lm, lm.Paused != "io-error" && a.reaches(l, mc.Name()))
			l.Machines[mc.Name()] = lm
		}
		a.guests.keep(l.Machines)
	}
	return l
}

// reaches tells whether the volume of a machine answers here.
func (a *Agent) reaches(l cluster.Local, group string) (reached bool) {
	a.DB.View(func(s *pb.State) { reached = cluster.Usable(l, s.Groups[group].GetVolume()) })
	return reached
}

func localVolume(v *keeperpb.VolumeStatus, key uint64) cluster.LocalVolume {
	lv := cluster.LocalVolume{State: v.State, Reason: v.Reason, Epoch: v.Epoch, Coordinating: v.Coordinator, Size: v.Size, Used: v.Used, Free: v.Free, Key: key, Released: v.ReleasedEpoch, Session: v.Session, Pauses: pausesOf(v.Pauses)}
	if v.State == csv.Paused.String() && v.Reason == string(csv.ReasonPathLost) {
		lv.State = cluster.PathLost
	}
	if v.Fault != "" {
		lv.Reason = v.Fault
	}
	for _, h := range v.Holders {
		if lv.Holders == nil {
			lv.Holders = map[uint64]uint64{}
		}
		lv.Holders[h.Node] = h.NodeEpoch
	}
	for _, o := range v.Owing {
		if lv.Owing == nil {
			lv.Owing = map[uint64]time.Duration{}
		}
		lv.Owing[o.Node] = time.Duration(o.Ms) * time.Millisecond
	}
	return lv
}

// pausesOf is what the database keeps of pauses: nothing where there were none.
func pausesOf(p *keeperpb.Pauses) *pb.Pauses {
	if p.GetLongestMs() == 0 {
		return nil
	}
	return &pb.Pauses{Counts: p.Counts, LastMs: p.LastMs, LongestMs: p.LongestMs}
}

// find looks for the machines that have a process, and notes which come meanwhile.
func (a *Agent) find() (found []Machine, busy []string, err error) {
	a.mu.Lock()
	a.fresh = map[string]Machine{}
	known := maps.Clone(a.machines)
	a.mu.Unlock()
	return a.World.Machines.Find(known)
}

// remember takes in which machines are here. A handle is kept while its process
// lives: QEMU serves one client on its monitor. One that came since find began may not
// have been found, and is kept too, as is one that is busy: it waits for a migration to come.
func (a *Agent) remember(found []Machine, busy []string) []Machine {
	a.mu.Lock()
	defer a.mu.Unlock()
	here := map[string]Machine{}
	var out []Machine
	for _, mc := range found {
		if now := a.machines[mc.Name()]; now != nil && (now.PID() == mc.PID() || now == a.fresh[mc.Name()]) {
			mc = now
		}
		here[mc.Name()] = mc
		out = append(out, mc)
	}
	for name, old := range a.machines {
		switch {
		case here[name] == old:
		case a.fresh[name] == old, slices.Contains(busy, name):
			here[name] = old
		default:
			_ = old.Close()
		}
	}
	a.machines = here
	return out
}

// Adopt makes mc the handle of a machine that was just started, and reaps its
// process when that ends.
func (a *Agent) Adopt(mc Machine) {
	a.mu.Lock()
	if old := a.machines[mc.Name()]; old != nil && old != mc {
		_ = old.Close()
	}
	a.machines[mc.Name()] = mc
	if a.fresh != nil {
		a.fresh[mc.Name()] = mc
	}
	a.mu.Unlock()
	a.beside(func() {
		if mc.Wait(a.Ctx) == nil {
			a.Poke()
		}
	})
}

// Machine is the handle of a machine that is here, or nil.
func (a *Agent) Machine(name string) Machine {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.machines[name]
}

// lookMachines looks at all at once.
func (a *Agent) lookMachines(ctx context.Context, all []Machine) []cluster.LocalMachine {
	out := make([]cluster.LocalMachine, len(all))
	a.together(len(all), func(i int) { out[i] = a.lookMachine(ctx, all[i]) })
	return out
}

// lookMachine waits for a QEMU that hangs for qmpTimeout, once. After that the QEMU is asked aside
// until it answers: what this node does with all else does not wait for it.
func (a *Agent) lookMachine(ctx context.Context, mc Machine) cluster.LocalMachine {
	lm := cluster.LocalMachine{Incoming: mc.Incoming(), CPUModel: mc.Settings().CPUModel, CPUFrom: mc.Settings().CPUFrom, Networks: NetworksOf(mc.Settings()), Hardware: mc.Settings().Emulated(), Size: machineSize(mc.Settings())}
	a.mu.Lock()
	hangs := a.hanging[mc]
	a.mu.Unlock()
	st, err := qmp.Status{}, errHangs
	if !hangs {
		if st, err = a.askMachine(ctx, mc); err != nil {
			a.askAside(mc)
		}
	}
	if err != nil {
		lm.Hung, lm.Running, lm.Ending = true, true, a.World.Machines.Ending(mc.Name()) // what cannot be asked is not touched
		return lm
	}
	lm.Running = st.Running
	if !st.Running {
		lm.Paused = string(st.Status)
	}
	return lm
}

var errHangs = errors.New("QEMU has not answered")

func (a *Agent) askMachine(ctx context.Context, mc Machine) (qmp.Status, error) {
	ctx, cancel := a.within(ctx, qmpTimeout)
	defer cancel()
	return mc.Status(ctx)
}

// askAside asks a QEMU that hangs until it answers, or its machine is another's business.
func (a *Agent) askAside(mc Machine) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.hanging == nil {
		a.hanging = map[Machine]bool{}
	}
	a.hanging[mc] = true
	a.beside(func() {
		for a.Ctx.Err() == nil && a.Machine(mc.Name()) == mc {
			if _, err := a.askMachine(a.Ctx, mc); err == nil {
				break
			}
			_ = a.sleep(a.Ctx, agentInterval)
		}
		a.mu.Lock()
		delete(a.hanging, mc)
		a.mu.Unlock()
		a.Poke()
	})
}
