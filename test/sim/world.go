package sim

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/journal"
	"quorate/quorum/witness"
)

// Options configure a simulation run.
type Options struct {
	// Seed determines the run: the same seed gives the same run.
	Seed uint64
	// Length is the simulated duration of the run.
	Length time.Duration
	// Until ends the run early without changing what happens before that time. 0 means the full length.
	Until time.Duration
	// Nodes is the initial number of nodes, or 0 to derive it from the seed.
	Nodes int
	// Sites is the number of sites, or 0 to derive it from the seed.
	Sites int
	// Groups is the number of VMs, or 0 to derive it from the seed.
	Groups int
	// Theme is the theme of every storm (see Themes). If it is empty, each storm picks its own.
	Theme string
	// Story enables the event log.
	Story bool
	// Skip are the faults, by number, that are left out.
	Skip map[int]bool
	// Losses, if not 0, replaces all other faults: this many nodes lose power during the middle third of the
	// run.
	Losses int
	// LostSite, if not empty, replaces all other faults: this site loses power during the middle third of the
	// run.
	LostSite string
	// Part, if not empty, replaces all other faults: this component (see Parts) is lost for most of the run,
	// while nodes are power-cycled. The scenario determines Length.
	Part string

	// script, if a test sets it, replaces all faults and administrators. The cluster has the normal profile
	// and the newest binaries.
	script func(*world)
	// diskOnly starts the cluster with the witness as its only voter.
	diskOnly bool
}

// DefaultLength is the default simulated time of a run.
const DefaultLength = 20 * time.Minute

// Result is the outcome of a run.
type Result struct {
	Seed uint64
	// Violation is the invariant violation that a checker found, or nil.
	Violation *Violation
	// Simulated is the simulated time that the run reached.
	Simulated time.Duration
	// Hash covers all events of the run, so identical runs have the same hash.
	Hash uint64
	// Story has one line for each notable event.
	Story []string
	// Faults is the number of planned faults, and Done counts the cluster's activity.
	Faults int
	Done   Done
}

// Done counts the activity in a run. A run without activity proves nothing.
type Done struct {
	Commits, Elections, Takeovers, NodesDown, Fences, Starts, Moves, MovesFailed, LateWrites, Reads, Addresses, Settled int
	// Holds counts the VMs that were held, and StorageLeases the renewals of leases from the storage.
	Holds, StorageLeases int
	// PathChanges counts failovers to the other path to a LUN.
	PathChanges int
	// Unmaps counts the UNMAPs that took effect, and ClaimsWithheld how often a coordinator had to leave a claim.
	Unmaps, ClaimsWithheld int
	// Partial counts the health checks that passed during a partial loss.
	Partial int
	// Saves counts saved VMs, and Restores the VMs that resumed from a saved state.
	Saves, Restores int
	// Policies counts policy changes, and Failovers the VMs that moved after a failure.
	Policies, Failovers int
	// Together counts the passed checks of hard affinity rules.
	Together int
	// Balanced counts load-balancing migrations, and Commands the started update commands.
	Balanced, Commands int
	// Answers counts the resets of hung guests, and Unhung the hung QEMU processes that were killed.
	Answers, Unhung int
	// Admitted counts the starts that passed admission control.
	Admitted int
	// Drained counts completed drains.
	Drained int
	// OnShare counts takeovers of a share witness, and Broken the locks that the file server broke.
	OnShare, Broken int
	// Backups counts completed jobs, BackupsRepeated those that needed retries, and BackupsExpired the
	// removed restore points.
	Backups, BackupsRepeated, BackupsExpired int
	// ReplicaPoints counts the restore points that the second site stored, and SiteFailovers the VMs that it
	// took over.
	ReplicaPoints, SiteFailovers int
	// Plugged counts hot-plugged disks.
	Plugged int
	// PlansKept counts the network plans that the cluster has adopted, and PlansUndone the trials that a node has undone.
	PlansKept, PlansUndone int
	// ImagesKept and ImagesUndone count the trials of images by their outcome.
	ImagesKept, ImagesUndone int
	// Checkpoints counts checkpoints of running VMs. Reverts and Merges count those operations that reached
	// the disk.
	Checkpoints, Reverts, Merges int
	// Fills counts the disks that were copied under a VM that could already run, and ResumedFills the copies that were continued.
	Fills, ResumedFills int
	// StorageMoves counts completed storage moves.
	StorageMoves int
	// Replaced counts the restores that replaced a VM's disks.
	Replaced int
	// Forced counts how often quorum was forced, Superseded how often a node then discarded its state, and
	// Lost the committed entries that were lost.
	Forced, Superseded, Lost int
	// TwoClusters counts how often two incarnations of the cluster were active at once.
	TwoClusters int
	// VerdictsTried counts the healthy verdicts whose promises were tried.
	VerdictsTried int
	// Format is the format version of the database.
	Format uint32
}

