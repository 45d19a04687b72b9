package answer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/promise"
	"quorate/internal/catalog"
	"quorate/resources"
)

var verdictNow = time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)

// wellCluster has two nodes, and on the first a VM that is backed up and replicated. All evidence is there.
func wellCluster() *pb.State {
	now := verdictNow.UnixMilli()
	s := &pb.State{
		Cluster: &pb.Cluster{Name: "c", Format: cluster.Format, Trust: &pb.Trust{}}, Quorum: &pb.Quorum{}, Nodes: map[uint64]*pb.Node{},
		Volumes: map[string]*pb.Volume{"V": {Name: "V", Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{}}},
		Groups:  map[string]*pb.Group{"web": runningVM("web")},

		BackupTargets:   map[string]*pb.BackupTarget{"nas": {Name: "nas"}},
		BackupSchedules: map[string]*pb.BackupSchedule{"daily": {Name: "daily", Target: "nas", EveryMs: 86_400_000, SinceMs: now}},
		Peers:           map[string]*pb.Peer{"far": {Name: "far", ChecksReplicas: new(true)}},
		Replicas: map[string]*pb.Replica{"web": {
			Machine: "web", Peer: "far", Role: pb.ReplicaRole_REPLICA_ROLE_PRIMARY, EveryMs: 300_000, SinceMs: now, Generation: 2,
			Point: &pb.BackupPoint{AtMs: now}, Check: &pb.ReplicaCheck{Generation: 2},
		}},
	}
	for id, name := range map[uint64]string{1: "s1", 2: "s2"} {
		found := &pb.NodeFindings{Targets: []*pb.TargetCheck{{Name: "nas"}}}
		s.Nodes[id] = &pb.Node{
			Id: id, Name: name, State: pb.NodeState_NODE_STATE_UP, Epoch: 3, Checks: &pb.NodeChecks{Epoch: 3, Found: found, HadTimeSource: true},
			Facts: &pb.NodeFacts{MemoryMib: 4096, Bridges: &pb.Bridges{}, Hardware: &pb.Hardware{}},
		}
		s.Volumes["V"].Status[id] = &pb.VolumeStatus{State: "direct"}
	}
	return s
}

func runningVM(name string) *pb.Group {
	return &pb.Group{
		Name: name, Type: cluster.TypeVM, Volume: "V", Owner: 1, MemoryMib: 2048, Desire: pb.Desire_DESIRE_STARTED, Check: &pb.MachineCheck{},
		Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 1},
		Backups: &pb.Backups{
			Latest: map[string]*pb.BackupPoint{"nas": {Id: "p1", AtMs: verdictNow.UnixMilli()}},
			Checks: map[string]*pb.BackupCheck{"nas": {Point: "p1", PointMs: verdictNow.UnixMilli()}},
		},
	}
}

func uplinked(state pb.UplinkState) *pb.Bridges {
	return &pb.Bridges{Bridges: []*pb.Bridge{{Name: "br9", Up: true, Uplinks: []string{"eth1"}, UplinkState: state}}}
}

func TestLostUplinksDoNotClaimThatVMsCannotStart(t *testing.T) {
	s := wellCluster()
	for _, n := range s.Nodes {
		n.Facts.Bridges = uplinked(pb.UplinkState_UPLINK_STATE_NO_CARRIER)
	}
	if status := judged(s, verdictNow); status.Verdict != healthy {
		t.Errorf("a dead bridge that no VM network uses gives the problems %v, want none", status.Problems)
	}
	s.Groups["web"].Cards = &pb.Cards{Networks: []string{"br9"}}
	var codes []string
	for _, p := range judged(s, verdictNow).Problems {
		codes = append(codes, p.CodedText.GetCode())
	}
	if want := []string{"vm-cut-off", "node-lost-uplink", "node-lost-uplink"}; !slices.Equal(codes, want) {
		t.Errorf("problems when all nodes have lost the network = %v, want %v", codes, want)
	}
}

func judged(s *pb.State, now time.Time) *apipb.StatusResponse {
	status := &apipb.StatusResponse{Quorum: &apipb.QuorumInfo{State: "ok"}}
	AddObjects(status, s, nil, now)
	AddVerdict(status, s, now)
	return status
}

