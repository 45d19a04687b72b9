package notify

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// outageStory plays observations to the log of a node with one target for warnings.
type outageStory struct {
	*testing.T
	s   *pb.State
	log OutageLog
	now time.Time
}

func newOutageStory(t *testing.T) *outageStory {
	target := &pb.NotifyTarget{Id: 1, Name: "ops", Severity: cluster.Warning}
	s := &pb.State{Cluster: &pb.Cluster{Name: "prod"}, Notify: map[string]*pb.NotifyTarget{"ops": target}}
	return &outageStory{T: t, s: s, now: time.Unix(1_800_000_000, 0)}
}

// observe lets time pass, and then makes an observation. clusterd is restarted before each, so only the stored log remains.
func (o *outageStory) observe(after time.Duration, seen Observation) {
	stored, err := json.Marshal(&o.log)
	o.log = OutageLog{}
	if err != nil || json.Unmarshal(stored, &o.log) != nil {
		o.Fatalf("the log %s cannot be stored and loaded: %v", stored, err)
	}
	o.now = o.now.Add(after)
	o.log.Observe(o.s, "s1", seen, o.now)
}

// deliver checks that the next message has a text, or that there is none if it is empty.
func (o *outageStory) deliver(want string) *Message {
	o.Helper()
	m := o.log.Next(o.s, o.s.Notify["ops"])
	if (m == nil) != (want == "") || m != nil && !strings.Contains(m.Body, want) {
		o.Fatalf("the next message is %+v, want %q", m, want)
	}
	if m != nil {
		o.log.Delivered(1, m)
	}
	return m
}

func heldFor(length time.Duration, isOver bool) Observation {
	return Observation{
		HasQuorum: isOver, Votes: 1, TotalVotes: 3, NodedResponds: true, Active: true, Holding: !isOver, Epoch: 4,
		Lapse: Lapse{ID: 7, Age: length, Over: isOver, Held: length, VMs: []string{"db", "web"}},
	}
}

func TestOutageIsOneMessageAndOneWhenItIsOver(t *testing.T) {
	o := newOutageStory(t)
	o.observe(0, heldFor(29*time.Second, false))
	o.deliver("")
	o.observe(time.Second, heldFor(30*time.Second, false))
	first := o.deliver("for 30s, and sees 1 of 3 votes. Its services and addresses are stopped, and these VMs are held: db, web")
	o.observe(time.Minute, heldFor(90*time.Second, false))
	o.deliver("")
	o.observe(time.Second, heldFor(91*time.Second, true))
	if last := o.deliver("after 1m31s. These VMs were held for 1m31s, and have continued: db, web"); last.Incident != first.ID {
		t.Errorf("the last message belongs to %q, want %q", last.Incident, first.ID)
	}
	o.observe(time.Second, heldFor(91*time.Second, true))
	o.deliver("")
	if len(o.log.Ended) != 0 || len(o.log.Unrecorded) != 1 {
		t.Errorf("the log is %+v, want no outage and one event", o.log)
	}
}

func TestShortOutageIsOnlyAnEvent(t *testing.T) {
	o := newOutageStory(t)
	o.observe(0, heldFor(time.Second, false))
	o.observe(2*time.Second, heldFor(3*time.Second, true))
	o.deliver("")
	if got := o.log.Unrecorded; len(got) != 1 || got[0].Text != "s1 held its VMs for 3s, and they have continued: db, web" {
		t.Errorf("the events are %v, want one about the hold", got)
	}
}

func TestFencedNodeDoesNotClaimThatItsVMsContinued(t *testing.T) {
	o := newOutageStory(t)
	o.observe(0, heldFor(time.Minute, false))
	o.observe(time.Second, Observation{HasQuorum: true, NodedResponds: true, Active: true, Epoch: 5})
	o.deliver("did not continue there: db, web") // although the first message was never delivered
	o.deliver("")
	if len(o.log.Unrecorded) != 0 {
		t.Errorf("the events are %v, want none", o.log.Unrecorded)
	}
}

func TestShutdownOfTheClusterIsNoOutage(t *testing.T) {
	o := newOutageStory(t)
	o.s.Cluster.Shutdown = &pb.Shutdown{}
	o.observe(0, Observation{})
	o.observe(time.Hour, Observation{})
	o.deliver("")
}