func (d *Done) add(o Done) {
	d.Commits += o.Commits
	d.Holds += o.Holds
	d.StorageLeases += o.StorageLeases
	d.PathChanges += o.PathChanges
	d.Unmaps += o.Unmaps
	d.ClaimsWithheld += o.ClaimsWithheld
	d.Elections += o.Elections
	d.Takeovers += o.Takeovers
	d.NodesDown += o.NodesDown
	d.Fences += o.Fences
	d.Starts += o.Starts
	d.Moves += o.Moves
	d.Saves += o.Saves
	d.Drained += o.Drained
	d.Admitted += o.Admitted
	d.Balanced += o.Balanced
	d.Commands += o.Commands
	d.Policies += o.Policies
	d.Answers += o.Answers
	d.Unhung += o.Unhung
	d.Failovers += o.Failovers
	d.Together += o.Together
	d.Restores += o.Restores
	d.MovesFailed += o.MovesFailed
	d.LateWrites += o.LateWrites
	d.Reads += o.Reads
	d.Addresses += o.Addresses
	d.Settled += o.Settled
	d.Partial += o.Partial
	d.OnShare += o.OnShare
	d.StorageMoves += o.StorageMoves
	d.Replaced += o.Replaced
	d.Backups += o.Backups
	d.BackupsRepeated += o.BackupsRepeated
	d.BackupsExpired += o.BackupsExpired
	d.ReplicaPoints += o.ReplicaPoints
	d.SiteFailovers += o.SiteFailovers
	d.Plugged += o.Plugged
	d.ImagesKept += o.ImagesKept
	d.ImagesUndone += o.ImagesUndone
	d.PlansKept += o.PlansKept
	d.PlansUndone += o.PlansUndone
	d.Checkpoints = d.Checkpoints + o.Checkpoints
	d.Reverts = d.Reverts + o.Reverts
	d.Merges = d.Merges + o.Merges
	d.Fills, d.ResumedFills = d.Fills+o.Fills, d.ResumedFills+o.ResumedFills
	d.Broken += o.Broken
	d.VerdictsTried += o.VerdictsTried
	d.Forced += o.Forced
	d.Superseded += o.Superseded
	d.Lost += o.Lost
	d.TwoClusters += o.TwoClusters
	d.Format = max(d.Format, o.Format)
}

// Violation is a broken invariant that a checker found.
type Violation struct {
	Checker string
	At      time.Duration
	What    string
}

// Error implements error.
func (v *Violation) Error() string { return fmt.Sprintf("%s at %v: %s", v.Checker, v.At, v.What) }

// world holds the whole state of one run.
type world struct {
	// quickSwitches makes fence agents respond at once.
	quickSwitches bool

	e       *engine
	opt     Options
	profile cluster.Profile
	id      string
	nodes   []*node
	nets    []*network
	witness *lun
	server  *fileServer
	folder  string // the initial directory of a share witness
	folders int    // number of witness directories created
	// incarnation is the cluster's newest incarnation.
	incarnation uint64
	// forcedOn is the node on which that incarnation began, or nil.
	forcedOn     *node
	incarnations map[uint64]uint64 // each has a number
	volumes      []*lun            // in the order of their names
	luns         map[string]*lun
	checks       checks
	done         Done
	story        []string
	faults       *faults
	admin        *admin
	groups       []string
	// pauseFirst means that this QEMU version must be paused during a migration.
	pauseFirst bool
	logSize    int64 // size of each node's log, in bytes; a small log wraps around often
	added      int   // nodes since the beginning
	pids       int
	qemus      int
	states     map[stateKey]*stateFile // the VMs' saved states on their volumes
	lastSave   uint64
	// attachments counts how often a node has attached a volume, in runs that return free space.
	attachments uint64
}

