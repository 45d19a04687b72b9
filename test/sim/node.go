package sim

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/host/disk/journal"
	"quorate/quorum"
)

// node is one server, with its persistent state and its processes.
type node struct {
	w      *world
	id     uint64
	name   string
	site   string
	memory uint64 // in MiB
	// ppm is the drift of the node's clock in parts per million, and wallOff the offset of its wall clock.
	ppm     int64
	wallOff time.Duration

	disk    *localDisk
	member  bool // the node was enrolled, and has a log
	keeping persistentState
	// pathLost is the set of LUNs that the node cannot reach.
	pathLost map[*lun]bool
	cables   [2]cable
	// mount is the node's NFS client, or nil. shareLost means that the node cannot reach the file server.
	mount     *mount
	shareLost bool
	held      map[string]bool // addresses of the cluster on its interfaces

	promised uint64   // the oldest cluster incarnation that it may follow
	known    []uint64 // the peers that the node remembers after discarding its log
	tool     *process // a process that runs instead of clusterd

	powered, frozen bool
	unplugged       bool // from all cluster networks
	// writesNoHeartbeats stages a node that reaches the SAN, and whose noded is too slow to show it.
	writesNoHeartbeats bool
	scrapped           bool            // permanently removed: never powered on again
	broken             bool            // no QEMU can be started
	cutOff             bool            // the node has no path to the LUNs of resource groups
	lacksFile          bool            // localFile is missing
	ownMounts          map[string]bool // groups' LUNs
	slowStart          time.Duration   // extra delay when starting a VM
	boots              int
	networks           hostNetworks
	images             bootDisks
	command            command // the latest update command
	starts             int     // number of clusterd starts
	clusterd           *clusterd
	noded              *noded
	machines           []*machine
	ended              []*machine    // that may still be dying
	holds              time.Duration // when the lease expires, according to the mount holder
	holding            bool          // the holder is waiting for that expiry
}

func newNode(w *world, id uint64) *node {
	n := &node{w: w, id: id, name: fmt.Sprintf("s%d", id), pathLost: map[*lun]bool{}, held: map[string]bool{}, ownMounts: map[string]bool{}}
	n.ppm = int64(w.e.rand.IntN(801)) - 400
	n.wallOff = w.e.between(-2*time.Second, 2*time.Second)
	n.disk = newLocalDisk(w, n)
	n.images.kept = newImage("first", goodImage)
	n.memory = w.memory()
	return n
}

// epoch is the start time of a run on all clocks.
var epoch = time.Unix(1_800_000_000, 0).UTC()

// mono returns the node's monotonic time since the start of the run.
func (n *node) mono() time.Duration {
	return n.w.e.now + n.w.e.now/1e6*time.Duration(n.ppm)
}

// now is mono as an instant.
func (n *node) now() time.Time { return epoch.Add(n.mono()) }

// when converts a time on the node's clock to simulation time.
func (n *node) when(t time.Time) time.Duration {
	mono := t.Sub(epoch)
	return mono - mono/1e6*time.Duration(n.ppm)
}

// wall is the node's wall clock, in milliseconds.
func (n *node) wall() int64 { return epoch.Add(n.mono() + n.wallOff).UnixMilli() }

// real converts a duration on the node's clock to simulation time.
func (n *node) real(d time.Duration) time.Duration { return d - d/1e6*time.Duration(n.ppm) }

// process creates a process on this node.
func (n *node) process(kind string) *process {
	n.w.pids++
	return &process{e: n.w.e, id: n.w.pids, name: n.name + "/" + kind, frozen: n.frozen, hangs: n.frozen}
}

// every calls do in process p at intervals of d on the node's clock, until it returns false.
func (n *node) every(p *process, d time.Duration, do func() bool) {
	wait := n.real(d)
	var again func()
	again = func() {
		if do() {
			n.w.e.after(wait, p, again)
		}
	}
	n.w.e.after(n.w.e.between(0, wait), p, again)
}

func (n *node) logOptions() journal.Options {
	return journal.Options{Size: n.w.logSize, Owner: fmt.Sprintf("%s/%d", n.w.id, n.id)}
}

// enrol creates the node's log: from the cluster's first snapshot, or empty for a joining node.
func (n *node) enrol(snap *raftpb.Snapshot) {
	if snap == nil {
		snap = &raftpb.Snapshot{}
	}
	n.disk.s = newStore(n.w.e)
	if _, _, err := consensus.CreateLog(context.Background(), n.disk, n.logOptions(), snap); err != nil {
		panic(err)
	}
	n.disk.s.flush()
	n.member = true
}