func TestEachFaultBreaksItsPromise(t *testing.T) {
	if status := judged(wellCluster(), verdictNow); status.Verdict != healthy {
		t.Fatalf("the verdict without a fault is %s: %v %v", status.Verdict, status.Problems, status.Unconfirmed)
	}
	type objects struct {
		s       *pb.State
		web     *pb.Group
		s1, s2  *pb.Node
		found   *pb.NodeFindings // of s2
		replica *pb.Replica
	}
	inAWeek := verdictNow.Add(7 * 24 * time.Hour).UnixMilli()
	upsReports := func(check *pb.UpsCheck) func(objects) {
		check.Address = "ups@nas:3493"
		return func(o objects) {
			o.s.Ups = &pb.Ups{Address: check.Address}
			o.found.Ups = check
		}
	}
	onlyOnFirst := func(o objects) {
		o.s1.Checks.Found.Files, o.found.Files = map[string]bool{"/iso": true}, map[string]bool{"/iso": false}
	}
	for _, c := range []struct {
		promise, state, words string
		fault                 func(objects)
	}{
		{"power", broken, "the UPS is on battery", upsReports(&pb.UpsCheck{State: "battery"})},
		{"power", broken, "must be replaced", upsReports(&pb.UpsCheck{State: "mains", Alarms: []string{"RB"}})},
		{"power", broken, "s2 cannot read the UPS", upsReports(&pb.UpsCheck{Fault: "no response"})},
		{"power", unconfirmed, "s1 has not read the UPS", upsReports(&pb.UpsCheck{State: "mains"})},
		{"certificates", broken, "port 80 is closed", func(o objects) {
			o.s.ConsoleCertificate = &pb.ConsoleCertificate{RenewalFault: "port 80 is closed"}
		}},
		{"failover", broken, "MiB", func(o objects) { o.s2.Facts.MemoryMib = 1024 }},
		{"failover", broken, "could not start on another node", func(o objects) {
			o.s2.Facts.MemoryMib, o.s.Groups["db"] = 3000, runningVM("db") // each fits, but not both
		}},
		{"failover", broken, "ovmf", func(o objects) {
			o.web.Cards, o.s1.Facts.Hardware.Emulated = &pb.Cards{Hardware: []string{resources.HardwareUEFI}}, []string{resources.HardwareUEFI}
		}},
		{"failover", broken, "br9", func(o objects) {
			o.web.Cards, o.s1.Facts.Bridges.Bridges = &pb.Cards{Networks: []string{"br9"}}, []*pb.Bridge{{Name: "br9"}}
		}},
		{"failover", broken, "s2 lacks the file /iso", func(o objects) {
			onlyOnFirst(o)
			o.web.Check.Files = []string{"/iso"}
		}},
		{"failover", broken, "again on the same node", func(o objects) {
			o.web.Check.Files = []string{"/iso"}
			o.s1.Checks.Found.Files, o.found.Files = map[string]bool{"/iso": false}, map[string]bool{"/iso": true}
		}},
		{"failover", broken, "ISO image of web", func(o objects) {
			onlyOnFirst(o)
			o.web.Check.Medium = "/iso"
		}},
		{"failover", broken, "CPU model Future", func(o objects) {
			o.web.Check.CpuModel = "Future"
			o.s1.Checks.Found.CpuModels, o.found.CpuModels = map[string]bool{"Future": true}, map[string]bool{"Future": false}
		}},
		{"failover", unconfirmed, "has not finished", func(o objects) { o.web.Check.Files = []string{"/iso"} }},
		{"failover", unconfirmed, "s2 has not finished", func(o objects) { o.s2.Epoch++ }},
		{"failover", unconfirmed, "s2 has stopped reporting", func(o objects) { o.s2.Checks.Expired = true }},
		{"nodes", broken, "not upgraded yet: that waits until these nodes", func(o objects) { o.s.Cluster.Format = 16 }},
		{"nodes", broken, "s2 is drained", func(o objects) { o.s2.Drain = &pb.Drain{DoneMs: 1} }},
		{"vms", broken, "web could not start: gone", func(o objects) { o.web.Check.Fault = "gone" }},
		{"vms", unconfirmed, "files of web", func(o objects) { o.web.Check = nil }},
		{"storage", broken, "s2 reports: no LUN", func(o objects) { o.s.Volumes["V"].Status[2] = &pb.VolumeStatus{Reason: "no LUN"} }},
		{"networks", broken, "br9", func(o objects) {
			o.s.VirtualNetworks = map[string]*pb.VirtualNetwork{"lan": {Name: "lan", Bridge: "br9"}}
		}},
		{"networks", broken, "s2 has lost the uplink of a VM network: the bridge br9 of s2, for the network lan", func(o objects) {
			o.s.VirtualNetworks = map[string]*pb.VirtualNetwork{"lan": {Name: "lan", Bridge: "br9"}}
			o.s1.Facts.Bridges, o.s2.Facts.Bridges = uplinked(pb.UplinkState_UPLINK_STATE_UP), uplinked(pb.UplinkState_UPLINK_STATE_REMOVED)
		}},
		{"backups", unconfirmed, "first backup of web", func(o objects) { o.web.Backups = nil }},
		{"backups", broken, "s2 reports: stale handle", func(o objects) { o.found.Targets[0].Fault = "stale handle" }},
		{"backups", broken, "nas lacks p1", func(o objects) { o.s1.Checks.Found.Targets[0].LostPoints = map[string]string{"web": "p1"} }},
		{"backups", broken, "lacks p1", func(o objects) { o.found.Targets[0].LostPoints = map[string]string{"web": "p1"} }}, // a former owner
		{"backups", broken, "checksum", func(o objects) {
			o.web.Backups.Checks = map[string]*pb.BackupCheck{"nas": {Point: "p1", Fault: "checksum"}}
		}},
		{"replicas", broken, "no bridge", func(o objects) { o.replica.Check.Fault = "no bridge" }},
		{"replicas", broken, "earlier release", func(o objects) { o.s.Peers["far"].ChecksReplicas = new(false) }},
		{"replicas", unconfirmed, "replica of web", func(o objects) { o.replica.Generation++ }},
		{"notifications", broken, "550", func(o objects) {
			o.s.Notify = map[string]*pb.NotifyTarget{"ops": {Name: "ops", Progress: &pb.NotifyProgress{Failing: "550"}}}
		}},
		{"notifications", unconfirmed, "notify test ops", func(o objects) { o.s.Notify = map[string]*pb.NotifyTarget{"ops": {Name: "ops"}} }},
		{"certificates", broken, "2027-03-08", func(o objects) { o.found.Certificates = []*pb.CertificateCheck{{UntilMs: inAWeek}} }},
		{"certificates", broken, "of script", func(o objects) {
			o.s.Cluster.Trust.Administrators = []*pb.Administrator{{User: "script", UntilMs: inAWeek}}
		}},
		{"space", broken, "system disk of s2", func(o objects) { o.found.SystemDiskPercent = 95 }},
		{"space", broken, "nas is nearly full", func(o objects) { o.found.Targets[0].Percent = 91 }},
		{"time", broken, "s2 has lost its time source", func(o objects) { o.found.TimeFault = "no server" }},
		{"time", broken, "behind", func(o objects) { o.s2.Checks.ClockAheadMs = -600_000 }},
		{"nodes", broken, "s2 differ from the plan: br0 is missing", func(o objects) { o.found.NetworkFault = "br0 is missing" }},
		{"record", broken, "s2 cannot write its history of load: read-only", func(o objects) { o.found.HistoryFault = "read-only" }},
		{"record", broken, "no space", func(o objects) { o.found.RecordFault = "no space" }},
		{"record", broken, "refused", func(o objects) { o.found.SyslogFault = "refused" }},
	} {
		s := wellCluster()
		c.fault(objects{s, s.Groups["web"], s.Nodes[1], s.Nodes[2], s.Nodes[2].Checks.Found, s.Replicas["web"]})
		status := judged(s, verdictNow)
		var texts []string
		for _, p := range status.Problems {
			texts = append(texts, p.Text)
		}
		for _, notice := range status.Unconfirmed {
			texts = append(texts, notice.Text)
		}
		state := status.Promises[slices.IndexFunc(status.Promises, func(p *apipb.PromiseInfo) bool { return p.Name == c.promise })].State
		if status.Verdict == healthy || state != c.state || !strings.Contains(strings.Join(texts, "\n"), c.words) {
			t.Errorf("want %s to be %s, with %q; it is %s, and the verdict is %s: %q", c.promise, c.state, c.words, state, status.Verdict, texts)
		}
	}
}