// seeded replaces crypto/rand, from which raft draws its election timeouts.
type seeded struct{ *mathrand.PCG }

// Read implements io.Reader.
func (s seeded) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(s.Uint64() >> 32)
	}
	return len(p), nil
}

// Run simulates once. It must not be called by two goroutines at once: raft has
// one random source for all.
func Run(opt Options) (res Result) {
	if opt.Length == 0 {
		opt.Length = DefaultLength
	}
	real := rand.Reader
	rand.Reader = seeded{mathrand.NewPCG(opt.Seed, 0xe1ec)}
	defer func() { rand.Reader = real }()
	w := newWorld(opt)
	defer func() {
		if r := recover(); r != nil {
			v, ok := r.(*Violation)
			if !ok {
				v = &Violation{Checker: "panic", At: w.e.now, What: fmt.Sprintf("%v\n%s", r, stack())}
			}
			res.Violation = v
		}
		w.e.close()
		res.Seed = opt.Seed
		res.Simulated = w.e.now
		res.Hash = w.e.hash
		res.Story = w.story
		res.Faults = len(w.faults.plan)
		res.Done = w.done
	}()
	w.begin()
	if opt.Length = w.opt.Length; opt.Until == 0 || opt.Until > opt.Length {
		opt.Until = opt.Length
	}
	w.e.run(opt.Until)
	w.checks.atEnd()
	return res
}

// fail stops the run with a violation.
func (w *world) fail(checker, format string, a ...any) {
	panic(&Violation{Checker: checker, At: w.e.now, What: fmt.Sprintf(format, a...)})
}

// tell adds a line to the event log.
func (w *world) tell(who, format string, a ...any) {
	if w.opt.Story {
		w.story = append(w.story, fmt.Sprintf("%10.3f  %-8s  %s", w.e.now.Seconds(), who, fmt.Sprintf(format, a...)))
	}
}

func newWorld(opt Options) *world {
	e := newEngine(opt.Seed)
	w := &world{e: e, opt: opt, id: "c1", luns: map[string]*lun{}, incarnations: map[uint64]uint64{}, states: map[stateKey]*stateFile{}}
	w.profile = cluster.Profiles()[0]
	switch e.rand.IntN(8) {
	case 0:
		w.profile = cluster.Profiles()[1]
	case 1, 2:
		w.profile = cluster.Profiles()[2]
	}
	if opt.script != nil {
		w.profile = cluster.Profiles()[0]
	}
	w.pauseFirst = e.chance(3)
	w.logSize = localSize
	if opt.Groups == 0 && e.chance(2) {
		w.logSize = journal.MinSize
	}
	if opt.Groups > 100 {
		w.logSize = 4 * localSize
	}
	var onShare bool
	if w.server, onShare = newFileServer(w); onShare && opt.script == nil {
		w.folder = witness.NewFolder("/share", w.id, "0")
	}
	w.checks.w = w
	w.checks.init()
	w.faults = &faults{w: w}
	return w
}

// Sizes of LUNs, in bytes.
const (
	witnessSize = 5 << 20
	volumeSize  = 1 << 30
)

