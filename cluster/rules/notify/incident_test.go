package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// site is a cluster of s1 and s2 with four VMs on s2, and the messages that its target has got. Each step has a new leader, which
// knows only the database, and each message is sent twice, as if its leader had died before it recorded that.
type site struct {
	t    rapid.TB
	s    *pb.State
	to   *pb.NotifyTarget
	now  int64
	sent []*Message
}

var vms = []string{"dc", "mail", "sql", "web"}

func newSite(t rapid.TB) *site {
	to := target(cluster.Warning)
	to.Mail, to.Webhook = &pb.Mail{}, ""
	x := &site{t: t, s: state(to), to: to, now: 1_800_000_000_000}
	x.s.Cluster.Format = cluster.Format
	x.s.Nodes, x.s.Groups = map[uint64]*pb.Node{}, map[string]*pb.Group{}
	x.s.Volumes = map[string]*pb.Volume{"Volume1": {Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}, 2: {State: "direct"}}}}
	x.s.Peers, x.s.Replicas = map[string]*pb.Peer{"far": {}}, map[string]*pb.Replica{}
	x.s.BackupTargets = map[string]*pb.BackupTarget{"nas": {}}
	for id := range uint64(2) {
		x.s.Nodes[id+1] = &pb.Node{Id: id + 1, Name: fmt.Sprint("s", id+1), State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{}}
	}
	for _, name := range vms {
		x.s.Groups[name] = &pb.Group{
			Name: name, Volume: "Volume1", Owner: 2, Desire: pb.Desire_DESIRE_STARTED, Backups: &pb.Backups{},
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE},
		}
		x.s.Replicas[name] = &pb.Replica{Peer: "far"}
	}
	return x
}

func (x *site) event(level, subject string, text message.Text) {
	x.s.NextEvent++
	x.s.Events = append(x.s.Events, &pb.Event{
		Id: x.s.NextEvent, AtMs: x.now, Level: level, Kind: catalog.Lookup(text.Code()).Kind, Subject: subject, Text: text.String(),
		CodedText: messagepb.Of(text),
	})
	x.work()
}

func (x *site) work() {
	for range 1000 {
		step := Next(x.s, x.to, x.now)
		if m := step.Message; m != nil {
			again := Next(x.s, x.to, x.now+1).Message
			if again.ID != m.ID || again.Body != m.Body || slices.ContainsFunc(x.sent, func(o *Message) bool { return o.ID == m.ID }) {
				x.t.Fatalf("the message %+v is repeated as %+v, want the same one, with an ID of its own", m, again)
			}
			x.sent = append(x.sent, m)
		}
		if step.Progress == nil {
			return
		}
		x.to.Progress = proto.CloneOf(step.Progress)
	}
	x.t.Fatal("it does not come to an end")
}

func (x *site) pass(d time.Duration) {
	for step := max(d/200, time.Second); d > 0; d -= step {
		x.now += step.Milliseconds()
		x.work()
	}
}

// want checks the subjects of the messages since the last call, and returns the last body.
func (x *site) want(subjects ...string) (body string) {
	x.t.Helper()
	var got []string
	for _, m := range x.sent {
		got, body = append(got, m.Subject), m.Body
	}
	if !slices.EqualFunc(got, subjects, strings.Contains) {
		x.t.Fatalf("the target got %q, want %q", got, subjects)
	}
	x.sent = nil
	return body
}

func (x *site) setVM(name string, state pb.GroupState, level string) {
	g := x.s.Groups[name]
	g.Status = &pb.GroupStatus{State: state, Epoch: g.Epoch}
	x.event(level, name, catalog.GroupState.With(name, cluster.GroupStateOf(state), cluster.NodeName(x.s, g.Owner), message.Text{}))
}

