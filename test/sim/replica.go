package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/backupjob"
)

// replicasTheme backs up VMs, replicates them to a second site, fails them over and back, and replaces them
// with other VMs of the same name.
var replicasTheme = theme{"replicas", []chance{
	{"clusterd restarts", 10, ""},
	{"clusterd hangs", 8, ""},
	{"clusterd crashes", 6, ""},
	{"node hangs", 4, ""},
	{"power fails", 6, ""},
	{"power fails everywhere", 3, ""},
	{"node is cut off", 6, ""},
	{"wall clock jumps", 5, ""},
	{"QEMU crashes", 3, ""},
}, []chance{
	{"wish", 30, ""},
	{"back up", 12, ""},
	{"move", 10, ""},
	{"site failover", 14, ""},
	{"line is cut", 8, ""},
	{"namesake", 8, ""},
	{"backup target fails", 3, ""},
}}

const (
	// ownSite and peerName are the names that the two clusters have for each other.
	ownSite, peerName = "sim", "far"
	// askPeerEvery is how often the leader exchanges replication status with the peer, as site.Watch does.
	askPeerEvery = 3 * time.Second
)

var errLineCut = errors.New("the line to the peer is cut")

func (w *world) hasReplicas() bool { return w.opt.Theme == replicasTheme.name || w.triesVerdict() }

// peerSite is the second cluster: the product's database, without nodes that fail. It checks that the cluster neither starts
// nor backs up a VM that it knows to belong to the peer, and that it learns of every failover.
type peerSite struct {
	w        *world
	db       *cluster.Database
	commands uint64
	cutUntil time.Duration
	// standby is the set of VMs whose takeover by the peer the cluster has committed.
	standby map[string]bool
}

// addReplicas replicates every VM to a new peer.
func (w *world) addReplicas(do func(*pb.Command)) {
	p := &peerSite{w: w, standby: map[string]bool{}}
	p.db = cluster.Found(&pb.Cluster{Id: peerName, Name: peerName, Sensitivity: w.profile.Name, Format: cluster.Format},
		w.nodes[0].described())
	w.checks.backup.peer = p
	if err := p.apply(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: ownSite}}}}); err != nil {
		panic(err)
	}
	do(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: peerName}}}})
	for _, name := range w.groups {
		do(&pb.Command{Kind: &pb.Command_ReplicaEnable{ReplicaEnable: &pb.ReplicaEnable{Machine: name, Peer: peerName, EveryMs: 20_000}}})
	}
	w.e.after(askPeerEvery, nil, p.watch)
}

func (p *peerSite) apply(c *pb.Command) error {
	p.commands++
	c.Id, c.AtMs = p.commands, epoch.Add(p.w.e.now).UnixMilli()
	res, err := p.db.Apply(c, 1)
	if err == nil && res.Code != pb.Code_CODE_OK {
		return errors.New(res.Message)
	}
	return err
}

func (p *peerSite) line() error {
	if p.w.e.now < p.cutUntil {
		return errLineCut
	}
	return nil
}

// watch is a fake of site.Watch.
func (p *peerSite) watch() {
	p.w.e.after(askPeerEvery, nil, p.watch)
	c := p.w.checks.liveness.leader()
	if c == nil || c.p.frozen {
		return
	}
	c.p.spawn(func() {
		if c.barrier() != nil || p.line() != nil {
			return
		}
		s := c.db.State()
		heard := &pb.PeerHeard{Peer: peerName, Asked: true, Outage: s.Peers[peerName].Unconfirmed}
		_ = p.apply(&pb.Command{Kind: &pb.Command_PeerHeard{PeerHeard: &pb.PeerHeard{Peer: ownSite, Machines: cluster.Standings(s, peerName)}}})
		heard.Machines = cluster.Standings(p.db.State(), ownSite)
		p.w.e.sleep(p.w.e.between(time.Millisecond, time.Second))
		if cluster.PeerNews(c.db.State(), heard) {
			_, _ = c.propose(&pb.Command{Kind: &pb.Command_PeerHeard{PeerHeard: heard}}) // the next poll retries
		}
		if p.w.triesVerdict() {
			p.reportChecks(c)
		}
	})
}

// send is a fake of sitelink.Sending and of the peer's site.receive.
func (p *peerSite) send(ctx context.Context, d backupData, job backupjob.Job) (*pb.BackupPoint, error) {
	report := func(point *pb.BackupPoint) error {
		if err := p.line(); err != nil {
			return err
		}
		k := &pb.ReplicaReceive{Peer: ownSite, Machine: job.Standing, Point: point, Off: job.Off}
		return p.apply(&pb.Command{Kind: &pb.Command_ReplicaReceive{ReplicaReceive: k}})
	}
	if err := report(nil); err != nil {
		return nil, err
	}
	point := &pb.BackupPoint{Id: job.Point, AtMs: d.c.n.wall()}
	if err := d.read(ctx, job); err != nil {
		return nil, err
	}
	taken := cluster.Sends(p.db.State().Replicas[job.Machine])
	if err := report(point); err != nil {
		return nil, err
	}
	if taken {
		p.w.fail("replica", "the peer accepts a point of %s, which it has taken over", job.Machine)
	}
	p.w.done.ReplicaPoints++
	return point, nil
}

// applied tracks the replication roles as the cluster's log is applied.
func (p *peerSite) applied(s *pb.State) {
	for _, name := range sorted(s.Replicas) {
		p.standby[name] = s.Replicas[name].Role == pb.ReplicaRole_REPLICA_ROLE_STANDBY
		if p.standby[name] && s.Groups[name].Desire == pb.Desire_DESIRE_STARTED {
			p.w.fail("replica", "%s is to run although it belongs to the peer", name)
		}
	}
}

// left describes what is wrong after the cluster has settled, or returns "".
func (p *peerSite) left(s *pb.State) string {
	for _, name := range sorted(s.Replicas) {
		if ours, theirs := s.Replicas[name], p.db.State().Replicas[name]; cluster.Sends(ours) == cluster.Sends(theirs) {
			return fmt.Sprintf("%s does not belong to exactly one site: %v here, %v at the peer", name, ours, theirs)
		}
	}
	return ""
}

// failOver makes a VM's standby site take it over by force. The other site learns of that later.
func (a *admin) failOver(c *clusterd, g string) {
	p := a.w.checks.backup.peer
	take := &pb.Command{Kind: &pb.Command_ReplicaTake{ReplicaTake: &pb.ReplicaTake{Machine: g, Forced: true}}}
	if p.standby[g] {
		a.proposeAndLog(c, "brings "+g+" back from the peer", take)
	} else if p.db.State().Replicas[g].GetPoint() != nil && p.apply(take) == nil {
		a.w.done.SiteFailovers++
		a.w.tell("admin", "fails %s over to the peer", g)
	}
}