// begin creates the cluster in the state after `cluster create` and the usual setup, and starts its nodes.
func (w *world) begin() {
	n := w.opt.Nodes
	if n == 0 {
		n = []int{2, 2, 2, 3, 3, 3, 4, 5}[w.e.rand.IntN(8)]
	}
	for range 1 + w.e.rand.IntN(2) {
		w.nets = append(w.nets, newNetwork(w))
	}
	if w.opt.Part == "network" && len(w.nets) == 1 {
		w.nets = append(w.nets, newNetwork(w))
	}
	size := int64(witnessSize)
	if w.opt.Groups > 100 { // the witness also stores the database
		size *= 8
	}
	w.witness = w.addLUN("Q", size)
	volumes := 1 + w.e.rand.IntN(2)
	if w.newest() {
		volumes = 2
	}
	for i := range volumes {
		w.volumes = append(w.volumes, w.addLUN(fmt.Sprintf("V%d", i+1), volumeSize))
	}
	for i := range n {
		w.nodes = append(w.nodes, newNode(w, uint64(i+1)))
		if w.newest() {
			w.nodes[i].starts = cluster.Format
		}
	}
	w.locate()
	w.format()
	snap := w.found()
	for _, x := range w.nodes {
		x.enrol(snap)
		x.powerOn()
	}
	w.admin = newAdmin(w)
	if w.opt.script != nil {
		w.faults.calmed = true
		w.opt.script(w)
		return
	}
	w.admin.begin()
	w.faults.begin()
}

// newest reports whether the cluster starts with the newest format, because the run needs its features.
func (w *world) newest() bool {
	return w.opt.Theme == "storage" || w.needsClaims() || w.opt.Part != "" || w.hasRoles() || w.isShort() ||
		w.opt.script != nil || w.unmaps() || w.changesNetworks() || w.changesImages() || w.hasOnlyOutages() ||
		w.opt.Seed%2 == 0 && w.opt.Seed%3 != 0 // other runs reach it by upgrades, if at all
}

// locate assigns the nodes to sites, depending on their number and the seed.
func (w *world) locate() {
	sites := w.opt.Sites
	if drawn := w.e.chance(2); sites == 0 && (drawn && len(w.nodes) > 2 || w.opt.Theme == "sites") {
		sites = 2 + w.e.rand.IntN(2)
	}
	if sites == 0 {
		return
	}
	for i, n := range w.nodes {
		n.site = string(rune('a' + i%sites))
	}
}

// format formats the witness LUN, and the witness directory if the cluster starts with a share witness.
func (w *world) format() {
	p := &process{e: w.e, name: "setup"}
	p.spawn(func() {
		x, err := w.witness.open(w.nodes[0], p, "format")
		if err == nil {
			err = witness.Format(context.Background(), x, w.id, 0, false)
		}
		if err == nil && w.folder != "" {
			err = w.nodes[0].share(p, w.folder).Format(context.Background(), 0)
		}
		if err != nil {
			panic(err)
		}
	})
	w.e.run(time.Second)
}

func (w *world) addLUN(name string, size int64) *lun {
	l := newLUN(w, name, size)
	w.luns[l.table.Info().ID] = l
	return l
}

// travel returns the one-way latency of a SAN command or response.
func (w *world) travel() time.Duration { return w.e.between(40*time.Microsecond, 150*time.Microsecond) }

// landing returns how long the target takes to apply a write. Some writes are late, except during calm
// periods.
func (w *world) landing(l *lun) time.Duration {
	often, most := 40, 1500*time.Millisecond
	if l == w.witness {
		often, most = 500, 900*time.Millisecond
	}
	if l.lingers {
		often, most = 2, 5*time.Second
	}
	if w.e.chance(often) && !w.faults.calmed && !w.hasOnlyOutages() {
		w.done.LateWrites++
		return w.e.between(time.Millisecond, most)
	}
	return w.e.between(50*time.Microsecond, 300*time.Microsecond)
}

func (w *world) node(id uint64) *node {
	if id-1 < uint64(len(w.nodes)) && w.nodes[id-1].id == id {
		return w.nodes[id-1]
	}
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

// mustApply applies a command during cluster creation, and panics if it fails.
func mustApply(d *cluster.Database, c *pb.Command) {
	if res, err := d.Apply(c, 1); err != nil || res.Code != pb.Code_CODE_OK {
		panic(fmt.Sprintf("founding: %v %v", res, err))
	}
}

func encode(c *pb.Command) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
	if err != nil {
		panic(err)
	}
	return b
}

// Text returns the event log as one string.
func (r Result) Text() string { return strings.Join(r.Story, "\n") + "\n" }