func TestEachKindOfProblemBreaksAPromise(t *testing.T) {
	for _, code := range catalog.Codes() {
		if e := catalog.Lookup(code); e.Means != "" && e.Sentence != "" && promise.OfKind(e.Kind) == "" {
			t.Errorf("the kind %s of the problem %s belongs to no promise: add it to promise.All", e.Kind, code)
		}
	}
}

func TestAcknowledgementEndsWithItsTimeAndWhenTheProblemSpreads(t *testing.T) {
	s := wellCluster()
	s.Nodes[1].Facts.MemoryMib, s.Nodes[2].Facts.MemoryMib = 8192, 1024
	id := judged(s, verdictNow).Problems[0].Id
	s.Acknowledgements = []*pb.Acknowledgement{{Problem: id, AtMs: verdictNow.UnixMilli(), ForMs: time.Minute.Milliseconds()}}
	s.Nodes[2].Facts.MemoryMib = 512 // only the figures in its reason change
	for after, want := range map[time.Duration]bool{0: true, time.Minute: false, -24 * time.Hour: false} {
		status := judged(s, verdictNow.Add(after))
		i := slices.IndexFunc(status.Problems, func(p *apipb.ProblemInfo) bool { return p.Id == id })
		if got := status.Problems[i].Acknowledged != nil; got != want || (status.Verdict == acknowledged) != want {
			t.Errorf("%v after the acknowledgement it counts: %v, with the verdict %s; want %v", after, got, status.Verdict, want)
		}
	}
	s.Groups["db"] = runningVM("db")
	if status := judged(s, verdictNow); status.Verdict != Weak {
		t.Errorf("with a second VM in trouble the verdict is %s, want a warning: %v", status.Verdict, status.Problems)
	}
}