// cutPower plays the loss of s2, after which the named VMs start on s1.
func (x *site) cutPower(moved ...string) {
	x.s.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN
	x.event(cluster.Error, "s2", catalog.NodeDown.With("s2", message.Plain("it is silent")))
	x.pass(5 * time.Second)
	x.event(cluster.Warning, "s2", catalog.NodeFenced.With("s2", message.Plain("its keys are removed")))
	x.event(cluster.Warning, "prod", catalog.RoomShort.With(message.Plain("no room for the loss of s1")))
	for _, name := range moved {
		x.s.Groups[name].Owner = 1
		x.s.Groups[name].Epoch++
		x.event(cluster.Warning, name, catalog.GroupMoved.With(catalog.MovedBetweenNodes.With(name, "s2", "s1", message.Plain("it fits"))))
	}
	for _, name := range moved {
		x.pass(12 * time.Second)
		x.setVM(name, pb.GroupState_GROUP_STATE_ONLINE, cluster.Info)
	}
}

func (x *site) restorePower() {
	x.s.Nodes[2].State = pb.NodeState_NODE_STATE_UP
	x.event(cluster.Info, "s2", catalog.NodeUp.With("s2", 2))
}

func (x *site) setPath(node uint64, state string) {
	n := x.s.Nodes[node]
	n.Facts.SanPaths = []*pb.SanPath{{Portal: "san:3260", State: state}}
	if state == "lost" {
		x.event(cluster.Warning, n.Name, catalog.SANPathLost.With(n.Name, "san:3260", "Cluster Disk 1"))
	}
}

func (x *site) setVolume(node uint64, state, level string) {
	x.s.Volumes["Volume1"].Status[node].State = state
	x.event(level, "Volume1", catalog.VolumeState.With("Volume1", state, cluster.NodeName(x.s, node), message.Text{}))
}

func TestPowerCutIsOneMessageAndOneWhenItIsOver(t *testing.T) {
	for _, severity := range []string{cluster.Warning, cluster.Error} {
		x := newSite(t)
		x.to.Severity = severity
		x.cutPower("dc", "mail", "sql")
		x.pass(time.Hour)
		body := x.want("[prod] error: node s2 is down")
		for _, line := range []string{"dc is online on s1", "sql is online on s1", "web does not run: no node has taken it over from s2"} {
			if !strings.Contains(body, line) {
				t.Errorf("the message lacks %q:\n%s", line, body)
			}
		}
		x.restorePower()
		x.pass(48 * time.Hour)
		if body := x.want("[prod] resolved: node s2 is down"); !strings.Contains(body, "web is online on s2") {
			t.Errorf("the last message does not say where web runs:\n%s", body)
		}
		if left := x.to.Progress.Incidents; len(left) > 0 {
			t.Errorf("the database still has %v", left)
		}
	}
}

func TestFlappingNodeIsOneIncident(t *testing.T) {
	x := newSite(t)
	x.cutPower(vms...)
	x.pass(time.Minute)
	for _, up := range []time.Duration{20 * time.Second, 5 * time.Minute, 9 * time.Minute} {
		x.restorePower()
		x.pass(up)
		x.cutPower()
		x.pass(3 * time.Minute)
	}
	x.want("s2 is down")
	x.restorePower()
	x.pass(Window + time.Minute)
	if body := x.want("resolved"); strings.Count(body, "node s2 is down") != 4 {
		t.Errorf("the last message does not list the three further losses:\n%s", body)
	}
}

func TestNodeThatFlapsSlowlyIsReportedTwice(t *testing.T) {
	x := newSite(t)
	for range 10 {
		x.cutPower()
		x.pass(3 * time.Minute)
		x.restorePower()
		x.pass(5 * time.Minute)
	}
	x.pass(Window)
	x.want("s2 is down", "resolved", "s2 is down", "resolved")
}

