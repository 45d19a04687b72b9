package year

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/test/stage"
)

const standbyName = "site-b"

// passive returns the site that has the replica.
func (y *year) passive() *site {
	if y.active == y.home {
		return y.standby
	}
	return y.home
}

// pairSites enrols the clusters with each other, or replaces their keys.
func (y *year) pairSites() {
	line := strings.TrimSpace(y.standby.Must("s1", "replica", "peer", "enroll", "--address", y.standby.AddressesAcross()))
	y.home.Must("s1", "replica", "peer", "add", line, "--address", y.home.AddressesAcross(), "--volume", y.home.Volume())
}

func (y *year) replicate() {
	y.pairSites()
	y.home.run("replica enable " + stage.Machine + " --to " + standbyName + " --every 1h --keep 3d")
	y.replicated = true
	y.awaitReplica(wall.now().Add(-time.Hour))
	y.liveFor(1)
}

// awaitReplica waits until the replication has delivered a restore point of the given time or later, without being asked.
func (y *year) awaitReplica(since time.Time) {
	if !y.replicated {
		return
	}
	y.active.Eventually("the replica is recent", func() error {
		list, err := call(y.active.api.Cluster.ReplicaList, &apipb.ReplicaListRequest{})
		if err == nil && (len(list.Replicas) != 1 || list.Replicas[0].PointMs < since.UnixMilli()) {
			err = fmt.Errorf("at %v the replicas are %v", wall.now(), list)
		}
		return err
	})
}

// startReplica boots a copy of the replica, which must be at least as new as the last backup.
func (y *year) startReplica() {
	const name = stage.Machine + "-test"
	s := y.passive()
	s.run("replica test " + stage.Machine)
	c := s.awaitWrite(name)
	made := y.active.made[stage.Machine]
	if want := made[len(made)-1].acknowledged; len(c.Faults) > 0 || len(c.Boots) != 1 || c.Boots[0].Last < want {
		s.Fatalf("the replica has the boots %+v and the faults %v, want one boot that finds write %d", c.Boots, c.Faults, want)
	}
	s.run("vm stop "+name+" --hard", "vm delete "+name+" --yes")
	s.Tell("the replica has started")
}

func (y *year) failOverTo(to *site) {
	from := y.active
	to.run("replica failover " + stage.Machine + " --yes --stay-off")
	y.checkCopy(to, stage.Machine, y.console().Last())
	for _, node := range from.Lab.Nodes() {
		if n := from.Processes(node); n != 0 {
			from.Fatalf("the VM has %d processes on %s of the site that it has left, want none", n, node)
		}
	}
	to.run("vm start " + stage.Machine)
	to.Counts()
	y.active = to
	from.scheduled = slices.DeleteFunc(from.scheduled, func(name string) bool { return name == stage.Machine })
	to.scheduled = append(to.scheduled, stage.Machine)
	y.liveFor(1)
}
