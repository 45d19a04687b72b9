package trio

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/test/kit/syslogtest"
)

func searchRecord(t *testing.T, cl *client.Client, r *apipb.RecordSearchRequest) (entries []*apipb.RecordEntry) {
	t.Helper()
	responses, err := rpcFor(t, cl, r).call(t.Context(), cl, r)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range responses {
		if e := e.(*apipb.RecordEntry); e.Outcome != "started" {
			entries = append(entries, e)
		}
	}
	return entries
}

// summaries returns who did what from where, for each entry that is not an event.
func summaries(entries []*apipb.RecordEntry) (lines []string) {
	for _, e := range entries {
		if e.Type != "event" {
			lines = append(lines, fmt.Sprintf("%s %s %s by %s via %s %s on %s", e.Type, e.Action, e.Outcome, e.User, e.Via, e.Address, e.Node))
		}
	}
	return lines
}

func TestTheRecordHasEachChangeOnceAndSurvivesItsNode(t *testing.T) {
	t.Parallel()
	c := Start(t)
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.Machine(second, "web")
	mustCall(t, first, &apipb.AccountAddRequest{Name: "bob", Password: userPassword, Grants: []*apipb.GrantInfo{{Role: "operator"}}})
	anna := c.Administrator(first)
	third.Stop()
	if err := os.RemoveAll(third.opt.RecordDir()); err != nil {
		t.Fatal(err)
	}

	// The owner executes a change, so this one is forwarded.
	_, err := anna.Cluster.VmChange(t.Context(), connect.NewRequest(&apipb.VmChangeRequest{
		Name: "WEB", Change: &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Tags: &apipb.VmTags{All: []string{"red"}}}},
	}))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = anna.Cluster.TrashEmpty(t.Context(), connect.NewRequest(&apipb.TrashEmptyRequest{}))
	_, _ = anna.Cluster.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "web", Check: true}))
	b, console := newBrowser(t), consoleOf(first).String()
	b.signIn(first, userPassword, "typed into the wrong field", "")
	b.signIn(first, "bob", "wrong", "")
	b.signIn(first, "bob", userPassword, "")
	b.page(b.PostForm(console+"/wizard", url.Values{"do": {"note"}, "text": {"=1+1"}, "level": {"info"}, "step": {"do"}}))
	c.Until("the console's download has the note as text", func() bool {
		export := b.page(b.Get(console + "/record/export?format=csv&user=BOB&since=1h"))
		return strings.Contains(export, ",'=1+1,") && strings.Contains(export, "EventAdd")
	})
	if page := b.page(b.Get(console + "/record?object=web")); !strings.Contains(page, "VmChange") || strings.Contains(page, "EventAdd") {
		t.Errorf("the page about web lacks its change, or has another: %s", page)
	}
	b.page(b.PostForm(console+"/signout", nil))
	want := []string{
		"call VmChange ok by anna via api 127.0.0.1 on s1",
		"call TrashEmpty refused by anna via api 127.0.0.1 on s1",
		"sign-in password refused by  via console 127.0.0.1 on s1",
		"sign-in password refused by bob via console 127.0.0.1 on s1",
		"sign-in password ok by bob via console 127.0.0.1 on s1",
		"call EventAdd ok by bob via console 127.0.0.1 on s1",
		"sign-out session ok by bob via console 127.0.0.1 on s1",
	}
	all := &apipb.RecordSearchRequest{}
	lines := summaries(searchRecord(t, first.Root(), all))
	if got := lines[max(0, len(lines)-len(want)):]; !slices.Equal(got, want) ||
		!slices.Contains(lines, "call Create ok by root@s1 via socket  on s1") {
		t.Fatalf("the record has\n%s\nwant the creation, and at its end\n%s", strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
	hasAll := func(n *Node) func() bool {
		return func() bool { return slices.Equal(summaries(searchRecord(t, n.Root(), all)), lines) }
	}
	c.Until("the second node has the same entries", hasAll(second))
	first.PowerOff()
	third.Start()
	c.Until("the third node has copied the entries of the lost one", hasAll(third))
	if text := fmt.Sprint(searchRecord(t, third.Root(), all)); strings.Contains(text, userPassword) {
		t.Errorf("the record has a password: %s", text)
	}
}

// TestEachServiceRecordsItsCalls makes each call with an empty request as a reader, whom the guard or the handler refuses, and one call
// of each service that passes the guard.
func TestEachServiceRecordsItsCalls(t *testing.T) {
	t.Parallel()
	c := Start(t)
	n := c.Nodes[0]
	added := mustCall(t, n, &apipb.UserAddRequest{User: "rita", Grants: []*apipb.GrantInfo{{Role: "reader"}}})
	reader, admin := c.remote(n, added[0].(*apipb.ConfigExportResponse)), c.Administrator(n)
	want, tried := map[string][]string{}, map[any]bool{}
	for _, r := range allRPCs(reader) {
		effect := proto.GetExtension(r.Options(), apipb.E_Effect).(apipb.Effect)
		try := func(user string, cl *client.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), streamTime)
			defer cancel()
			_, _ = r.call(ctx, cl, emptyMessage(r.Input()))
			if effect == apipb.Effect_EFFECT_UNSPECIFIED {
				want[user] = append(want[user], string(r.Name()))
			}
		}
		try("rita", reader)
		if effect == apipb.Effect_EFFECT_UNSPECIFIED && r.allowed().Administrator && (!tried[r.Parent()] || r.IsStreamingServer()) {
			tried[r.Parent()] = true
			try("anna", admin)
		}
	}
	for user, calls := range want {
		var got []string
		for _, e := range searchRecord(t, n.Root(), &apipb.RecordSearchRequest{User: user, Type: "call"}) {
			got = append(got, e.Action)
		}
		if !slices.Equal(got, calls) {
			t.Errorf("the calls of %s are recorded as\n%v, want\n%v", user, got, calls)
		}
	}
}

