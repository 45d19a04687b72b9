package sim

import (
	"maps"
	"slices"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/skip"
)

// outageScripts stage an outage under one VM, and check what has become of the VM at given times.
var outageScripts = map[string]func(o *stagedOutage){
	"no quorum for long": func(o *stagedOutage) {
		o.setAllPorts(false, true)
		o.after(400*time.Second, o.expectRunning, func() { o.setAllPorts(true, true) })
		o.after(2*time.Minute, o.expectRunning)
	},
	"switch is off for long": func(o *stagedOutage) {
		o.setAllPorts(false, false)
		o.after(400*time.Second, o.expectHeld, func() { o.setOtherPorts(true, true) })
		o.after(time.Minute, o.expectHeld, func() { o.setAllPorts(true, true) })
		o.after(2*time.Minute, o.expectRunning)
	},
	"node dies in an outage": func(o *stagedOutage) {
		o.setAllPorts(false, false)
		o.after(30*time.Second, o.owner.powerOff, func() { o.setAllPorts(true, true) })
		o.after(cluster.ReturnWait+15*time.Second, o.expectTakenOver)
	},
	"node dies while the leader has no storage": func(o *stagedOutage) {
		if leader := o.leader().n; leader != o.owner {
			o.w.setPorts(leader, true, false)
		}
		o.after(6*time.Second, o.owner.powerOff)
		o.after(15*time.Second, o.expectTakenOver)
	},
	"noded crashes while writes linger": func(o *stagedOutage) {
		volume := o.w.luns["naa."+o.vm().Volume]
		o.after(0, func() { o.w.faults.calmed, volume.lingers = false, true })
		o.after(time.Second, o.owner.killNoded, o.owner.startNoded, func() {
			o.w.faults.calmed, volume.lingers = true, false
			o.owner.pathLost[volume] = true // so the next noded cannot end those writes yet
			o.propose("drains "+o.owner.name, &pb.Command{Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: o.owner.id}}})
		})
		o.after(3*time.Second, func() { o.owner.pathLost[volume] = false })
		o.after(time.Minute, o.expectTakenOver)
	},
	"isolation ends in time": func(o *stagedOutage) {
		o.w.setPorts(o.owner, false, true)
		o.after(o.w.profile.IsolationWait()-10*time.Second, o.expectRunning, func() { o.setAllPorts(true, true) })
		o.after(2*time.Minute, o.expectRunning)
	},
	"isolation lasts": func(o *stagedOutage) {
		o.w.setPorts(o.owner, false, true)
		o.after(o.w.profile.IsolationWait()-10*time.Second, o.expectRunning)
		o.after(90*time.Second, o.expectTakenOver)
	},
	"isolated node is fenced now": func(o *stagedOutage) {
		o.w.setPorts(o.owner, false, true)
		o.after(o.w.e.between(5*time.Second, 20*time.Second), o.expectRunning, o.fenceNow)
		o.after(15*time.Second, o.expectTakenOver)
	},
	"each side loses another volume": func(o *stagedOutage) {
		o.w.setPorts(o.owner, false, true)
		for _, l := range o.w.volumes {
			for _, n := range o.w.nodes {
				n.pathLost[l] = (l.name == o.vm().Volume) == (n == o.owner)
			}
		}
		o.after(2*time.Minute, o.expectTakenOver)
	},
	"no other node may run it": func(o *stagedOutage) {
		policy := &pb.GroupPolicySet{Name: o.process.group, Policy: &pb.GroupPolicy{Possible: []uint64{o.owner.id}}, Fields: []string{"possible"}}
		o.propose("restricts the VM to its node", &pb.Command{Kind: &pb.Command_GroupPolicySet{GroupPolicySet: policy}})
		o.coordinateElsewhere()
		o.after(10*time.Second, func() { o.w.setPorts(o.owner, false, false) })
		o.after(400*time.Second, o.expectHeld, func() { o.setAllPorts(true, true) })
		o.after(30*time.Second, o.expectRunning)
	},
	"disarmed": func(o *stagedOutage) {
		o.propose("disarms the cluster", &pb.Command{Kind: &pb.Command_Disarm{Disarm: &pb.Disarm{ForMs: time.Hour.Milliseconds()}}})
		o.after(5*time.Second, func() { o.w.setPorts(o.owner, false, false) })
		o.after(400*time.Second, o.expectHeld, func() { o.setAllPorts(true, true) })
		o.after(30*time.Second, o.expectRunning)
	},
	"quorum is forced beside it": func(o *stagedOutage) {
		o.setAllPorts(false, true)
		o.after(10*time.Second, o.expectRunning, func() {
			other := o.w.nodes[slices.IndexFunc(o.w.nodes, func(n *node) bool { return n != o.owner })]
			if err := other.force(); err != nil {
				o.w.fail("script", "force quorum on %s: %v", other.name, err)
			}
		})
		o.after(2*time.Minute, o.expectTakenOver)
	},
}

