package checker

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// leader runs an Announcer on a cluster of two nodes with a backup target and a running VM.
type leader struct {
	Announcer
	t    *testing.T
	s    *pb.State
	now  time.Time
	wall time.Time
	// seen counts the events that want has checked.
	seen     int
	commands uint64
}

func newLeader(t *testing.T) *leader {
	s := &pb.State{
		Cluster: &pb.Cluster{Name: "c", Format: cluster.Format, Trust: &pb.Trust{}}, Quorum: &pb.Quorum{}, Nodes: map[uint64]*pb.Node{},
		Volumes:       map[string]*pb.Volume{"V": {Name: "V", Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{}}},
		Groups:        map[string]*pb.Group{"web": runningVM("web")},
		BackupTargets: map[string]*pb.BackupTarget{"nas": {Name: "nas"}},
	}
	for id, name := range map[uint64]string{1: "s1", 2: "s2"} {
		found := &pb.NodeFindings{Targets: []*pb.TargetCheck{{Name: "nas"}}}
		s.Nodes[id] = &pb.Node{
			Id: id, Name: name, State: pb.NodeState_NODE_STATE_UP, Checks: &pb.NodeChecks{Found: found},
			Facts: &pb.NodeFacts{MemoryMib: 4096, Bridges: &pb.Bridges{}, Hardware: &pb.Hardware{}},
		}
		s.Volumes["V"].Status[id] = &pb.VolumeStatus{State: "direct"}
	}
	return &leader{t: t, s: s, wall: time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)}
}

func runningVM(name string) *pb.Group {
	return &pb.Group{
		Name: name, Type: cluster.TypeVM, Volume: "V", Owner: 1, MemoryMib: 512, Desire: pb.Desire_DESIRE_STARTED, Check: &pb.MachineCheck{},
		Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 1},
	}
}

func (l *leader) setTargetFault(fault string) { l.s.Nodes[2].Checks.Found.Targets[0].Fault = fault }

// want lets time pass, and checks the texts of the events that it brings.
func (l *leader) want(after time.Duration, texts ...string) {
	l.t.Helper()
	for end := l.now.Add(after); !l.now.After(end); l.now = l.now.Add(Every) {
		if command := l.Step(l.s, l.now, l.wall); command != nil {
			l.apply(command)
			l.apply(command) // as the next leader may
		}
	}
	var got []string
	for _, e := range l.s.Events[l.seen:] {
		got = append(got, e.Level+": "+e.Text)
	}
	l.seen = len(l.s.Events)
	if !slices.EqualFunc(got, texts, strings.Contains) {
		l.t.Fatalf("the events after %v are %q, want %q", after, got, texts)
	}
}

func (l *leader) apply(command *pb.Command) {
	l.commands++
	command.Id = l.commands
	db := cluster.NewDatabase()
	snapshot, err := proto.Marshal(l.s)
	if err := errors.Join(err, db.Restore(snapshot)); err != nil {
		l.t.Fatal(err)
	}
	if res, err := db.Apply(command, 1); err != nil || res.Code != pb.Code_CODE_OK {
		l.t.Fatalf("Apply(%v) = %v, %v", command, res, err)
	}
	l.s = db.State()
}

func TestProblemIsAnnouncedOnceItLastsAndOnceItHasStayedAway(t *testing.T) {
	l := newLeader(t)
	l.want(time.Hour)
	l.setTargetFault("it is not mounted")
	l.want(patience - Every)
	l.setTargetFault("")
	l.want(time.Minute)
	l.setTargetFault("it is not mounted")
	l.want(patience - Every)
	l.want(time.Hour, "warning: the backup target nas cannot be used: s2 reports: it is not mounted")
	l.Announcer = Announcer{} // another leader
	l.want(time.Hour)
	l.setTargetFault("")
	l.want(patience - Every)
	l.want(time.Hour, "(target-unusable) has ended")
}

func TestProblemThatSpreadsHasNotEnded(t *testing.T) {
	l := newLeader(t)
	l.s.Groups["web"].Check.Fault = "a disk is missing"
	l.want(time.Hour, "web could not start")
	l.s.Groups["db"] = runningVM("db")
	l.s.Groups["db"].Check.Fault = "a disk is missing"
	l.want(time.Hour, "db, web could not start")
}

func TestJumpOfTheDateAnnouncesNothingEarly(t *testing.T) {
	l := newLeader(t)
	l.setTargetFault("it is not mounted")
	l.want(time.Minute)
	l.wall = l.wall.AddDate(5, 0, 0)
	l.want(time.Minute)
}

func TestLostNodeNeitherBringsNorEndsProblems(t *testing.T) {
	l := newLeader(t)
	l.setTargetFault("it is not mounted")
	l.want(time.Hour, "nas cannot be used")
	l.s.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN
	l.want(time.Hour)
}

func TestProblemOfTheLastNodeIsAnnouncedWhileAnotherIsDown(t *testing.T) {
	l := newLeader(t)
	l.s.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN
	l.s.Nodes[2].Checks.Expired = true
	l.want(time.Hour)
	l.s.Nodes[1].Checks.Found.Targets[0].Fault = "it is full"
	l.want(time.Hour, "nas cannot be used: s1 reports: it is full")
	l.s.Nodes[1].Checks.Found.Targets[0].Fault = ""
	l.want(time.Hour, "(target-unusable) has ended")
}

func TestSilentNodeBringsNoProblemOfItsOwn(t *testing.T) {
	l := newLeader(t)
	l.s.Nodes[2].Unmonitored = true
	l.s.Nodes[2].Checks.Expired = true
	l.want(time.Hour)
}

func TestDrainHidesOnlyThatVMsCannotFailOver(t *testing.T) {
	l := newLeader(t)
	l.s.Nodes[2].Drain = &pb.Drain{}
	l.s.Nodes[2].Facts.MemoryMib = 256
	l.setTargetFault("it is not mounted")
	l.want(time.Hour, "nas cannot be used")
	l.s.Nodes[2].Drain = nil
	l.want(time.Hour, "web could not start on another node")
}

func TestAcknowledgedProblemIsAnnouncedWhenItsTimeIsOver(t *testing.T) {
	l := newLeader(t)
	l.setTargetFault("it is not mounted")
	id := problems(l.s, l.wall)[0].Id
	l.s.Acknowledgements = []*pb.Acknowledgement{{Problem: id, AtMs: l.wall.UnixMilli(), ForMs: time.Hour.Milliseconds()}}
	l.want(time.Hour)
	l.wall = l.wall.Add(time.Hour)
	l.want(time.Hour, "problem "+id)
}