func TestAUserByTagFindsOnlyEntriesOfItsVMs(t *testing.T) {
	t.Parallel()
	c := withTeams(t, newBackupBench(t))
	for user, tag := range []string{"red", "blue"} {
		hardware := &apipb.VmHardware{Tags: []string{tag}}
		cl := []*client.Client{c.red, c.blue}[user]
		c.do(cl, &apipb.VmCreateRequest{Name: "app", Volume: Volume, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Hardware: hardware},
			&apipb.VmAddRequest{Name: "app"})
		if tag == "red" {
			c.do(cl, &apipb.VmRenameRequest{Name: "app", NewName: "payroll"})
		}
	}
	c.do(c.root, &apipb.GroupSetRequest{Name: "app", After: &apipb.GroupNames{Names: []string{"payroll"}}})
	own := searchRecord(t, c.blue, &apipb.RecordSearchRequest{})
	text := fmt.Sprint(own)
	if !strings.Contains(text, "GroupSet") || !strings.Contains(text, "group-added") || strings.Contains(text, "payroll") ||
		slices.ContainsFunc(own, func(e *apipb.RecordEntry) bool { return e.User == "red" }) {
		t.Errorf("blue finds %s, want the changes of its VM and nothing of red's", text)
	}
	if found := searchRecord(t, c.blue, &apipb.RecordSearchRequest{Object: "payroll"}); len(found) > 0 {
		t.Errorf("blue finds %v by the name of red's VM", found)
	}
}

func TestSyslogGetsEveryEntryDespiteAnOutage(t *testing.T) {
	t.Parallel()
	c, server := Start(t), syslogtest.Start(t)
	first, second := c.Nodes[0], c.Nodes[1]
	set := &apipb.SyslogSetRequest{Server: server.Address, Fingerprint: new(strings.Repeat("00", 32))}
	if _, err := first.Root().Record.SyslogSet(t.Context(), connect.NewRequest(set)); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("SyslogSet with a wrong fingerprint = %v, want a refusal", err)
	}
	set.Fingerprint = &server.Fingerprint
	mustCall(t, first, set)
	results := mustCall(t, second, &apipb.SyslogTestRequest{})[0].(*apipb.SyslogTestResponse).Results
	if len(results) != len(c.Nodes) || slices.ContainsFunc(results, func(r *apipb.SyslogTestResult) bool { return r.Error != "" }) {
		t.Errorf("the test has the results %v, want a success of each node", results)
	}
	everyCopy := func(is func(*apipb.RecordOnNode) bool) func() bool {
		return func() bool {
			nodes := mustCall(t, second, &apipb.RecordShowRequest{})[0].(*apipb.RecordInfo).Nodes
			return !slices.ContainsFunc(nodes, func(n *apipb.RecordOnNode) bool { return !is(n) })
		}
	}
	c.Until("all entries are sent", everyCopy(func(n *apipb.RecordOnNode) bool { return n.Entries > 0 && n.Unsent == 0 }))

	server.Broken.Store(true)
	mustCall(t, first, &apipb.RecordSetRequest{KeepDays: new(int64(777))})
	c.Until("every node reports the outage", everyCopy(func(n *apipb.RecordOnNode) bool { return n.SyslogFault != "" && n.Unsent >= 2 }))
	first.PowerOff()
	server.Broken.Store(false)
	c.Until("the server has the entry of the lost node", func() bool { return strings.Contains(server.Messages(), `{"keep_days":777}`) })
	if count := strings.Count(server.Messages(), `"action":"CsvAdd"`); count < 1 || count > 2 { // 2 if it was slow
		t.Errorf("the server has got an earlier call %d times", count)
	}
	mustCall(t, second, &apipb.SyslogRemoveRequest{})
	c.Until("no server is set", func() bool {
		return mustCall(t, second, &apipb.RecordShowRequest{})[0].(*apipb.RecordInfo).Syslog == nil
	})
}
