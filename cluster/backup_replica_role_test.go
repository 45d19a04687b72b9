package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	pb "quorate/cluster/clusterpb"
)

// site is a cluster with a peer, and a clock.
type site struct {
	*db
	peer string
	now  int64
}

func (s *site) at(c *pb.Command) *pb.Command { c.AtMs = s.now; return c }

func (s *site) replica() *pb.Replica { return s.State().Replicas["sql"] }

func (s *site) alive() {
	s.must(s.at(&pb.Command{Kind: &pb.Command_SiteAlive{SiteAlive: &pb.SiteAlive{}}}))
}

// hear exchanges statuses with the other site, which receives this site's status first.
func (s *site) hear(other *site) {
	other.must(other.at(&pb.Command{
		Kind: &pb.Command_PeerHeard{PeerHeard: &pb.PeerHeard{Peer: other.peer, Machines: Standings(s.State(), s.peer)}},
	}))
	heard := &pb.PeerHeard{
		Peer: s.peer, Machines: Standings(other.State(), other.peer), Asked: true, Outage: s.State().Peers[s.peer].Unconfirmed,
	}
	if PeerNews(s.State(), heard) {
		s.must(s.at(&pb.Command{Kind: &pb.Command_PeerHeard{PeerHeard: heard}}))
	}
}

// send creates a restore point, and reports whether the other site accepted it.
func (s *site) send(other *site) bool {
	g := s.State().Groups["sql"]
	job := s.must(s.at(&pb.Command{Kind: &pb.Command_ReplicaDue{ReplicaDue: &pb.ReplicaDue{Machine: "sql"}}})).Number
	attempt := s.must(&pb.Command{
		Kind: &pb.Command_BackupBegin{BackupBegin: &pb.BackupBegin{Machine: "sql", Job: job, Epoch: 1, Off: isStopped(g)}},
	}).Number
	end, k := &pb.BackupEnd{Machine: "sql", Attempt: attempt, Epoch: 1}, &pb.ReplicaReceive{
		Peer: other.peer, Machine: StandingOf(s.State(), s.replica()),
	}
	if res := other.do(other.at(&pb.Command{Kind: &pb.Command_ReplicaReceive{ReplicaReceive: k}})); res.Code != pb.Code_CODE_OK {
		end.Failed, end.Reason = true, res.Message
	} else {
		end.Point = &pb.BackupPoint{Id: "p", AtMs: s.now}
		k.Point = end.Point
		other.must(other.at(&pb.Command{Kind: &pb.Command_ReplicaReceive{ReplicaReceive: k}}))
	}
	s.must(s.at(&pb.Command{Kind: &pb.Command_BackupEnd{BackupEnd: end}}))
	return end.Point != nil
}

func handOverStep(done bool, cancel string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_ReplicaLeave{ReplicaLeave: &pb.ReplicaLeave{Machine: "sql", Done: done, Cancel: cancel}}}
}

func (s *site) take() {
	s.must(s.at(&pb.Command{Kind: &pb.Command_ReplicaTake{ReplicaTake: &pb.ReplicaTake{Machine: "sql"}}}))
	if s.State().Groups["sql"] == nil {
		s.must(&pb.Command{
			Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: "sql", Type: "vm", Volume: "Volume1", Owner: 2}}},
		})
	}
}

func (s *site) stop() {
	s.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	s.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
}

// mayStart tries to start the VM, and leaves it off.
func (s *site) mayStart() bool {
	if s.State().Groups["sql"] == nil {
		return false
	}
	defer s.stop()
	return s.do(desire("sql", pb.Desire_DESIRE_STARTED)).Code == pb.Code_CODE_OK &&
		s.do(status(2, 1, pb.GroupState_GROUP_STATE_STARTING)).Code == pb.Code_CODE_OK
}