func (n *node) powerOn() {
	if n.powered || n.scrapped {
		return
	}
	n.powered, n.frozen = true, false
	n.boots++
	n.bootImage()
	n.startNoded()
	n.startClusterd()
}

// powerOff simulates a power loss: no process exits cleanly, and cached disk writes may be lost.
func (n *node) powerOff() {
	if !n.powered {
		return
	}
	n.powered = false
	n.killClusterd()
	n.killNoded()
	if n.tool != nil {
		n.tool.kill()
		n.tool = nil
	}
	for _, m := range n.machines {
		m.end()
	}
	n.machines = nil
	clear(n.held)
	n.networks.undo()
	if n.mount != nil {
		n.mount.dead, n.mount = true, nil
	}
	n.disk.s.lose()
}

// freeze suspends all processes on the node, and thaw resumes them.
func (n *node) freeze() {
	n.frozen = true
	for _, p := range n.processes() {
		p.hold()
	}
}

func (n *node) thaw() {
	if !n.frozen {
		return
	}
	n.frozen = false
	if n.holds <= n.mono() {
		n.endRoles()
	}
	for _, p := range n.processes() {
		p.cont()
	}
	n.startNoded()
	n.startClusterd()
}

// processes returns the node's processes, noded first.
func (n *node) processes() []*process {
	var out []*process
	if n.noded != nil {
		out = append(out, n.noded.p)
	}
	if n.clusterd != nil {
		out = append(out, n.clusterd.p)
	}
	if n.tool != nil {
		out = append(out, n.tool)
	}
	for _, m := range n.machines {
		out = append(out, m.p)
	}
	return out
}

func (n *node) killClusterd() {
	if n.clusterd != nil {
		n.clusterd.p.kill()
		n.clusterd = nil
	}
}

func (n *node) killNoded() {
	if n.noded != nil {
		n.noded.p.kill()
		n.noded = nil
	}
}

// machine returns the group's VM process on this node, or nil.
func (n *node) machine(group string) *machine {
	for _, m := range n.machines {
		if m.group == group {
			return m
		}
	}
	return nil
}

// described returns the node's database record.
func (n *node) described() *pb.Node {
	return &pb.Node{
		Id: n.id, Name: n.name, ApiPort: 7400, KeeperPort: 7401, Site: n.site,
		Addresses: []*pb.NodeAddress{{Network: "10.0.0.0/24", Host: "10.0.0." + strings.TrimLeft(n.name, "st"), Mac: n.mac()}},
		Facts:     n.withImage(&pb.NodeFacts{MemoryMib: n.memory, Cpus: 8, Format: n.formatOf(), UnreachedDisks: n.unreached()}),
	}
}

// found creates the cluster's first snapshot.
func (w *world) found() *raftpb.Snapshot {
	at := epoch.UnixMilli()
	// these clusters start with the newest binaries
	if w.folder != "" || w.opt.Theme == "saves" || w.opt.Theme == "balance" || w.hasBackups() {
		for _, n := range w.nodes {
			n.starts = cluster.Format
		}
	}
	format := w.nodes[0].formatOf()
	if w.opt.script == nil && w.opt.Seed%3 == 0 && !w.needsClaims() && !w.unmaps() && !w.hasOnlyOutages() {
		format = cluster.PreviousFormat
	}
	db := cluster.Found(&pb.Cluster{Id: w.id, Name: "sim", CreatedMs: at, Sensitivity: w.profile.Name, Format: format}, w.nodes[0].described())
	id := uint64(0)
	do := func(c *pb.Command) {
		id++
		c.Id, c.AtMs = id, at
		mustApply(db, c)
	}
	for _, n := range w.nodes[1:] {
		do(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: n.described()}}})
		do(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: n.id}}})
	}
	for _, l := range append([]*lun{w.witness}, w.volumes...) {
		i := l.table.Info()
		do(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: i.ID, Serial: i.Serial, Size: i.Size, Url: i.URL}}}})
	}
	w.initialConfig(do)
	data, err := db.Snapshot()
	if err != nil {
		panic(err)
	}
	conf := &raftpb.ConfState{}
	for i, n := range w.nodes {
		if i < quorum.MaxNodeVotes {
			conf.Voters = append(conf.Voters, n.id)
		} else {
			conf.Learners = append(conf.Learners, n.id)
		}
	}
	return &raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{Index: proto.Uint64(1), Term: proto.Uint64(1), ConfState: conf}}
}
