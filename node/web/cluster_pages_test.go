package web

import (
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/test/kit/skip"
)

// clusterPages has what each page shows of the fake cluster.
var clusterPages = map[string][]string{
	"/tasks": {"2 tasks in progress", "25 %", "10 GiB / 40 GiB", "took 8.5 s"},
	"/backups": {
		"2 of 3 VMs have a backup.", "all VMs, except vWS08-WEB01", "22:00-05:00 Europe/Berlin",
		"daily: 7, weekly: 4", "3 TiB / 8 TiB",
	},
	"/points":                 {"vWS08-OLD", "not in this cluster"},
	"/points?name=vWS08-DC01": {"full, 12 GiB, encrypted", "damaged"},
	"/replicas":               {"sent to site-b", "received from site-b", "1 min 35 s"},
	"/replica?name=crm":       {"crm is replicated from site-b.", "consistent file systems"},
	"/trash":                  {"the deleted VM", "An entry is kept for 7 d"},
	"/estate":                 {"The import from hv1 is incomplete.", "smb://hv1/VMs"},
	"/source?name=hv1":        {"Ready: 2. Need a decision: 1.", "imported as vWS08-DC01", "External (VLAN 20)"},
	"/placement":              {"90 %", "on different nodes", "above 70 % for five minutes"},
	"/migrations":             {"WS08R2-S2 → WS08R2-S1", "in about 6 s"},
	"/failovers":              {"8.3 s", "target: 12 s"},
	"/failover?id=3":          {"Until it was fenced", "2.3 s", "vWS08-EX01"},
	"/notifications":          {"The messages to chat are not delivered.", "3 events wait"},
	"/fencing":                {"1 of 2 nodes has a fence agent.", "whenever the node fails"},
	"/maintenance":            {"42 s, at most 5 min 40 s", "exit status 100", "An update has stopped."},
	"/what-if?network=all":    {"What if networks failed for five minutes?", "clusterctl plan --all-networks"},
	"/what-if?node=WS08R2-S1": {"The cluster would keep quorum.", "clusterctl plan --kill WS08R2-S1"},
	"/settings":               {"x86-64-v3", "SHA-256 9f86", "node and disk majority", "a node may be silent for 5 s"},
	"/volume?name=Volume1":    {"612 GiB / 1 TiB", "redirected", "vWS08-SQL01"},
	"/san":                    {"naa.6004", "Cluster Disk 1"},
	"/group?name=Files":       {"depends on ip", "0 of 1 within 6 h"},
}

// TestClusterPages checks that each page shows the cluster with users' texts escaped, and offers a reader no change.
func TestClusterPages(t *testing.T) {
	f := equippedFake()
	f.plain = false
	c, s := serve(t, f)
	anna, rita := browser(t, c, s, "anna"), browser(t, c, s, "rita")
	for path, wants := range clusterPages {
		pageWith(t, anna, s.URL+path, strings.Fields(wants[0])[0])
		has(t, anna, s.URL+path, append(wants, "!<img", "!cannot be read")...)
		has(t, rita, s.URL+path, "!/wizard?do=", `!action="/do"`, "!only root")
	}
	for _, path := range []string{"/replica?name=erp", "/failover?id=4", "/volume?name=Volume9"} {
		if status, _ := read(t, anna, s.URL+path); status != http.StatusNotFound {
			t.Errorf("%s has status %d, want 404", path, status)
		}
	}
}

func TestWaitForAWitnessOnAShareIsShown(t *testing.T) {
	f := equippedFake()
	f.failoverWait = "if s1 fails, a failover waits for about 45 s"
	f.change(func(s *apipb.StatusResponse) { s.Promises = []*apipb.PromiseInfo{{Name: "quorum", State: "holds"}} })
	c, s := serve(t, f)
	anna := browser(t, c, s, "anna")
	for _, path := range []string{"/", "/settings", "/what-if?node=WS08R2-S1"} {
		has(t, anna, s.URL+path, "If s1 fails, a failover waits for about 45 s.", "!would keep")
	}
}

// TestStalledCallHoldsUpOnlyItsPart checks pages whose calls wait for a node that is down.
func TestStalledCallHoldsUpOnlyItsPart(t *testing.T) {
	t.Parallel()
	c, s := serve(t, &fake{stalls: []protoreflect.Name{"MediaList", "BalanceShow", "TaskList"}})
	b := browser(t, c, s, "anna")
	has(t, b, s.URL+"/wizard?do=machine", "no images are offered", `value="check"`)
	has(t, b, s.URL+"/placement", "This cannot be read", "Nodes in reserve")
}