// twoSites returns site a, which replicates its VM, and site b, which has one restore point of that VM.
func twoSites(t *testing.T) (a, b *site) {
	a, b = &site{newDB(t), "b", 1e6}, &site{newDB(t), "a", 1e6}
	b.stop()
	b.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}})
	for _, s := range []*site{a, b} {
		s.must(&pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: s.peer, Volume: "Volume1"}}}})
	}
	a.must(a.at(&pb.Command{Kind: &pb.Command_ReplicaEnable{ReplicaEnable: &pb.ReplicaEnable{Machine: "sql", Peer: "b", EveryMs: 300_000}}}))
	a.send(b)
	return a, b
}

// TestSitesAgreeOnWhoRunsAMachine checks that after any partition or outage a VM may start on at most one
// site once the sites are in contact, and not before on a site that was down.
func TestSitesAgreeOnWhoRunsAMachine(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		a, b := twoSites(t)
		a.stop()
		for _, do := range rapid.SliceOfN(rapid.IntRange(0, 9), 1, 25).Draw(r, "steps") {
			s, other := a, b
			if do%2 == 1 {
				s, other = b, a
			}
			switch role := s.replica().Role; {
			case do/2 == 0 && (role == standby || s.replica().Conflict):
				s.take()
			case do/2 == 1 && role == primary:
				s.must(handOverStep(false, ""))
				if s.send(other) {
					s.must(handOverStep(true, ""))
				} else {
					s.must(handOverStep(false, "it was refused"))
				}
			case do/2 == 2 && role == primary:
				s.now += OutageAfter.Milliseconds() + 1
				s.alive()
				if s.mayStart() {
					r.Fatalf("the VM starts after an outage before the peer was asked: %v", s.replica())
				}
			case do/2 == 3:
				s.hear(other)
				if a.mayStart() && b.mayStart() && (!a.replica().Conflict || !b.replica().Conflict) {
					r.Fatalf("the VM starts at both sites: %v and %v", a.replica(), b.replica())
				}
				if s.replica().Role == primary && !s.mayStart() {
					r.Fatalf("the VM does not start at its primary: %s", replicaHolds(s.State(), "sql"))
				}
			case role == primary:
				s.send(other)
			}
		}
	})
}

// TestFormerPrimaryLearnsOfAFailover checks that the former primary learns of a failover, even if the other
// site has disabled replication meanwhile.
func TestFormerPrimaryLearnsOfAFailover(t *testing.T) {
	a, b := twoSites(t)
	b.take()
	b.must(&pb.Command{Kind: &pb.Command_ReplicaDisable{ReplicaDisable: &pb.ReplicaDisable{Machine: "sql"}}})
	if a.send(b) {
		t.Error("the new primary accepts a restore point from the former primary")
	}
	a.hear(b)
	if g := a.State().Groups["sql"]; g.Desire != pb.Desire_DESIRE_STOPPED || !g.HardStop || !a.replica().LocalNewest || a.mayStart() {
		t.Errorf("at the former primary, group = %v and replica = %v; want a hard stop, LocalNewest and no start allowed", g, a.replica())
	}
	a.hear(b)
	if b.replica() != nil || !a.replica().Abandoned {
		t.Errorf("after the sites exchanged statuses, the replica records are %v and %v, want abandoned and nil", a.replica(), b.replica())
	}
}

// TestNewLeaderSaysFirstWhetherTheSiteWasDown checks that replicated VMs wait until a new leader has recorded
// any outage.
func TestNewLeaderSaysFirstWhetherTheSiteWasDown(t *testing.T) {
	a, _ := twoSites(t)
	term := a.State().Alive.Term + 1
	apply := func(c *pb.Command) pb.Code {
		a.id++
		c.Id, c.AtMs = a.id, a.now+OutageAfter.Milliseconds()
		res, _ := a.Apply(c, term)
		return res.Code
	}
	if apply(status(2, 1, pb.GroupState_GROUP_STATE_STARTING)) == pb.Code_CODE_OK {
		t.Error("the VM starts before the new leader has recorded the outage")
	}
	for _, c := range replicaCommands(Input{State: a.State(), Term: term, WallMS: a.now}) {
		apply(c)
	}
	if apply(status(2, 1, pb.GroupState_GROUP_STATE_STARTING)) != pb.Code_CODE_OK {
		t.Error("after a short gap the VM waits for the peer")
	}
}

