package main

import (
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// The capacity of each synthetic node, and the needs of each VM.
const (
	nodeMiB, nodeCPUs   = 1 << 20, 512
	groupMiB, groupCPUs = 2048, 2
)

// layout is a made-up cluster: group i runs on node i modulo the nodes.
type layout struct{ nodes, groups int }

func (l layout) String() string {
	return fmt.Sprintf("%d nodes, %d groups, %d strict rules", l.nodes, l.groups, l.apart())
}

// lost is the node that is lost in a round.
func (l layout) lost(round int) uint64 { return uint64(round%l.nodes + 1) }

// apart returns the number of anti-affinity rules.
func (l layout) apart() int { return l.groups / 20 }

func (l layout) owner(group int) uint64 { return uint64(group%l.nodes + 1) }

// together returns the four groups of an affinity rule, which are on different nodes.
func (l layout) together(rule int) []string {
	var out []string
	for i := range 4 {
		out = append(out, groupName(4*rule+i))
	}
	return out
}

func groupName(i int) string { return fmt.Sprintf("vm%05d", i) }

// database builds the cluster's database by applying commands, as a replica does.
func (l layout) database() (*cluster.Database, error) {
	facts := &pb.NodeFacts{MemoryMib: nodeMiB, Cpus: nodeCPUs, Format: cluster.Format}
	d := &applier{db: cluster.Found(&pb.Cluster{Id: "c", Name: "cl", Format: cluster.Format}, &pb.Node{Id: 1, Name: "s1", Facts: facts})}
	for i := 2; i <= l.nodes; i++ {
		d.do(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: fmt.Sprintf("s%d", i), Facts: facts}}}})
		d.do(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: uint64(i)}}})
	}
	d.do(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: "v", Size: 1 << 44}}}})
	d.do(&pb.Command{Kind: &pb.Command_CsvEnable{CsvEnable: &pb.CsvEnable{Enabled: true}}})
	d.do(&pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: "v", Coordinator: 1}}})
	for i := 1; i <= l.nodes; i++ {
		d.do(&pb.Command{
			Kind: &pb.Command_VolumeReport{
				VolumeReport: &pb.VolumeReport{
					Name: "Volume1", Node: uint64(i), NodeEpoch: 1, ServingEpoch: 1, Status: &pb.VolumeStatus{State: "direct"},
				},
			},
		})
	}
	for i := range l.groups {
		name := groupName(i)
		d.do(&pb.Command{
			Kind: &pb.Command_GroupAdd{
				GroupAdd: &pb.GroupAdd{
					Group: &pb.Group{Name: name, Type: "vm", Volume: "Volume1", Owner: l.owner(i), MemoryMib: groupMiB, Cpus: groupCPUs},
				},
			},
		})
		d.do(&pb.Command{Kind: &pb.Command_GroupDesire{GroupDesire: &pb.GroupDesire{Name: name, Desire: pb.Desire_DESIRE_STARTED}}})
		d.do(status(name, l.owner(i), pb.GroupState_GROUP_STATE_ONLINE))
	}
	for i := range l.apart() {
		d.do(&pb.Command{Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: &pb.Affinity{
			Name: fmt.Sprintf("apart%d", i), Kind: pb.AffinityKind_AFFINITY_KIND_APART, Hard: true, Groups: l.together(i),
		}}}})
	}
	return d.db, d.err
}

// applier applies commands to a database as a log would. It stops at the first rejected command.
type applier struct {
	db  *cluster.Database
	id  uint64
	err error
}

func (a *applier) do(c *pb.Command) {
	if a.err != nil {
		return
	}
	a.id++
	c.Id = a.id
	switch res, err := a.db.Apply(c, a.id); {
	case err != nil:
		a.err = err
	case res.Code != pb.Code_CODE_OK:
		a.err = fmt.Errorf("%v was refused: %s", c, res.Message)
	}
}

func status(name string, node uint64, s pb.GroupState) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: name, Status: &pb.GroupStatus{State: s, Node: node, Epoch: 1}}},
	}
}

// planLoss returns the CPU time to plan for a node loss, and the number of groups.
func planLoss(db *cluster.Database, lost uint64) (time.Duration, int, error) {
	began := used()
	losses, err := cluster.PlanLoss(db.State(), []uint64{lost}, time.Now())
	took := used() - began
	n := 0
	for _, l := range losses {
		if l.Group != "" && l.To != 0 {
			n++
		}
	}
	return took, n, err
}

// apply returns the CPU time for the given number of status changes, in which VMs stop and start.
func apply(db *cluster.Database, changes int) (time.Duration, error) {
	var names []string
	for name := range db.State().Groups {
		names = append(names, name)
	}
	a := &applier{db: db, id: uint64(time.Now().UnixNano())} // never reuses an earlier ID
	began := used()
	for i := range changes {
		g := db.State().Groups[names[i/2%len(names)]]
		a.do(status(g.Name, g.Owner, []pb.GroupState{pb.GroupState_GROUP_STATE_STARTING, pb.GroupState_GROUP_STATE_ONLINE}[i%2]))
	}
	return used() - began, a.err
}

// used returns the CPU time of this process.
func used() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		panic(err) // this cannot fail for the process itself
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heap returns the heap in use, in bytes.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