func TestLostSANIsOneIncident(t *testing.T) {
	x := newSite(t)
	for id := range uint64(2) {
		x.setPath(id+1, "lost")
		x.pass(10 * time.Second)
		x.setVolume(id+1, "paused", cluster.Warning)
	}
	for _, name := range vms { // each pauses at its next write
		x.pass(40 * time.Second)
		x.setVM(name, pb.GroupState_GROUP_STATE_PAUSED, cluster.Error)
	}
	x.want("Volume1 is paused")
	for id := range uint64(2) {
		x.setPath(id+1, "active")
		x.setVolume(id+1, "direct", cluster.Info)
	}
	x.pass(time.Hour)
	x.want() // the VMs are still paused
	for _, name := range vms {
		x.setVM(name, pb.GroupState_GROUP_STATE_ONLINE, cluster.Info)
	}
	x.pass(time.Minute)
	x.want("resolved: Volume1 is paused")
}

func TestOpenIncidentHidesNothingWorseAndNothingElse(t *testing.T) {
	x := newSite(t)
	x.setVolume(1, "redirected", cluster.Warning)
	x.pass(time.Hour)
	x.want("warning: Volume1 is redirected")
	x.setVM("web", pb.GroupState_GROUP_STATE_FAILED, cluster.Error)
	x.pass(time.Minute)
	x.want("error: web is failed")
	x.setVolume(2, "paused", cluster.Warning)
	x.pass(time.Minute)
	x.want("Volume1 is paused on s2")
	x.event(cluster.Warning, "anna", catalog.RecoveryCodeUsed.With("anna", 3))
	x.want("anna signed in")
}

func TestFaultOfManyObjectsIsOneIncident(t *testing.T) {
	for subject, play := range map[string]func(x *site, vm string, fails bool){
		"the backup of dc to nas has failed": func(x *site, vm string, fails bool) {
			x.s.Groups[vm].Backups.Failed = nil
			if fails {
				x.s.Groups[vm].Backups.Failed = map[string]string{"nas": "it is full"}
				x.event(cluster.Error, vm, catalog.BackupFailed.With(vm, "nas", 4, message.Plain("it is full")))
			}
		},
		"the peer far cannot be reached": func(x *site, vm string, fails bool) {
			x.s.Replicas[vm].Late = fails
			switch {
			case !fails:
				x.s.Peers["far"].Silent = ""
			case vm == vms[0]:
				x.s.Peers["far"].Silent = "no route"
				x.event(cluster.Warning, "far", catalog.PeerLost.With("far", message.Plain("no route")))
			default:
				x.event(cluster.Error, vm, catalog.ReplicaLate.With(vm, time.Hour, message.Text{}))
			}
		},
		"s2 cannot be reached from s1": func(x *site, _ string, fails bool) {
			x.s.Nodes[1].Unreached = nil
			if fails {
				x.s.Nodes[1].Unreached = []*pb.Unreached{{Network: "10.0.0.0/24", Node: 2}}
				x.event(cluster.Warning, "s2", catalog.NetworkPathLost.With("s2", "s1", "LAN", "10.0.0.0/24"))
			}
		},
	} {
		x := newSite(t)
		for _, vm := range vms {
			play(x, vm, true)
			x.pass(20 * time.Minute)
		}
		x.want(subject)
		x.pass(72 * time.Hour)
		x.want("still: " + subject)
		for _, vm := range vms {
			play(x, vm, false)
		}
		x.pass(time.Minute)
		x.want("resolved: " + subject)
	}
}

func TestDrainIsReportedOnlyIfItIsStuck(t *testing.T) {
	x := newSite(t)
	for _, lasts := range []time.Duration{time.Minute, time.Hour} {
		x.want()
		x.s.Nodes[2].Drain = &pb.Drain{Waits: "web does not fit"}
		x.event(cluster.Warning, "s2", catalog.NodeDrainWaits.With("s2", message.Plain("web does not fit")))
		x.pass(lasts)
		x.s.Nodes[2].Drain.DoneMs = 1
		x.pass(time.Hour)
	}
	x.want("warning: the drain of s2 is waiting", "resolved")
}