// BenchmarkVerdict judges the largest cluster, beside the rest of the status that the verdict is added to.
func BenchmarkVerdict(b *testing.B) {
	const nodes, vms = 64, 4000
	s := wellCluster()
	for id := uint64(1); id <= nodes; id++ {
		n := proto.CloneOf(s.Nodes[1])
		n.Id = id
		n.Name = fmt.Sprint("s", id)
		n.Facts.MemoryMib = 256 << 10
		s.Nodes[id] = n
		s.Volumes["V"].Status[id] = &pb.VolumeStatus{State: "direct"}
	}
	for i := range uint64(vms) {
		g := runningVM(fmt.Sprint("vm", i))
		g.Owner = 1 + i%nodes
		g.Status.Node = g.Owner
		s.Groups[g.Name] = g
	}
	b.Run("without", func(b *testing.B) {
		for b.Loop() {
			AddObjects(&apipb.StatusResponse{}, s, nil, verdictNow)
		}
	})
	b.Run("with", func(b *testing.B) {
		for b.Loop() {
			if status := judged(s, verdictNow); status.Verdict != healthy {
				b.Fatalf("the verdict is %s: %v", status.Verdict, status.Problems)
			}
		}
	})
}

func TestQuorumPromiseNamesTheWaitForAWitnessOnAShare(t *testing.T) {
	status := &apipb.StatusResponse{Quorum: &apipb.QuorumInfo{State: "ok", FailoverWait: "a failover waits for about 45 s"}}
	AddVerdict(status, wellCluster(), verdictNow)
	for _, p := range status.Promises {
		if strings.Contains(p.Text, status.Quorum.FailoverWait) != (p.Name == "quorum") {
			t.Errorf("the promise %s says %q, want the wait in that of the quorum alone", p.Name, p.Text)
		}
	}
}
