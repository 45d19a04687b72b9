package console

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// formCase is one use of a wizard: the user opens its link, changes some fields, and confirms.
type formCase struct {
	link    string // the query of the wizard's URL, after "do="
	typed   string // the fields that the user changes, as a query
	command string // expected in the plan, after "clusterctl "
	request string // the name of the call, and its request in protobuf's text format
}

var protectionForms = []formCase{
	{
		"schedule", "window=22:00-05:00&zone=Europe/Berlin",
		"backup schedule --name default --target nas --every 1d --keep 7d,4w,12m --window 22:00-05:00 --time-zone Europe/Berlin --all",
		`BackupScheduleSet name: "default" target: "nas" all: true every: "1d" keep: "7d,4w,12m" window: "22:00-05:00" time_zone: "Europe/Berlin"`,
	},
	{
		"schedule&schedule=databases", "every=2h", "--machines vWS08-SQL01 --tag shop",
		`BackupScheduleSet name: "databases" target: "nas" machines: "vWS08-SQL01" tags: "shop" every: "2h" keep: "24h" window: "always"
		time_zone: "UTC"`,
	},
	{"schedule-remove&schedule=nightly", "", "backup schedule remove nightly", `BackupScheduleRemove name: "nightly"`},
	{
		"target&target=nas", "bandwidth=80 Mbit/s&at-once=3", "backup target set nas --bandwidth 10MB/s --at-once 3",
		`BackupTargetSet name: "nas" settings {bandwidth: 10000000 at_once: 3}`,
	},
	{"target-remove&target=nas", "", "backup target remove nas", `BackupTargetRemove name: "nas"`},
	{"backup-run&name=vWS08-DC01", "", "backup run vWS08-DC01 --target nas", `BackupRun machines: "vWS08-DC01" target: "nas"`},
	{"backups-cancel", "", "backup cancel --all", `BackupCancel all: true`},
	{
		"verify&name=vWS08-DC01&point=p1&target=nas", "boot=yes&key=AGE-SECRET-KEY-1", "backup verify vWS08-DC01@p1 --target nas --boot --key-file",
		`BackupVerify point {machine: "vWS08-DC01" point: "p1" target: "nas"} boot: true key: "AGE-SECRET-KEY-1"`,
	},
	{
		"restore-deleted&name=gone&point=p1&target=nas", "key=AGE-SECRET-KEY-1", "backup restore gone@p1 --target nas --to Volume1",
		`BackupRestore point {machine: "gone" point: "p1" target: "nas"} volume: "Volume1" key: "AGE-SECRET-KEY-1"`,
	},
	{
		"restore-copy&name=vWS08-DC01&point=p3&target=nas", "", "backup restore vWS08-DC01@p3 --target nas --as vWS08-DC01-restored",
		`BackupRestore point {machine: "vWS08-DC01" point: "p3" target: "nas"} new_name: "vWS08-DC01-restored"`,
	},
	{
		"point-remove&name=gone&point=p2&target=nas", "", "backup remove gone@p2 --target nas",
		`BackupRemove point {machine: "gone" point: "p2" target: "nas"}`,
	},
	{"fetch&name=gone", "", "backup fetch gone@p2 --target nas", `BackupFetch point {machine: "gone" point: "p2" target: "nas"}`},
	{
		"replicate", "name=vWS08-DC01&every=30 s", "replica enable vWS08-DC01 --to site-b --every 30s --keep 1d",
		`ReplicaEnable machine: "vWS08-DC01" peer: "site-b" every_ms: 30000 keep_ms: 86400000`,
	},
	{"replica-sync&name=vWS08-SQL01", "", "replica sync vWS08-SQL01", `ReplicaSync machine: "vWS08-SQL01"`},
	{"replica-disable&name=crm", "force=yes", "replica disable crm --force", `ReplicaDisable machine: "crm" force: true`},
	{"replica-failover&name=crm", "confirm=CRM", "replica failover crm", `ReplicaFailover machine: "crm"`},
	{
		"replica-failover&name=crm", "confirm=crm&kind=forced&point=r1&off=yes", "replica failover crm --force --point r1 --stay-off",
		`ReplicaFailover machine: "crm" force: true point: "r1" stay_off: true`,
	},
	{
		"replica-test&name=crm&point=r1", "network=Clients", "replica test crm --as crm-test --point r1 --network Clients",
		`ReplicaTest machine: "crm" new_name: "crm-test" point: "r1" network: "Clients"`,
	},
	{
		"peer&peer=site-b", "", "replica peer set site-b --address 10.2.0.1,10.2.0.2 --bandwidth 6250kB/s",
		`PeerSet name: "site-b" addresses: ["10.2.0.1", "10.2.0.2"] bandwidth: 6250000`,
	},
	{"peer-remove&peer=site-b", "", "replica peer remove site-b", `PeerRemove name: "site-b"`},
	{"peer-confirm&peer=site-b", "", "replica peer confirm site-b", `PeerConfirm name: "site-b"`},
	{"trash-restore&entry=t1&volume=Volume1", "", "trash restore t1 --volume Volume1", `TrashRestore entry: "t1" volume: "Volume1"`},
	{"trash-keep", "keep=2 weeks", "trash set --keep 14d", `TrashSet keep_ms: 1209600000`},
}