// TestTaskBar checks that every page has the tasks in progress, and that a user can cancel what the role allows.
func TestTaskBar(t *testing.T) {
	f := equippedFake()
	c, s := serve(t, f)
	anna, oleg := browser(t, c, s, "anna"), browser(t, c, s, "oleg")
	for _, path := range []string{"/", "/machines", "/wizard?do=validate", "/node?name=nobody"} {
		hasAll(t, pageWith(t, anna, s.URL+path, "2 tasks in progress"), "clusterctl task cancel 7", "clusterctl task cancel 8")
	}
	page := pageWith(t, oleg, s.URL+"/nodes", "clusterctl task cancel 7")
	if strings.Contains(page, "task cancel 8") {
		t.Error("an operator is offered to cancel a clone, which only administrators may")
	}
	hasAll(t, send(t, oleg, s.URL+"/do", formOf(t, page, "task cancel 7")), "The task of vWS08-SQL01 was told to stop.", "nodes are up")
	if got, want := f.lastRequest("TaskCancel"), (&apipb.TaskRequest{Id: 7}); !proto.Equal(got, want) {
		t.Errorf("request to TaskCancel = %v, want %v", got, want)
	}
}

// TestVMWhoseDisksAreCopied checks that the console offers only what the cluster allows during the copy.
func TestVMWhoseDisksAreCopied(t *testing.T) {
	f := equippedFake()
	f.moreTasks = ` tasks {id: 9 operation: "disk-copy" machine: "vWS08-DC01" state: "waiting"
		reason: "give it with clusterctl backup unlock vWS08-DC01" coded_reason {code: "key-needed"}}
		tasks {id: 10 operation: "attach" machine: "vWS08-FS01" state: "running"}`
	c, s := serve(t, f)
	anna := browser(t, c, s, "anna")
	pageWith(t, anna, s.URL+tabPath("vWS08-DC01", ""), "Its disks are still being copied.")
	has(t, anna, s.URL+tabPath("vWS08-DC01", ""), "Give the key again", "Shut down", "!Live migrate to", "!do=vm-migrate")
	has(t, anna, s.URL+tabPath("vWS08-SQL01", ""), "Live migrate to", "!still being copied")
	has(t, anna, s.URL+"/tasks", "Give the key again", "Detach", "task cancel 10", "!task cancel 9")
}

func TestVerificationsAndUploadsAreAmongTheTasks(t *testing.T) {
	f := equippedFake()
	f.moreTasks = ` tasks {id: 9 operation: "verify" machine: "vWS08-DC01" state: "running"}
		tasks {id: 10 operation: "upload" detail: "setup.iso" state: "running"}`
	c, s := serve(t, f)
	anna, oleg := browser(t, c, s, "anna"), browser(t, c, s, "oleg")
	has(t, oleg, s.URL+"/tasks", "Verification of a backup", "setup.iso", "task cancel 9", "!task cancel 10")
	page := pageWith(t, anna, s.URL+"/nodes", "clusterctl task cancel 10")
	hasAll(t, send(t, anna, s.URL+"/do", formOf(t, page, "task cancel 10")), "The task of setup.iso was told to stop.")
}

// TestOwnJobIsCancelled checks that the job of a form outlives its request, and that only its user cancels it on its page.
func TestOwnJobIsCancelled(t *testing.T) {
	c, s := serve(t, &fake{})
	anna, oleg := browser(t, c, s, "anna"), browser(t, c, s, "oleg")
	form, _ := fillIn(t, oleg, s.URL, "verify&name=vWS08-DC01&point=endless&target=nas", "", "do")
	cancel := "job-cancel&job=" + form.Get("form")
	has(t, oleg, s.URL+"/job?id="+form.Get("form"), "Verify a backup", "do=job-cancel")
	has(t, anna, s.URL+"/wizard?do="+cancel, "no such task of yours")
	fillIn(t, oleg, s.URL, cancel, "", "do")
	pageWith(t, oleg, s.URL+"/job?id="+form.Get("form"), "You have cancelled it.")
}

