package answer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/quorum"
)

// clusterWithService is wellCluster with a service on the first node.
func clusterWithService() *pb.State {
	s := wellCluster()
	s.Groups["dns"] = &pb.Group{
		Name: "dns", Type: cluster.TypeRole, Owner: 1, Desire: pb.Desire_DESIRE_STARTED,
		Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 1},
	}
	return s
}

// checkOutage compares the states of the first node, the service and the VM, and looks for a text in the problems.
func checkOutage(t *testing.T, status *apipb.StatusResponse, states, problem string) {
	t.Helper()
	got := []string{status.Nodes[0].State}
	for _, g := range status.Groups {
		got = append(got, g.State)
	}
	if strings.Join(got, " ") != states {
		t.Errorf("the states are %v, want %s", got, states)
	}
	if lines := problemLines(status); !strings.Contains(lines, problem) {
		t.Errorf("the problems are\n%swant %q", lines, problem)
	}
}

func TestStatusShowsWhyTheLeaderWaits(t *testing.T) {
	until := time.Now().Add(time.Hour).UnixMilli()
	for _, c := range []struct {
		silence         *pb.Silence
		states, problem string
	}{
		{&pb.Silence{Cause: pb.SilenceCause_SILENCE_CAUSE_ISOLATED, UntilMs: until}, "isolated pending online", "asked to shut down"},
		{&pb.Silence{Cause: pb.SilenceCause_SILENCE_CAUSE_AFTER_OUTAGE, UntilMs: until}, "silent pending held", "fence now s1"},
		{&pb.Silence{Cause: pb.SilenceCause_SILENCE_CAUSE_NO_TAKER}, "silent pending held", "waits for it without a limit"},
	} {
		s := clusterWithService()
		s.Nodes[1].Silence = c.silence
		status := judged(s, verdictNow)
		checkOutage(t, status, c.states, c.problem)
		if wait := status.Nodes[0].Wait; wait.GetUntilMs() != c.silence.UntilMs || status.Verdict != Critical {
			t.Errorf("with %v the wait is %v and the verdict %s, want the same end and an error", c.silence, wait, status.Verdict)
		}
	}
}

func TestStatusShowsThatGuestsShutDownBeforeTheFence(t *testing.T) {
	s := clusterWithService()
	s.Nodes[1].State, s.Nodes[1].Fence = pb.NodeState_NODE_STATE_DOWN, &pb.Fence{SinceMs: time.Now().UnixMilli(), ShutdownMs: 3_600_000}
	checkOutage(t, judged(s, verdictNow), "fencing pending stopping", "its guests were asked to shut down")
}

func TestNodeWithoutQuorumShowsWhatItsNodedSays(t *testing.T) {
	holding := &Lapse{Length: 40 * time.Second, Holding: true, HeldVMs: []string{"web"}, UnleasedVolumes: []string{"V"}}
	for _, c := range []struct {
		replica         *pb.State
		lapse           *Lapse
		states, problem string
	}{
		{clusterWithService(), holding, "held pending held", "for 40s, and does not reach V"},
		{clusterWithService(), &Lapse{Length: holding.Length}, "isolated pending online", "but reaches its volumes"},
		{clusterWithService(), nil, "up online online", "there is no quorum"},
		{nil, holding, "held held", "held: web"}, // clusterd has just started
	} {
		status := &apipb.StatusResponse{AnsweredBy: "s1", Stale: true}
		if c.replica != nil {
			AddObjects(status, c.replica, nil, verdictNow)
		}
		AddOwnOutage(status, c.lapse)
		checkOutage(t, status, c.states, c.problem)
	}
}