// stagedOutage is a script in progress. It begins when the VM runs.
type stagedOutage struct {
	w       *world
	owner   *node
	process *machine
	// at is the time of the latest step, from the beginning of the script.
	at time.Duration
}

func staged(name string, seed uint64) Options {
	opt := scripted(seed, Options{script: func(w *world) {
		w.e.after(20*time.Second, nil, func() {
			o := &stagedOutage{w: w}
			o.owner = w.node(o.vm().Owner)
			o.process = o.owner.machines[0]
			outageScripts[name](o)
			o.after(0, func() { w.done.Settled++ })
		})
	}})
	opt.Length = 11 * time.Minute
	return opt
}

// after schedules steps for a time after the previous ones.
func (o *stagedOutage) after(wait time.Duration, steps ...func()) {
	o.at += wait
	o.w.e.after(o.at, nil, func() {
		for _, step := range steps {
			step()
		}
	})
}

func (o *stagedOutage) leader() *clusterd {
	c := o.w.checks.liveness.leader()
	if c == nil {
		o.w.fail("script", "there is no leader")
	}
	return c
}

func (o *stagedOutage) vm() *pb.Group { return o.leader().db.State().Groups[o.w.groups[0]] }

func (o *stagedOutage) setOtherPorts(networks, storage bool) {
	for _, n := range o.w.nodes {
		if n != o.owner {
			o.w.setPorts(n, networks, storage)
		}
	}
}

func (o *stagedOutage) setAllPorts(networks, storage bool) {
	o.setOtherPorts(networks, storage)
	o.w.setPorts(o.owner, networks, storage)
}

func (o *stagedOutage) propose(what string, cmd *pb.Command) {
	c := o.leader()
	cmd.AtMs = c.n.wall()
	c.p.spawn(func() { o.w.admin.proposeAndLog(c, what, cmd) })
}

// coordinateElsewhere moves the volumes that the VM's node coordinates, which would be a reason to fence it.
func (o *stagedOutage) coordinateElsewhere() {
	other := o.w.nodes[slices.IndexFunc(o.w.nodes, func(n *node) bool { return n != o.owner })]
	for _, name := range sorted(o.leader().db.State().Volumes) {
		o.propose("moves "+name, &pb.Command{Kind: &pb.Command_VolumeMove{VolumeMove: &pb.VolumeMove{Name: name, To: other.id}}})
	}
}

func (o *stagedOutage) fenceNow() {
	c := o.leader()
	down := &pb.NodeDown{Node: o.owner.id, Epoch: c.db.State().Nodes[o.owner.id].Epoch, Fencer: c.n.id, Reason: "an administrator said so"}
	o.propose("fences "+o.owner.name, &pb.Command{Kind: &pb.Command_NodeDown{NodeDown: down}})
}

func (o *stagedOutage) expect(want string) {
	got := "running"
	switch {
	case o.process.p.dead:
		got = "ended"
	case o.owner.noded.holding:
		got = "held"
	}
	if got != want {
		o.w.fail("script", "the VM's first process is %s, want it %s", got, want)
	}
}

func (o *stagedOutage) expectRunning() { o.expect("running") }

func (o *stagedOutage) expectHeld() { o.expect("held") }

func (o *stagedOutage) expectTakenOver() {
	if g := o.vm(); g.Owner == o.owner.id || g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE {
		o.w.fail("script", "the VM is %v on node %d, want it online on another node than %d", g.Status.GetState(), g.Owner, o.owner.id)
	}
}

// TestOutages runs each of outageScripts to its end.
func TestOutages(t *testing.T) {
	skip.UnlessSuite(t, "seeds")
	for _, name := range slices.Sorted(maps.Keys(outageScripts)) {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				if r := check(t, staged(name, seed+1)); r.Done.Settled == 0 {
					t.Errorf("seed %d ended before its script", r.Seed)
				}
			}
		})
	}
}