// TestTaskBarFollowsTheCluster checks that the bar appears on a form without disturbing what the user has typed.
func TestTaskBarFollowsTheCluster(t *testing.T) {
	f := &fake{plain: true}
	c, s := serve(t, f)
	b := signedIn(t, c, s)
	b.Open(s.URL + "/wizard?do=note")
	b.Fill("Text", "half a sentence")
	f.hasTasks.Store(true)
	b.Sees("2 tasks in progress")
	b.Until("keep the typed text", `document.querySelector("#f-text").value === "half a sentence"`)
	f.hasTasks.Store(false)
	b.Until("see the bar go", `!document.querySelector("#task-bar details")`)
}

var pageLink = regexp.MustCompile(`href="(/[a-z-]*)[?"]`)

// TestPagesOfAUserByTag checks that such a user gets complete pages, no link to a page about the whole cluster, and
// nothing from the caches that an administrator's pages have filled.
func TestPagesOfAUserByTag(t *testing.T) {
	f := equippedFake()
	f.withCertificate = userByTag(access.Grant{Role: access.Administrator, Tag: "shop"})
	c, s := serve(t, f)
	anna := browser(t, c, s, "anna")
	pageWith(t, anna, s.URL+"/points", "vWS08-OLD")
	pageWith(t, anna, s.URL+"/", "2 tasks in progress")
	isRefused := func(path string) bool {
		status, _ := read(t, s.Client(), s.URL+path)
		return status == http.StatusForbidden
	}
	links := map[string]string{} // with a page that has the link
	for _, path := range []string{"/", "/tasks", "/backups", "/points", "/replicas", "/trash", "/migrations", "/events"} {
		status, text := read(t, s.Client(), s.URL+path)
		if status != http.StatusOK || strings.Contains(text, "2 tasks in progress") {
			t.Fatalf("%s has status %d, want 200 and none of the administrator's tasks:\n%s", path, status, text)
		}
		if strings.Contains(text, "cannot be read") || path == "/points" && strings.Contains(text, "vWS08-OLD") {
			t.Errorf("%s has a part that the user may not read:\n%s", path, text)
		}
		for _, m := range pageLink.FindAllStringSubmatch(text, -1) {
			links[m[1]] = path
		}
	}
	for to, from := range links {
		if isRefused(to) {
			t.Errorf("%s links to %s, which the user cannot open", from, to)
		}
	}
	for _, path := range []string{"/nodes", "/volume", "/settings", "/what-if"} {
		if !isRefused(path) {
			t.Errorf("%s is shown, want a refusal", path)
		}
	}
}

// TestPicturesOfTheCluster takes screenshots of the pages and forms for the cluster as a whole.
func TestPicturesOfTheCluster(t *testing.T) {
	if os.Getenv("SHOTS") == "" {
		skip.OnRequest(t, "SHOTS names the folder for them")
	}
	c, s := serve(t, equippedFake())
	b := signedIn(t, c, s)
	shots := func(prefix string, paths ...string) {
		for _, path := range paths {
			b.Open(s.URL + path)
			b.Shots(prefix + strings.NewReplacer("/", "-", "?", "-", "=", "-", "&", "-").Replace(path))
		}
	}
	shots("cluster", slices.Collect(maps.Keys(clusterPages))...)
	for _, f := range slices.Concat(protectionForms, placementForms, clusterForms, storageForms, serviceForms) {
		b.Open(s.URL + "/wizard?do=" + f.link)
		name, _, _ := strings.Cut(f.link, "&")
		b.Shots("form-" + name)
	}
	shots("cluster", "/networks", "/")
	b.Press("2 tasks in progress")
	b.Shots("cluster-task-bar")
	b.Press("anna")
	b.Press("Русский")
	shots("russian", "/backups", "/points?name=vWS08-DC01", "/replicas", "/tasks", "/placement", "/maintenance", "/")
}

// userByTag returns a user for fake.withCertificate, as whom a client without cookies is signed in.
func userByTag(grants ...access.Grant) access.Caller {
	return access.Caller{User: "tanja", Role: access.TagUser, Grants: access.NewGrants(grants...)}
}

func TestBannerDoesNotCountWhatCannotBeRead(t *testing.T) {
	calls := []protoreflect.Name{"BackupStatus", "NotifyList", "FailoverList", "FenceList", "MigrationList", "TaskList"}
	c, s := serve(t, &fake{plain: true, fails: calls})
	b := browser(t, c, s, "anna")
	for _, path := range []string{"/backups", "/notifications", "/failovers", "/fencing", "/migrations", "/tasks"} {
		has(t, b, s.URL+path, `class="health is-unknown"`, "The current state cannot be read.", "the leader does not respond")
	}
}