// networkedCluster has two nodes with a cluster network and a SAN, on which the second hosts the witness.
func networkedCluster() (*pb.State, cluster.NetworkOutage) {
	s := wellCluster()
	s.Networks = map[string]*pb.Network{
		"10.0.1.0/24": {Subnet: "10.0.1.0/24", Name: "lan", Role: pb.NetworkRole_NETWORK_ROLE_CLUSTER},
		"10.0.2.0/24": {Subnet: "10.0.2.0/24", Name: "san", Role: pb.NetworkRole_NETWORK_ROLE_NONE},
	}
	s.Disks = map[string]*pb.Disk{"d": {Id: "d", Url: "iscsi://10.0.2.9:3260/iqn.x/1"}, "w": {Id: "w", Url: "iscsi://10.0.2.9:3260/iqn.x/0"}}
	s.Volumes["V"].Disk, s.Volumes["V"].Coordinator = "d", 2
	s.Quorum = &pb.Quorum{Mode: pb.QuorumMode_QUORUM_MODE_NODE_AND_DISK_MAJORITY, WitnessDisk: "w", WitnessVoter: cluster.FirstWitness}
	for id, n := range s.Nodes {
		n.LeaseSlot, n.Addresses = uint32(id), []*pb.NodeAddress{{Network: "10.0.1.0/24"}, {Network: "10.0.2.0/24"}}
		s.Volumes["V"].Status[id].NodeEpoch = n.Epoch
	}
	standing := quorum.Standing{
		Now:  quorum.Configuration{Voters: []uint64{1, 2, cluster.FirstWitness}},
		Here: map[uint64]bool{1: true, 2: true, cluster.FirstWitness: true},
	}
	return s, cluster.NetworkOutage{Networks: []string{"lan"}, Length: 5 * time.Minute, Standing: standing, WitnessHost: 2}
}

func TestPlanOfOutage(t *testing.T) {
	type outage = cluster.NetworkOutage
	for name, c := range map[string]struct {
		change      func(*pb.State, *outage)
		outcome, on string
		quorumLost  bool
	}{
		"isolated for longer than the wait": {func(*pb.State, *outage) {}, "restarts", "s2", false},
		"isolated for a minute":             {func(_ *pb.State, o *outage) { o.Length = time.Minute }, "runs", "s1", false},
		"on the side of the witness":        {func(_ *pb.State, o *outage) { o.WitnessHost = 1 }, "runs", "s1", false},
		"without a witness":                 {func(_ *pb.State, o *outage) { o.WitnessHost = 0 }, "runs", "s1", true},
		"only the SAN":                      {func(_ *pb.State, o *outage) { o.Networks[0] = "10.0.2.0/24" }, "stalls", "s1", false},
		"both by name":                      {func(_ *pb.State, o *outage) { o.Networks = []string{"LAN", "san"} }, "held", "s1", true},
		"all":                               {func(_ *pb.State, o *outage) { o.All = true }, "held", "s1", true},
		"no taker":                          {func(s *pb.State, _ *outage) { s.Groups["web"].MemoryMib = 1 << 20 }, "runs", "s1", false},
		"disarmed": {
			func(s *pb.State, _ *outage) { s.Cluster.Disarmed = &pb.Disarmed{LeftMs: 1_800_000} }, "runs", "s1", false,
		},
		"fenced for its volume": {
			func(s *pb.State, _ *outage) { s.Groups["web"].MemoryMib, s.Volumes["V"].Coordinator = 1<<20, 1 }, "stops", "", false,
		},
	} {
		s, o := networkedCluster()
		c.change(s, &o)
		plan, err := cluster.PlanOutage(s, o, verdictNow)
		res := OutagePlan(s, plan)
		isWanted := func(i *apipb.PlanItem) bool { return i.Name == "web" && i.Outcome == c.outcome && i.To == c.on }
		if err != nil || !slices.ContainsFunc(res.Items, isWanted) || (res.Quorum != "") != c.quorumLost {
			t.Errorf("%s: the plan is %v, %v; want that web %s on %q, and quorum lost: %v", name, res, err, c.outcome, c.on, c.quorumLost)
		}
	}
	s, o := networkedCluster()
	o.Networks = []string{"wan"}
	if _, err := cluster.PlanOutage(s, o, verdictNow); err == nil || !strings.Contains(err.Error(), "wan") {
		t.Errorf("the plan for an unknown network has the error %v, want one that names it", err)
	}
}