func TestProblemOfTheChecksIsOneIncident(t *testing.T) {
	x := newSite(t)
	code := catalog.TimeSourceLost.Code
	for id, node := range map[string]string{"1111": "s1", "2222": "s2"} {
		x.s.AnnouncedProblems = map[string]string{id: code}
		x.event(cluster.Warning, "c", catalog.ProblemFound.With(catalog.TimeSourceLost.With(node, message.Text{}), id, code))
		x.pass(time.Hour)
	}
	x.want("has lost its time source")
	x.s.AnnouncedProblems = nil
	x.pass(time.Hour)
	x.want("resolved")
}

func TestFeedGetsEachEvent(t *testing.T) {
	x := newSite(t)
	x.to.Mail, x.to.Severity, x.to.Kinds = nil, cluster.Info, []string{"node-*", "group-moved", "room-*"}
	x.cutPower(vms...)
	if p := x.to.Progress; len(x.sent) != 7 || len(p.Incidents) > 0 {
		t.Errorf("%d messages and the incidents %v, want 7 and none", len(x.sent), p.Incidents)
	}
}

func TestNoClockHoldsAnIncidentBack(t *testing.T) {
	for _, jump := range []time.Duration{-7 * 365 * 24 * time.Hour, -30 * time.Minute, 70 * 365 * 24 * time.Hour} {
		x := newSite(t)
		x.cutPower()
		x.now += jump.Milliseconds()
		x.pass(longestWait)
		x.restorePower()
		x.now += jump.Milliseconds()
		x.pass(calm)
		x.want("s2 is down", "resolved")
	}
}

// TestNoWarningIsLostInAnIncident plays random faults. Each warning is in a message or counted in one, and each incident ends.
func TestNoWarningIsLostInAnIncident(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		x := newSite(r)
		for range rapid.IntRange(1, 12).Draw(r, "faults") {
			vm := rapid.SampledFrom(vms).Draw(r, "vm")
			rapid.SampledFrom([]func(){
				func() { x.cutPower(vm) }, x.restorePower,
				func() { x.setPath(1, "lost") },
				func() { x.setVolume(1, "paused", cluster.Warning) },
				func() { x.setVM(vm, pb.GroupState_GROUP_STATE_FAILED, cluster.Error) },
				func() {
					x.event(cluster.Warning, vm, catalog.BackupNotPruned.With(vm, "nas", message.Plain("it is read-only")))
				},
			}).Draw(r, "fault")()
			x.pass(time.Duration(rapid.IntRange(0, 100).Draw(r, "seconds")) * time.Second)
		}
		x.restorePower()
		x.setPath(1, "active")
		x.setVolume(1, "direct", cluster.Info)
		for _, vm := range vms {
			x.setVM(vm, pb.GroupState_GROUP_STATE_ONLINE, cluster.Info)
		}
		x.pass(3 * time.Hour)
		told := 0
		for _, m := range x.sent {
			told += len(m.Stored.GetEvents()) + int(m.Repeats)
			if m.Incident == "" && m.Repeats == 0 {
				told++
			}
		}
		warnings := slices.DeleteFunc(slices.Clone(x.s.Events), func(e *pb.Event) bool { return !Wants(x.to, e) })
		omits := slices.ContainsFunc(x.sent, func(m *Message) bool { return strings.Contains(m.Body, "more events") })
		if told != len(warnings) && !omits || len(x.to.Progress.Incidents) > 0 {
			r.Fatalf("%d of %d warnings were sent, and %v is left", told, len(warnings), x.to.Progress.Incidents)
		}
	})
}

func TestKindsThatFollowAFaultExist(t *testing.T) {
	for _, kind := range slices.Concat(followNode, followVM) {
		if !slices.Contains(Kinds, kind) {
			t.Errorf("there is no kind of events %s", kind)
		}
	}
}
