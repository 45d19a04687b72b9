package web

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

func annotatedFake(f *fake) *fake {
	f.change(annotateVMs)
	return f
}

func TestVMPageShowsWhatMatters(t *testing.T) {
	c, s := serve(t, annotatedFake(&fake{}))
	b, at := browser(t, c, s, "anna"), s.URL+"/machine?name=vWS08-SQL01"
	pageWith(t, b, at, "Disk latency")
	pageWith(t, b, s.URL+"/machine?name=vWS08-DC01", "Latest backup")
	has(t, b, at, "/machine/screenshot?name=vWS08-SQL01", "10.0.0.12", "sending", "/machines?tag=finance", "debian.iso",
		"Memory: 4 GiB → 8 GiB", "it has the most free memory", "!it runs there", "!memory_mib", "!"+harmful)
	has(t, b, at+"&tab=settings", "at its next start: 8 GiB", "at most 500 IOPS", "VLAN 20", "2 in 6 h, 0 used", "do=vm-disk-grow")
	has(t, b, at+"&tab=history&log=1", "OK Started\n", "is online on WS08R2-S1", "!"+harmful)
	has(t, b, s.URL+"/machine?name="+fakeTemplate, "is a template.", "do=vm-clone", "Convert to a VM", "!tab=backups")
	has(t, browser(t, c, s, "rita"), at+"&tab=settings", "debian.iso", "!/wizard", "!/machine/screenshot")
	if status, _ := read(t, browser(t, c, s, "rita"), s.URL+"/machine/screenshot?name=vWS08-SQL01"); status != http.StatusForbidden {
		t.Errorf("a reader gets the screen with status %d, want 403", status)
	}
}

var listedVM = regexp.MustCompile(`<tr data-name="([^"]+)"`)