var (
	inputTag  = regexp.MustCompile(`<input [^>]*name="([^"]+)" value="([^"]*)"[^>]*>`)
	textTag   = regexp.MustCompile(`(?s)<textarea [^>]*name="([^"]+)"[^>]*>(.*?)</textarea>`)
	selectTag = regexp.MustCompile(`<select [^>]*name="([^"]+)"[^>]*>(?:<option value="[^"]*">[^<]*</option>)*<option value="([^"]*)" selected`)
)

// untouchedForm returns what a browser submits if the user changes nothing in a wizard.
func untouchedForm(page string) url.Values {
	_, page, _ = strings.Cut(page, "<main")
	page, _, _ = strings.Cut(page, "</main>")
	values := url.Values{}
	for _, tag := range []*regexp.Regexp{inputTag, textTag, selectTag} {
		for _, m := range tag.FindAllStringSubmatch(page, -1) {
			if !strings.Contains(m[0], `type="checkbox"`) || strings.Contains(m[0], " checked") {
				values.Add(m[1], html.UnescapeString(m[2]))
			}
		}
	}
	return values
}

// fillIn opens a wizard, changes fields, and submits a step. It returns the form and the next page.
func fillIn(t *testing.T, b *http.Client, address, link, typed, step string) (url.Values, string) {
	t.Helper()
	status, page := read(t, b, address+"/wizard?do="+link)
	changes, err := url.ParseQuery(typed)
	if status != http.StatusOK || err != nil {
		t.Fatalf("the wizard has status %d, and its input the error %v:\n%s", status, err, page)
	}
	form := untouchedForm(page)
	for name, values := range changes {
		form[name] = values
	}
	form.Set("step", step)
	return form, html.UnescapeString(send(t, b, address+"/wizard", form))
}

func equippedFake() *fake {
	f := &fake{plain: true, hasTasks: true}
	f.change(withSecondSite)
	return f
}

// TestFormsSendWhatTheirCommandsSay checks the command that each form shows, and the request that it then sends.
func TestFormsSendWhatTheirCommandsSay(t *testing.T) {
	for _, test := range protectionForms {
		t.Run(test.link, func(t *testing.T) {
			f := equippedFake()
			c, s := serve(t, f)
			b := browser(t, c, s, "anna")
			form, page := fillIn(t, b, s.URL, test.link, test.typed, "check")
			if hasAll(t, page, test.command); strings.Contains(page, "SECRET") {
				t.Errorf("the plan contains a secret:\n%s", page)
			}
			form.Set("step", "do")
			page = send(t, b, s.URL+"/wizard", form)
			j := c.jobs.of(user{name: "anna"}, form.Get("form"))
			if j == nil {
				t.Fatalf("the confirmation started no job:\n%s", page)
			}
			<-j.done
			call, text, _ := strings.Cut(test.request, " ")
			got := f.lastRequest(call)
			if got == nil || j.failure() != nil {
				t.Fatalf("request to %s = %v, error = %v; want a request and no error", call, got, j.failure())
			}
			want := got.ProtoReflect().New().Interface()
			if err := prototext.Unmarshal([]byte(text), want); err != nil || !proto.Equal(got, want) {
				t.Errorf("request to %s = %v, want %s (%v)", call, got, text, err)
			}
		})
	}
}

// TestFormsRefuseBadInput checks that a refusal names the value or the remedy, and that nothing is started.
func TestFormsRefuseBadInput(t *testing.T) {
	c, s := serve(t, equippedFake())
	b := browser(t, c, s, "anna")
	for _, test := range [][3]string{
		{"schedule", "every=often", `"often" is not a time`},
		{"schedule", "window=night", `"night" is not a window`},
		{"schedule", "zone=Mars", `"Mars" is not a time zone`},
		{"schedule", "name=nightly", `a schedule "nightly" already`},
		{"schedule", "machines=vWS08-DC01&except=vWS08-EX01", "either VMs or exceptions"},
		{"target&target=nas", "bandwidth=fast&at-once=1", `"fast"`},
		{"backup-run", "", "at least one VM"},
		{"restore-deleted&name=gone&point=p1&target=nas", "", "Private key: this field is required."},
		{"point-remove&name=gone", "", "choose a restore point"},
		{"replicate", "every=5", `not "5"`},
		{"replica-failover&name=crm", "confirm=erp", "Type crm to confirm"},
		{"replica-failover&name=crm", "confirm=crm&point=r1", "a planned failover loses nothing"},
		{"replica-test&name=crm", "as=vWS08-DC01", "is taken"},
	} {
		_, page := fillIn(t, b, s.URL, test[0], test[1], "do")
		hasAll(t, page, test[2])
	}
	if jobs := c.jobs.startedBy(user{name: "anna"}); len(jobs) > 0 {
		t.Errorf("refused forms started the job %q", jobs[0].title)
	}
}
