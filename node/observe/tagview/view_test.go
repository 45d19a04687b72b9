package tagview

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

func shopView(events ...*pb.Event) *View {
	s := &pb.State{Groups: map[string]*pb.Group{}, Nodes: map[uint64]*pb.Node{1: {Name: "s1"}}, Events: events}
	s.Volumes = map[string]*pb.Volume{"Volume1": {}}
	for name, tag := range map[string]string{"web": "Shop", "pay 2": "shop", "s1": "shop", "pay": "hr", "web old": "hr", "бух": ""} {
		s.Groups[name] = &pb.Group{Name: name, Type: cluster.TypeVM, Tags: []string{tag}}
	}
	s.Groups["files"] = &pb.Group{Name: "files", Type: cluster.TypeRole, Tags: []string{"shop"}}
	return Of(s, access.Caller{Role: access.TagUser, User: "u", Grants: access.NewGrants(access.Grant{Role: access.Reader, Tag: "shop"})})
}

func TestRedactHidesWholeNamesOnly(t *testing.T) {
	v := shopView()
	for text, want := range map[string]string{
		"web waits for pay.":               "web waits for (another VM).",
		"pay 2 is apart from pay, web old": "pay 2 is apart from (another VM), (another VM)",
		"payload, repay and pay-day on s1": "payload, repay and pay-day on s1",
		`"бух" uses /Volume1/files/a.raw`:  `"(another VM)" uses /Volume1/(another VM)/a.raw`,
		"бухта \xff pay":                   "бухта \xff (another VM)",
		"":                                 "",
	} {
		if got := v.Redact(message.Plain(text)).String(); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestHistoryOfAnEarlierVMWithTheSameNameIsHidden(t *testing.T) {
	v := shopView(&pb.Event{Id: 5, AtMs: 500, Kind: "group-added", Subject: "web"})
	for i, c := range []struct {
		got, want bool
	}{
		{v.Shows(&apipb.Event{Id: 4, Kind: "group-removed", Subject: "web"}), false},
		{v.Shows(&apipb.Event{Id: 6, Kind: "group-state", Subject: "web"}), true},
		{v.Shows(&apipb.Event{Id: 6, Kind: "group-state", Subject: "pay"}), false},
		{v.Shows(&apipb.Event{Id: 6, Kind: "node-down", Subject: "s1"}), false},
		{v.Shows(&apipb.Event{Id: 6, Kind: "backup-schedule-set", Subject: "web"}), false},
		{v.Shows(&apipb.TaskInfo{Machine: "web", BegunMs: 499}), false},
		{v.Shows(&apipb.TaskInfo{Machine: "web", BegunMs: 499, By: "u"}), true},
		{v.Shows(&apipb.BackupJobInfo{Machine: "web", QueuedMs: 499}), false},
		{v.Shows(&apipb.BackupJobInfo{Machine: "web", QueuedMs: 501}), true},
	} {
		if c.got != c.want {
			t.Errorf("case %d is shown: %v, want %v", i, c.got, c.want)
		}
	}
}

func TestStatusHasNothingOfOtherVMs(t *testing.T) {
	status := &apipb.StatusResponse{
		Quorum: &apipb.QuorumInfo{State: "ok"},
		Nodes:  []*apipb.NodeInfo{{Name: "s1", State: "up", Groups: []string{"pay", "web"}, Drain: &apipb.DrainInfo{Left: []string{"бух"}}}},
		Groups: []*apipb.GroupInfo{
			{Name: "pay", State: "failed"},
			{Name: "files"},
			{Name: "web", Detail: "waits for бух", Policy: &apipb.PolicyInfo{After: []string{"бух"}}},
		},
		Rules:    []*apipb.RuleInfo{{Name: "apart", Groups: []string{"web", "pay"}}, {Name: "secret", Groups: []string{"pay", "бух"}}},
		Backups:  []*apipb.BackupStanding{{Machine: "pay", Overdue: "never"}},
		Problems: []*apipb.ProblemInfo{{Subject: "pay", Text: "pay has failed"}},
		Portals:  []string{"secret"},
	}
	shopView().Filter(status)
	text := prototext.MarshalOptions{}.Format(status)
	for _, hidden := range []string{"pay", "бух", "files", "secret"} {
		if strings.Contains(text, hidden) {
			t.Errorf("the filtered status contains %q:\n%s", hidden, text)
		}
	}
	if len(status.Groups) != 1 || len(status.Rules) != 1 || !slices.Equal(status.Nodes[0].Groups, []string{"web"}) {
		t.Errorf("the filtered status lacks the user's own VM:\n%s", text)
	}
}

func TestOrdinaryWordsAreHiddenOnlyAsNames(t *testing.T) {
	s := &pb.State{Groups: map[string]*pb.Group{"web": {Name: "web", Type: cluster.TypeVM, Tags: []string{"shop"}}}}
	for _, name := range []string{"backup", "the", "disk"} {
		s.Groups[name] = &pb.Group{Name: name, Type: cluster.TypeVM}
	}
	v := Of(s, access.Caller{Role: access.TagUser, Grants: access.NewGrants(access.Grant{Role: access.Reader, Tag: "shop"})})
	for _, text := range []message.Text{
		catalog.WaitOrCancel.With(catalog.TaskInProgress.With(catalog.NounBackup.With()), "clusterctl backup cancel web"),
		catalog.DiskCopyFailed.With("web", "the disk of the backup is gone"),
		message.Plain("the backup of web failed: its disk is full"),
	} {
		if got := v.Redact(text); got != text {
			t.Errorf("Redact(%q) = %q, want it unchanged", text, got)
		}
	}
	got := v.Redact(catalog.HasVMKeptApart.With(message.ListOf([]string{"web", "backup"}, ", ")))
	if want := catalog.HasVMKeptApart.With(message.ListOf([]string{"web", placeholder}, ", ")); got != want {
		t.Errorf("a list with a hidden VM became %q with %+v, want %q", got, got.Message(), want)
	}
	if !v.Shows(&apipb.Event{Kind: "disk-copy-failed", Subject: "web"}) || v.Shows(&apipb.Event{Kind: "backup-missed", Subject: "web"}) {
		t.Error("want the failed copy of web shown, and the missed schedule of the same name hidden")
	}
}

func TestVerdictIncludesWhatEveryVMNeeds(t *testing.T) {
	for _, c := range []struct {
		finding *apipb.FindingInfo
		healthy bool
	}{
		{&apipb.FindingInfo{Promise: "backups", Code: catalog.TargetUnusable.Code, Subject: "nas"}, false},
		{&apipb.FindingInfo{Promise: "storage", Code: catalog.VolumeNotMounted.Code, Subject: "Volume1"}, false},
		{&apipb.FindingInfo{Promise: "vms", Code: catalog.VMCannotStart.Code, Subject: "web", OfVm: true}, false},
		{&apipb.FindingInfo{Promise: "backups", Code: catalog.LatestPointLost.Code, Subject: "pay", OfVm: true}, true},
		{&apipb.FindingInfo{Promise: "certificates", Code: catalog.UserCertificateEnds.Code, Subject: "anna"}, true},
	} {
		status := &apipb.StatusResponse{Quorum: &apipb.QuorumInfo{State: "ok"}, Findings: []*apipb.FindingInfo{c.finding}}
		shopView().Filter(status)
		if (status.Verdict == "healthy") != c.healthy {
			t.Errorf("the verdict with %s of %s is %s, want healthy: %v", c.finding.Code, c.finding.Subject, status.Verdict, c.healthy)
		}
	}
}

func TestNeighbourThatSlowsAVMDownIsNotNamed(t *testing.T) {
	cause := &apipb.SlownessCause{Kind: "neighbour"}
	cause.Text, cause.CodedText = messagepb.Split(catalog.SlowNeighbour.With("pay", "Volume1", 800, int64(50<<20)))
	res := &apipb.SlownessResponse{Causes: []*apipb.SlownessCause{cause}, Users: []*apipb.VolumeUser{
		{Kind: "vm", Vm: "pay"}, {Kind: "backup", Vm: "pay"}, {Kind: "vm", Vm: "web"},
	}}
	res.Summary, res.CodedSummary = messagepb.Split(catalog.SlowBackupOf.With("pay", "Volume1", int64(50<<20)))
	shopView().Filter(res)
	if text := prototext.Format(res); strings.Contains(text, "pay") || len(res.Users) != 1 || !strings.Contains(res.Summary, "Volume1") {
		t.Errorf("a user by tag gets %s, want the volume and the own VM, and not the neighbour's name", text)
	}
}

func TestHoldIsShownOnlyWithAVisibleVM(t *testing.T) {
	v := shopView()
	held := func(vms ...string) *apipb.Event {
		e := &apipb.Event{Id: 9, Kind: catalog.NodeHeldVMs.Kind, Subject: "s1"}
		e.Text, e.CodedText = messagepb.Split(catalog.NodeHeldVMs.With("s1", "3s", message.ListOf(vms, ", ")))
		return e
	}
	if v.Shows(held("pay")) {
		t.Error("the hold of another user's VM is shown")
	}
	e := held("pay", "web")
	if !v.Shows(e) {
		t.Error("the hold of the user's VM is not shown")
	}
	v.Filter(e)
	if !strings.HasSuffix(e.Text, ": (another VM), web") {
		t.Errorf("the event is %q, want only web named", e.Text)
	}
}
