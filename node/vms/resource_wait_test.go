package vms

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
)

// shop returns a state with a group that runs on s1, with an address and the added resource.
func shop(added *pb.Resource, st *pb.ResourceStatus) *pb.State {
	g := &pb.Group{
		Name: "shop", Type: cluster.TypeRole, Owner: 1, Epoch: 3, Desire: pb.Desire_DESIRE_STARTED,
		Status: &pb.GroupStatus{
			State: pb.GroupState_GROUP_STATE_ONLINE, Epoch: 3, Node: 1, Resources: []*pb.ResourceStatus{{Name: "ip", State: "online"}},
		},
		Resources: []*pb.Resource{{Name: "ip", Type: "address"}},
	}
	if added != nil {
		g.Resources = append(g.Resources, added)
	}
	if st != nil {
		g.Status.Resources = append(g.Status.Resources, st)
	}
	return &pb.State{Nodes: map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}}, Groups: map[string]*pb.Group{"shop": g}}
}

func failures(n int) *pb.ResourceStatus {
	st := &pb.ResourceStatus{Name: "web", State: "offline", Fault: "it does not start: exit status 7"}
	for range n {
		st.FailedMs = append(st.FailedMs, at.UnixMilli()-1000)
	}
	return st
}

// TestAboutToStart checks that a resource is waited for only if the change starts it, and not in a stopped
// group.
func TestAboutToStart(t *testing.T) {
	off, gone := shop(web, nil), shop(web, nil)
	off.Groups["shop"].Desire = pb.Desire_DESIRE_STOPPED
	gone.Groups["shop"].Status.State = pb.GroupState_GROUP_STATE_FAILED
	more := &pb.Resource{Name: "web", Type: "service", Policy: &pb.ResourcePolicy{MaxRestarts: 5}}
	for name, c := range map[string]struct {
		s      *pb.State
		before *pb.Resource
		want   bool
	}{
		"it was added":                           {shop(web, nil), nil, true},
		"the group is off":                       {off, nil, false},
		"the group has failed":                   {gone, nil, false},
		"it runs, and is watched otherwise":      {shop(more, &pb.ResourceStatus{Name: "web", State: "online"}), web, false},
		"it had failed, and may start again":     {shop(more, failures(2)), web, true},
		"it had failed, and may not start again": {shop(web, failures(2)), web, false},
	} {
		if got := aboutToStart(c.s.Groups["shop"], c.before, "web", at); got != c.want {
			t.Errorf("%s: AboutToStart = %v, want %v", name, got, c.want)
		}
	}
}

func TestFailedResourceReportsReason(t *testing.T) {
	needs := &pb.Resource{Name: "web", Type: "service", Needs: []*pb.AnyOf{{Resources: []string{"ip"}}}}
	broken := shop(needs, nil)
	broken.Groups["shop"].Status.Resources[0] = &pb.ResourceStatus{
		Name: "ip", State: "failed", FailedMs: []int64{at.UnixMilli(), at.UnixMilli()},
	}
	stopped, moved := shop(web, nil), shop(web, &pb.ResourceStatus{Name: "web", State: "online"})
	stopped.Groups["shop"].Desire = pb.Desire_DESIRE_STOPPED
	moved.Groups["shop"].Epoch++
	for name, c := range map[string]struct {
		s    *pb.State
		runs bool
		says string // empty if there is no error
	}{
		"nothing was seen yet":     {shop(web, nil), false, ""},
		"it is started again":      {shop(web, failures(1)), false, ""},
		"it runs":                  {shop(needs, &pb.ResourceStatus{Name: "web", State: "online"}), true, ""},
		"it has failed":            {shop(web, failures(2)), false, "failed on s1: it does not start: exit status 7"},
		"what it needs has failed": {broken, false, "waits for ip, which has failed"},
		"the group was stopped":    {stopped, false, "was stopped in the meantime"},
		"it was removed":           {shop(nil, nil), false, "was removed in the meantime"},
		"the group is on its way":  {moved, false, ""},
	} {
		runs, err := resourceRuns(c.s, "shop", "web", 3, at)
		if runs != c.runs || (err != nil) != (c.says != "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: resourceRuns = %v, %v; want %v and the error %q", name, runs, err, c.runs, c.says)
		}
	}
}

// TestStartTimeoutReportsLastFault checks that the timeout error has the last fault. Some agents respond so
// slowly that the wait ends before the restart limit is reached.
func TestStartTimeoutReportsLastFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := member.New(&agent.Agent{DB: localdb.New(), Ctx: t.Context()})
		m.DB.View(func(s *pb.State) { s.Groups = shop(web, failures(1)).Groups })
		err := awaitResource(t.Context(), m, "shop", "web")
		for _, want := range []string{"is not running after", "it does not start: exit status 7", "`clusterctl resource show shop web`"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q is missing: %v", want, err)
			}
		}
	})
}

var (
	at  = time.UnixMilli(1_000_000)
	web = &pb.Resource{Name: "web", Type: "service"}
)