func TestVMKeepsRunningAfterFailedHandover(t *testing.T) {
	a, b := twoSites(t)
	a.must(handOverStep(false, ""))
	a.refused(desire("sql", pb.Desire_DESIRE_STARTED), "being handed over")
	a.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	a.refused(handOverStep(true, ""), "has not been sent")
	a.must(handOverStep(false, "the line is cut"))
	if a.State().Groups["sql"].Desire != pb.Desire_DESIRE_STARTED || b.replica().Role != standby {
		t.Errorf("replica = %v, want the VM started on site a and site b on standby", a.replica())
	}
	a.refused(&pb.Command{Kind: &pb.Command_PeerRemove{PeerRemove: &pb.PeerRemove{Name: "b"}}}, "replica disable sql")
}

func TestLateReplicaIsReportedOnce(t *testing.T) {
	a, b := twoSites(t)
	kinds := func(after time.Duration) (out []string) {
		seen := len(b.State().Events)
		b.now += after.Milliseconds()
		for _, c := range replicaCommands(Input{State: b.State(), WallMS: b.now}) {
			b.must(b.at(c))
		}
		a.now = b.now
		if after == 0 {
			a.send(b)
		}
		for _, e := range b.State().Events[seen:] {
			out = append(out, e.Kind)
		}
		return out
	}
	if got := slices.Concat(kinds(11*time.Minute), []string{"|"}, kinds(time.Second), kinds(time.Hour), kinds(0)); strings.Join(got,
		" ") != "| replica-late replica-current" {
		t.Errorf("events = %v, want [| replica-late replica-current]", got)
	}
}

func TestInvitationWorksOnce(t *testing.T) {
	d := newDB(t)
	d.must(&pb.Command{
		Kind: &pb.Command_PeerInvite{
			PeerInvite: &pb.PeerInvite{Invitation: &pb.Invitation{Peer: &pb.Peer{Id: "x", OwnKey: "k"}, Secret: []byte("s"), UntilMs: 10}},
		},
	})
	add := func(name, secret string, at int64) *pb.Command {
		return &pb.Command{AtMs: at, Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: &pb.Peer{Name: name, Id: "x"}, Secret: []byte(secret)}}}
	}
	d.refused(add("b", "wrong", 1), "already used, or has expired")
	d.refused(add("b", "s", 11), "already used, or has expired")
	d.refused(add("cl", "s", 1), "cluster rename")
	d.refused(add("../b", "s", 1), "cannot be the name")
	d.must(add("b", "s", 1))
	d.refused(add("c", "s", 1), "already used, or has expired")
}

// TestReplicaRestorePointsAreThinned checks that after a day of restore points every five minutes, all from the
// last hour and one from each earlier hour are kept.
func TestReplicaRestorePointsAreThinned(t *testing.T) {
	var times []time.Time
	start := time.Date(2026, 1, 1, 0, 2, 0, 0, time.UTC)
	for n := range 2 * 288 {
		times = append(times, start.Add(time.Duration(n)*5*time.Minute))
		for _, i := range slices.Backward(ExpiredPoints(times, 24*time.Hour)) {
			times = slices.Delete(times, i, i+1)
		}
	}
	if newest := times[len(times)-1]; len(times) != 23+ReplicaPointsKept || newest.Sub(times[0]) < 23*time.Hour ||
		newest.Sub(times[0]) > 24*time.Hour {
		t.Errorf("%d restore points are left (%v), want %d that span 23 to 24 hours", len(times), times, 23+ReplicaPointsKept)
	}
	if expired := ExpiredPoints(times, 0); len(expired) != len(times)-1 {
		t.Errorf("without a retention time, %d of %d restore points expire, want all but one", len(expired), len(times))
	}
}