func TestVMListSortsAndSearches(t *testing.T) {
	f := annotatedFake(&fake{plain: true})
	f.change(func(s *apipb.StatusResponse) {
		s.Groups = append(s.Groups, &apipb.GroupInfo{Name: "web10", Type: "vm"}, &apipb.GroupInfo{Name: "Web2", Type: "vm"})
	})
	c, s := serve(t, f)
	b := browser(t, c, s, "rita")
	pageWith(t, b, s.URL+"/machines", "The database of the ledger")
	pageWith(t, b, s.URL+"/machines", "35&nbsp;%")
	for query, want := range map[string]string{
		"find=web":                       "vWS08-WEB01 Web2 web10",
		"find=web&sort=-name":            "web10 Web2 vWS08-WEB01",
		"find=LEDGER":                    "vWS08-SQL01",
		"find=production":                "vWS08-SQL01 vWS08-WEB01",
		"find=cloud-init":                "Volume1/" + fakeTemplate,
		"tag=Finance&sort=-cpu":          "Бухгалтерия-1С vWS08-SQL01 vWS08-WEB01",
		"find=vWS08+online&sort=address": "vWS08-EX01 vWS08-DC01 vWS08-SQL01",
	} {
		_, page := read(t, b, s.URL+"/machines?"+query)
		var got []string
		for _, m := range listedVM.FindAllStringSubmatch(page, -1) {
			got = append(got, m[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s lists %q, want %s", query, got, want)
		}
	}
}

func TestInventoryShowsUserByTagOnlyTheirVMs(t *testing.T) {
	f := annotatedFake(&fake{withCertificate: userByTag(access.Grant{Role: access.Reader, Tag: "production"})})
	c, s := serve(t, f)
	pageWith(t, browser(t, c, s, "rita"), s.URL+"/machines", fakeTemplate)
	has(t, s.Client(), s.URL+"/machines", "vWS08-SQL01", "!"+fakeTemplate)
}

func TestUserByTagGetsButtonsByVM(t *testing.T) {
	_, s := serve(t, annotatedFake(&fake{plain: true, withCertificate: userByTag(
		access.Grant{Role: access.Administrator, Tag: "production"}, access.Grant{Role: access.Reader, Tag: "finance"})}))
	for _, test := range []struct{ path, with, without string }{
		{tabPath("vWS08-SQL01", "settings"), "do=vm-size", "do=rule"},
		{tabPath("vWS08-SQL01", ""), "Shut down", "/node?"},
		{tabPath("Бухгалтерия-1С", "settings"), "debian.iso", "/wizard"},
		{"/machines", `name="vm" value="vWS08-SQL01"`, `name="vm" value="Бухгалтерия-1С"`},
		{"/machines", "do=machine", "do=import"},
		{"/media", "do=machine", `type="file"`},
	} {
		has(t, s.Client(), s.URL+test.path, test.with, "!"+test.without)
	}
}

var (
	shownInput  = regexp.MustCompile(`<input (?:id="f-[^"]+"|type="hidden") name="([^"]+)" value="([^"]*)"`)
	shownChoice = regexp.MustCompile(`(?s)<select id="[^"]+" name="([^"]+)".*?<option value="([^"]*)" selected`)
	shownTick   = regexp.MustCompile(`<input type="checkbox" name="([^"]+)" value="([^"]*)" checked`)
	shownLines  = regexp.MustCompile(`(?s)<textarea id="[^"]+" name="([^"]+)"[^>]*>(.*?)</textarea>`)
)

// filledForm opens a wizard, and returns what a browser would send after the user has given some answers.
func filledForm(t *testing.T, b *http.Client, address, answers string) url.Values {
	t.Helper()
	_, page := read(t, b, address)
	form := url.Values{}
	for _, pattern := range []*regexp.Regexp{shownInput, shownChoice, shownTick, shownLines} {
		for _, m := range pattern.FindAllStringSubmatch(page, -1) {
			form.Set(m[1], html.UnescapeString(m[2]))
		}
	}
	given, err := url.ParseQuery(answers)
	if err != nil {
		t.Fatal(err)
	}
	maps.Copy(form, given)
	form.Set("step", "check")
	return form
}

// confirmForm submits a form, and returns the page with its result.
func confirmForm(t *testing.T, c *Console, b *http.Client, server string, form url.Values) string {
	t.Helper()
	form.Set("step", "do")
	page := send(t, b, server+"/wizard", form)
	if j := c.server.Jobs.Of(kit.User{Name: "anna"}, form.Get("form")); j != nil {
		<-j.Done
		page = send(t, b, server+"/wizard", form) // a repeated request does nothing more
	}
	return html.UnescapeString(page)
}

// vmFormCases are answers to forms, with the command that is shown, the result, and the request in protobuf's text format.
var vmFormCases = []struct{ wizard, answers, command, result, request string }{
	{"vm-size", "memory=1,5 ГБ", "vm set NAME --memory 1536MiB", "at its next start", `set { memory_mib: 1536 }`},
	{"vm-size", "cpus=4&max-cpus=8", "--cpus 4 --max-cpus 8", "applies now", `set { cpus: 4 max_cpus: 8 }`},
	{"vm-notes", "tag=a b, c,", "--tag 'a b' --tag c", "applies now", `set { tags { all: ["a b", "c"] } }`},
	{"vm-notes", "description=a%0D%0Ab&tag=", "--tag ''", "applies now", `set { description: "a\nb" tags {} }`},
	{"vm-boot", "boot=cd&stop-timeout=20 min", "--boot cd --stop-timeout 20m", "now", `set { boot: "cd" stop_timeout_ms: 1200000 }`},
	{"vm-firmware", "tpm=true&upgrade-devices=yes", "--tpm --upgrade-devices", "now", `set { hardware { tpm: true upgrade_devices: true } }`},
	{"vm-disk-add", "size=20G&bus=scsi", "vm disk add NAME --size 20GiB --bus scsi", "now", `add_disk { size: 21474836480 bus: "scsi" }`},
	{"vm-disk-grow&disk=disk0.raw", "size=41 GiB", "disk0.raw --size 41GiB", "now", `grow_disk { disk: "disk0.raw" size: 44023414784 }`},
	{"vm-disk-set&disk=disk0.raw", "max-iops=", "--max-iops none", "now", `set_disk { disk: "disk0.raw" max_iops: 0 }`},
	{"vm-disk-remove&disk=disk0.raw", "delete=yes", "disk0.raw --delete", "now", `remove_disk { disk: "disk0.raw" delete: true }`},
	{"vm-nic-add", "network=br0&vlan=7", "--network br0 --vlan 7", "now", `add_card { network: "br0" vlan: 7 }`},
	{"vm-nic-set&nic=52:54:00:12:34:56", "vlan=", "--vlan 0", "now", `set_card { card: "52:54:00:12:34:56" vlan: 0 }`},
	{"vm-nic-remove&nic=52:54:00:12:34:56", "", "vm nic remove NAME", "now", `remove_card { card: "52:54:00:12:34:56" }`},
	{"vm-cd", "iso=virtio-win.iso", "vm insert NAME virtio-win.iso", "is in the CD drive", `iso: "virtio-win.iso"`},
	{"vm-cd", "iso=&force=yes", "vm eject NAME --force", "is empty", `force: true`},
	{
		"vm-failover", "preferred=s2, s1&failovers=", "group set NAME --preferred s2,s1 --failovers unlimited", "was changed",
		`preferred { names: ["s2", "s1"] } max_failovers: 0`,
	},
	{"vm-watch", "watch=agent,disk", "--watch agent,disk", "was changed", `watch { names: ["agent", "disk"] }`},
	{"vm-rename", "new-name=shop", "vm set NAME --name shop", "is now named shop", `new_name: "shop"`},
	{"vm-template", "", "vm template NAME", "is a template", ``},
	{"vm-owner", "to=WS08R2-S1", "vm move NAME --to WS08R2-S1", "is WS08R2-S1", `to: "WS08R2-S1"`},
	{
		"vm-clone", "new-name=shop&hostname=s&protect=", "clone NAME shop --hostname s", "was created",
		`new_name: "shop" cloud_init { hostname: "s" }`,
	},
}

func TestVMFormsSendOnlyWhatWasChanged(t *testing.T) {
	const name = "vWS08-WEB01"
	for _, test := range vmFormCases {
		t.Run(test.wizard, func(t *testing.T) {
			f := annotatedFake(&fake{})
			c, s := serve(t, f)
			b := browser(t, c, s, "anna")
			form := filledForm(t, b, s.URL+"/wizard?name="+name+"&do="+test.wizard, test.answers)
			hasAll(t, html.UnescapeString(send(t, b, s.URL+"/wizard", form)), strings.ReplaceAll(test.command, "NAME", name))
			if got := f.vms.recorded(); len(got) > 0 {
				t.Fatalf("requests before the confirmation = %v, want none", got)
			}
			hasAll(t, confirmForm(t, c, b, s.URL, form), test.result)
			wantRequest(t, f, `name: "`+name+`" `+test.request)
		})
	}
}

// wantRequest checks that the cluster has got exactly one request.
func wantRequest(t *testing.T, f *fake, text string) {
	t.Helper()
	got := f.vms.recorded()
	if len(got) != 1 {
		t.Fatalf("requests = %v, want only %s", got, text)
	}
	if change, is := got[0].(*apipb.VmChangeRequest); is {
		change.Expected = nil // TestSecondTabGetsAConflict checks it
	}
	want := got[0].ProtoReflect().New().Interface()
	if err := prototext.Unmarshal([]byte(text), want); err != nil || !proto.Equal(got[0], want) {
		t.Errorf("request = %v, want %s (%v)", got[0], text, err)
	}
}

func TestVMFormKeepsChangeByAnotherUser(t *testing.T) {
	f := annotatedFake(&fake{})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	form := filledForm(t, b, s.URL+"/wizard?do=vm-failover&name=vWS08-DC01", "failback=at-once")
	f.change(func(s *apipb.StatusResponse) { kit.GroupNamed(s, "vWS08-DC01").Policy.Priority = "high" })
	confirmForm(t, c, b, s.URL, form)
	wantRequest(t, f, `name: "vWS08-DC01" failback: "at-once"`)
}

func TestVMFormsRefuseBadInput(t *testing.T) {
	f := annotatedFake(&fake{})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	for _, test := range [][3]string{
		{"vm-size", "", "no setting was changed"},
		{"vm-size", "memory=4", `Memory: "4"`},
		{"vm-size", "cpus=0", "from 1 to 255"},
		{"vm-nic-add", "network=br-local", "br-local cannot be chosen"},
		{"vm-nic-add", "vlan=4095", "from 1 to 4094"},
		{"vm-disk-add", "size=1G&was=0/1", "have changed since"},
		{"vm-notes", "tag=a%07", "control character"},
		{"vm-clone", "new-name=vws08-dc01", "vWS08-DC01 already"},
		{"vm-clone", "new-name=shop&address=10.0.0.300/24", "10.0.0.300"},
		{"vm-template", "was=true", "has changed since"},
	} {
		hasAll(t, confirmForm(t, c, b, s.URL, filledForm(t, b, s.URL+"/wizard?name=vWS08-WEB01&do="+test[0], test[1])), test[2])
	}
	if got := f.vms.recorded(); len(got) > 0 {
		t.Errorf("requests after refused forms = %v, want none", got)
	}
}

func TestNewVMGetsBridgeFirmwareAndCloudInit(t *testing.T) {
	f := annotatedFake(&fake{})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	form := filledForm(t, b, s.URL+"/wizard?do=machine",
		"name=shop&network=br0&drivers=virtio-win.iso&firmware=uefi&secure-boot=false&with-user-data=yes&address=10.0.0.5/24")
	hasAll(t, send(t, b, s.URL+"/wizard", form), "--firmware uefi --secure-boot=false", `name="user-data"`)
	form.Set("user-data", "#cloud-config\r\npackages: [git]\r\n")
	confirmForm(t, c, b, s.URL, form)
	wantRequest(t, f, `name: "shop" volume: "Volume1" memory_mib: 4096 cpus: 2 disk_size: 42949672960 networks: "br0"
		hardware { os: "linux" firmware: "uefi" secure_boot: false drivers: "virtio-win.iso" }
		cloud_init { address: "10.0.0.5/24" user_data: "#cloud-config\npackages: [git]\n" }`)
}

func TestSelectedVMsEachGetAResult(t *testing.T) {
	f := annotatedFake(&fake{})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	page := confirmForm(t, c, b, s.URL, url.Values{
		"do": {"vms-migrate"}, "form": {"1"}, "to": {"WS08R2-S2"}, "vm": {"vWS08-SQL01", harmful, "vWS08-EX01"},
	})
	hasAll(t, page, "Failed: 1 of 2.", "runs on WS08R2-S2", "no node has enough memory", "skipped: running, WS08R2-S2")
	page = confirmForm(t, c, b, s.URL, url.Values{
		"do": {"vms-tag"}, "form": {"2"}, "add": {"eu, FINANCE"}, "remove": {"Production"}, "vm": {"vWS08-SQL01"},
	})
	hasAll(t, page, "Succeeded: 1 of 1.")
	wantRequest(t, f, `name: "vWS08-SQL01" set { tags { all: ["finance", "eu"] } }`)
	before := len(f.done())
	confirmForm(t, c, b, s.URL, url.Values{"do": {"vms-start"}, "form": {"3"}, "vm": {"vWS08-SQL01", "vWS08-WEB01"}})
	confirmForm(t, c, b, s.URL, url.Values{"do": {"vms-stop"}, "form": {"4"}, "hard": {"yes"}, "vm": {"vWS08-SQL01", "vWS08-WEB01"}})
	if got, want := f.done()[before:], []string{"anna starts vWS08-WEB01", "anna stops vWS08-SQL01, hard true"}; !slices.Equal(got, want) {
		t.Errorf("requests = %q, want %q", got, want)
	}
	has(t, b, s.URL+"/wizard?do=vms-start"+strings.Repeat("&vm=a", 301), "select at most 300")
}

// tabPath returns the path of a tab of a VM's page.
func tabPath(name, tab string) string {
	return "/machine?" + url.Values{"name": {name}, "tab": {tab}}.Encode()
}

func TestSeveralClonesAreNumbered(t *testing.T) {
	f := annotatedFake(&fake{plain: true})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	link := "vm-clone&name=" + fakeTemplate
	for typed, want := range map[string][]string{
		"new-name=web&count=2":                       {"web1 … web2"},
		"new-name=web09&count=3":                     {fakeTemplate + " web09", fakeTemplate + " web10", fakeTemplate + " web11"},
		"new-name=vWS08-DC00&count=2":                {"vWS08-DC01 already"},
		"new-name=web&count=2&address=192.0.2.10/24": {"the same address"},
	} {
		_, page := fillIn(t, b, s.URL, link, typed, "check")
		hasAll(t, page, want...)
	}
}

func TestRefusalOfOneCloneHasAButton(t *testing.T) {
	c, s := serve(t, annotatedFake(&fake{plain: true}))
	b := browser(t, c, s, "anna")
	result := finish(t, c, b, s.URL, "vm-clone&name="+fakeTemplate, "new-name=closed&count=2")
	has(t, b, s.URL+result, "which is in maintenance", "do=volume-open", "!csv maintenance off")
}

func TestChangeOfTheCDReturnsToTheScreen(t *testing.T) {
	c, s := serve(t, annotatedFake(&fake{plain: true}))
	b := browser(t, c, s, "anna")
	has(t, b, s.URL+"/screen?name=vWS08-SQL01&alone=yes", "do=vm-cd&amp;from=window&amp;name=vWS08-SQL01")
	has(t, b, s.URL+"/wizard?do=vm-cd&from=window&name=vWS08-SQL01", `href="/screen?name=vWS08-SQL01&amp;alone=yes"`)
	has(t, browser(t, c, s, "rita"), s.URL+"/screen?name=vWS08-SQL01", "!vm-cd", "!vm-reset")
}

func TestListShowsStatesAndBackups(t *testing.T) {
	c, s := serve(t, &fake{plain: true})
	b := browser(t, c, s, "rita")
	has(t, b, s.URL+"/machines", "Running 4<", "Off 1<", "Latest backup")
	has(t, b, s.URL+"/machines?find=WEB01", " none</td>")
	_, page := read(t, b, s.URL+"/machines?sort=backup")
	position := func(vm string) int { return strings.Index(page, `<tr data-name="vWS08-`+vm) }
	if never, old, recent := position("WEB01"), position("FS01"), position("DC01"); never < 0 || never > old || old > recent {
		t.Errorf("the VMs with no, an old and a recent backup are at %d, %d and %d, want that order", never, old, recent)
	}
}

func TestPageOfAVMShowsAllItsProblems(t *testing.T) {
	f := &fake{plain: true}
	f.change(func(s *apipb.StatusResponse) {
		kit.GroupNamed(s, "vWS08-DC01").LostFiles = []string{"lost.raw"}
		s.Findings = []*apipb.FindingInfo{
			{Promise: "failover", Code: "vm-cannot-fail-over", Subject: "vWS08-DC01", OfVm: true, Reason: "no other node has br7"},
		}
	})
	c, s := serve(t, f)
	b := browser(t, c, s, "rita")
	const green = `#icon-well"/></svg> highly available`
	has(t, b, s.URL+"/machine?name=vWS08-DC01", "lost.raw", "no other node has br7", "!"+green)
	has(t, b, s.URL+"/machine?name=vWS08-SQL01", "!lost.raw", green)
}
