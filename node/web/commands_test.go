package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/access/accesspb"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
	"quorate/protection/backupkey"
	"quorate/test/kit/skip"
	"quorate/ui/console/kit"
)

// The tests in this file run the commands that the console shows with the real clusterctl, in a shell, against the same fake
// cluster. The command must ask for the same changes as the form or the button.

// changeLog is an interceptor that records the requests which change something.
type changeLog struct {
	mu       sync.Mutex
	requests []string
	// enough is the number of requests after which all calls fail, or 0. That ends a command which would wait for the effect.
	enough int
}

// reads lists the calls that change nothing, although a reader may not make them.
var reads = []protoreflect.Name{
	"RehearsalList", "RehearsalShow", "EstateShow", "EstateList", "EstateCheck", "EstateRequests",
	"AccountList", "CheckpointRevertCheck", "ConfigList", "DirectoryList", "SanDiscover", "SignInPolicyShow", "UploadList", "VmCreateProgress",
	"ReplicaFailoverCheck", "NetworkPlanCheck", "TokenList",
}

// dryRunFields lists the fields of a request that make it change nothing.
var dryRunFields = []protoreflect.Name{"check", "list"}

func isChange(method protoreflect.MethodDescriptor, request protoreflect.Message) bool {
	allow, _ := proto.GetExtension(method.Options(), accesspb.E_Allow).(*accesspb.Callers)
	switch r := request.Interface().(type) {
	case *apipb.MigrationSetRequest:
		return proto.Size(r) > 0
	case *apipb.BalanceRunRequest:
		return r.Apply
	case *apipb.QuorumForceRequest: // without the name, it only lists what may be lost
		return r.ClusterName != ""
	}
	return !allow.GetReader() && !slices.Contains(reads, method.Name()) &&
		!slices.ContainsFunc(dryRunFields, func(name protoreflect.Name) bool {
			f := request.Descriptor().Fields().ByName(name)
			return f != nil && request.Has(f)
		})
}

// withoutManner removes from a request what concerns only the dialogue with the user, and not what the cluster does.
func withoutManner(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Name() == "wait": // a button returns at once, and a command shows the progress
			m.Clear(f)
		case f.Name() == "expected": // a form has shown values, and a command has not read any
			m.Clear(f)
		case f.Name() == "if_fits": // the console asks before it overcommits a node, and a command warns
			m.Clear(f)
		case f.Name() == "callers_time_zone": // the default of a time zone that the forms always send
			m.Clear(f)
		case f.Name() == "ca" || f.Name() == "certificate": // a form drops the last line break
			m.Set(f, protoreflect.ValueOfString(strings.TrimSpace(v.String())))
		case f.Message() != nil && !f.IsList() && !f.IsMap():
			withoutManner(v.Message())
			if f.Name() == "place" && proto.Size(v.Message().Interface()) == 0 {
				m.Clear(f)
			}
		}
		return true
	})
}

func (l *changeLog) note(spec connect.Spec, request any) error {
	method, _ := spec.Schema.(protoreflect.MethodDescriptor)
	m := proto.Clone(request.(proto.Message)).ProtoReflect()
	l.mu.Lock()
	defer l.mu.Unlock()
	ended := l.enough > 0 && len(l.requests) >= l.enough
	if isChange(method, m) {
		withoutManner(m)
		l.requests = append(l.requests, fmt.Sprint(method.Name(), " ", m.Interface()))
	}
	if ended {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New("the test has seen enough"))
	}
	return nil
}

// restart returns the recorded requests, and forgets them.
func (l *changeLog) restart(enough int) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.requests
	l.requests, l.enough = nil, enough
	return all
}

// WrapUnary implements connect.Interceptor. A call that the fake lacks succeeds with an empty response.
func (l *changeLog) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if err := l.note(r.Spec(), r.Any()); err != nil {
			return nil, err
		}
		res, err := next(ctx, r)
		if connect.CodeOf(err) == connect.CodeUnimplemented {
			return connect.NewResponse(dynamicpb.NewMessage(r.Spec().Schema.(protoreflect.MethodDescriptor).Output())), nil
		}
		return res, err
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (*changeLog) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (l *changeLog) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		return next(ctx, loggedStream{conn, l})
	}
}

type loggedStream struct {
	connect.StreamingHandlerConn
	log *changeLog
}

func (s loggedStream) Receive(request any) error {
	if err := s.StreamingHandlerConn.Receive(request); err != nil {
		return err
	}
	return s.log.note(s.Spec(), request)
}

func buildClusterctl(t *testing.T) string {
	t.Helper()
	skip.IfShort(t)
	path := filepath.Join(t.TempDir(), "clusterctl")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, "quorate/cmd/clusterctl").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return path
}

// desk is an administrator with the console and a shell, both for one fake cluster.
type desk struct {
	t       *testing.T
	fake    *fake
	log     *changeLog
	console *Console
	browser *http.Client
	url     string
	program string
	dir     string // has the socket, and the files that commands name
	changes int    // the number of the fake's changes at the beginning
	shown   string // the command of the latest form that was accepted
	// asRoot gives the shell the rights of root. It is set for the forms that ask an owner to confirm.
	asRoot *atomic.Bool
}

// withEveryState adds what some forms and buttons need: VMs, a service and a node in each of their states.
func withEveryState(s *apipb.StatusResponse) {
	add := func(g *apipb.GroupInfo) {
		g.Type = cmp.Or(g.Type, "vm")
		g.Owner = "WS08R2-S1"
		g.Volume = "Volume1"
		g.MemoryMib = 1024
		s.Groups = append(s.Groups, g)
	}
	add(&apipb.GroupInfo{Name: "it's off", State: "offline"})
	add(&apipb.GroupInfo{Name: "saved", State: "saved", SavedMs: pointMs})
	add(&apipb.GroupInfo{Name: "paused", State: "paused", Detail: cluster.PausedOnRequest})
	add(&apipb.GroupInfo{Name: "moving", State: "online", StorageTo: "Volume2"})
	add(&apipb.GroupInfo{Name: "Print", Type: "role", State: "offline"})
	kit.GroupNamed(s, "Files").Type = "role"
	s.Volumes = append(s.Volumes, &apipb.VolumeInfo{Name: "Volume2", State: "online", Size: 1 << 40, Coordinator: "WS08R2-S2"})
	s.Nodes = append(s.Nodes, &apipb.NodeInfo{Name: "s3", State: "quarantined", Image: &apipb.SystemImage{Version: "1.0"}},
		&apipb.NodeInfo{Name: "s4", State: "drained", Drain: &apipb.DrainInfo{State: "drained"}},
		&apipb.NodeInfo{Name: "s5", State: "up", Bridges: []string{"br0"}}, &apipb.NodeInfo{Name: "s6", State: "up", Bridges: []string{"br0"}})
}

func newDesk(t *testing.T, program string) *desk {
	t.Helper()
	f := &fake{
		hasOwner: true, plain: true, log: &changeLog{}, moreTasks: ` tasks {id: 9 operation: "stop" machine: "vWS08-DC01" state: "running"}`,
	}
	f.vms.unfinished = []*apipb.UploadInfo{{Id: "u1", Name: "half.iso", Volume: "Volume1", By: "anna"}}
	f.hasTasks.Store(true)
	for _, change := range []func(*apipb.StatusResponse){annotateVMs, withSecondSite, withPolicies, withEveryState} {
		f.change(change)
	}
	dir, err := os.MkdirTemp("", "desk") // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	asRoot := new(atomic.Bool)
	l, err := net.Listen("unix", filepath.Join(dir, "socket"))
	if err != nil {
		t.Fatal(err)
	}
	anna := func(*http.Request) (access.Caller, error) {
		return access.Caller{Role: access.Administrator, User: "anna", Owner: asRoot.Load()}.AsRoot(), nil
	}
	node := &http.Server{Handler: access.Guard(f.Services(), anna), Protocols: new(http.Protocols), ReadHeaderTimeout: time.Minute}
	node.Protocols.SetHTTP1(true)
	node.Protocols.SetUnencryptedHTTP2(true)
	go node.Serve(l)
	t.Cleanup(func() { node.Close() })
	c, s := serve(t, f)
	return &desk{t, f, f.log, c, browser(t, c, s, "anna"), s.URL, program, dir, len(f.changes), "", asRoot}
}

// restart undoes all changes to the fake cluster, and returns the requests that have made them.
func (d *desk) restart(enough int) []string {
	d.fake.mu.Lock()
	d.fake.changes = d.fake.changes[:d.changes]
	d.fake.mu.Unlock()

	return d.log.restart(enough)
}

// shellPrologue defines clusterctl. A command that asks for a confirmation gets --yes, since the user has given that in the form.
const shellPrologue = `clusterctl() {
	"$PROGRAM" --socket socket "$@" 2>errors && return
	grep -q -e 'use --yes' errors && { "$PROGRAM" --socket socket "$@" --yes; return; }
	cat errors
	return 1
}
`

// run runs a shown command, and returns its output. All secrets of a form are the same, so one file serves their placeholders.
// A CA certificate has its own file, because a form can have both.
func (d *desk) run(command string, form url.Values) (string, error) {
	secret := cmp.Or(form.Get("key"), form.Get("password"), form.Get("peer-password"), form.Get("token"), form.Get("user-data"),
		form.Get("secret"), form.Get("certificate"), form.Get("file"), form.Get("unattend"))
	for name, content := range map[string]string{"FILE": secret, "KEYS-FILE": form.Get("ssh-keys"), "CA-FILE": form.Get("ca")} {
		if err := os.WriteFile(filepath.Join(d.dir, name), []byte(content), 0o600); err != nil {
			d.t.Fatal(err)
		}
	}
	command = strings.NewReplacer(" URL", " "+shell.Quote(form.Get("url")), "=VALUE", "="+shell.Quote(cmp.Or(form.Get("setting-key"), secret)),
		" CODE", " "+shell.Quote(form.Get("code")), " LINE", " "+shell.Quote(form.Get("line")), "PUBLIC-KEY", samplePublicKey,
		"--ca-file FILE", "--ca-file CA-FILE", " NODE", " "+cmp.Or(form.Get("to"), "NODE")).Replace(command)
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", shellPrologue+command)
	cmd.Dir, cmd.Env = d.dir, append(os.Environ(), "PROGRAM="+d.program, "HOME="+d.dir)
	cmd.Stdin = strings.NewReader(secret + "\n" + secret + "\n")
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// compare checks that a command asks for the changes that a form or button has just asked for.
func (d *desk) compare(what, command string, form url.Values) {
	d.t.Helper()
	want := d.log.restart(0)
	if form.Get("do") == "source-read" { // it only reads
		if out, err := d.run(command, form); err != nil || len(want) > 0 {
			d.t.Errorf("%s has asked for %q, and %s ends with %v: %s", what, want, command, err, out)
		}
		return
	}
	if form.Get("do") == "backup-key" {
		d.compareKeys(what, command, form, want)
		return
	}
	if len(want) == 0 {
		d.t.Errorf("%s has asked for no change, so its command cannot be compared: %s", what, command)
		return
	}
	d.restart(len(want))
	out, err := d.run(command, form)
	got := d.restart(0)
	// The VMs of a selection are handled at the same time, and so are the nodes that look for updates.
	if form.Has("vm") && strings.HasPrefix(form.Get("do"), "vms-") || form.Get("do") == "update-refresh" {
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("%s shows\n\t%s\nwhich sends\n\t%s\ninstead of\n\t%s\nand ends with %v: %s", what, command, strings.Join(got, "\n\t"),
			strings.Join(want, "\n\t"), err, out)
	}
}

// compareKeys checks that a form and its command each give the user a key file, and ask the cluster for no change.
func (d *desk) compareKeys(what, command string, form url.Values, changes []string) {
	d.t.Helper()
	out, err := d.run(command, form)
	if changes = append(changes, d.restart(0)...); err != nil || len(changes) > 0 {
		d.t.Errorf("%s and its command have asked for %q, and %s ends with %v: %s", what, changes, command, err, out)
	}
	written, err := os.ReadFile(filepath.Join(d.dir, "backup.key"))
	if err != nil {
		d.t.Fatalf("%s has not written its key: %v", command, err)
	}
	_, downloaded := read(d.t, d.browser, d.url+"/job/file?id="+form.Get("form"))
	for source, file := range map[string]string{what: downloaded, command: string(written)} {
		if keys, err := backupkey.PublicOf(file); len(keys) != 1 {
			d.t.Errorf("%s gives a file with %d keys (%v), want one key", source, len(keys), err)
		}
	}
}

var shownCommand = regexp.MustCompile(`(?s)<pre>(.*?)</pre>`)

// preview returns the preview of a form, and checks that it changes nothing and shows no secret.
func (d *desk) preview(what string, form url.Values) string {
	d.t.Helper()
	form = maps.Clone(form)
	form.Set("step", "do")
	preview := send(d.t, d.browser, d.url+"/wizard/preview", form)
	if changes := d.log.restart(0); len(changes) > 0 {
		d.t.Errorf("the preview of %s has asked for %q", what, changes)
	}
	if strings.Contains(preview, samplePassword) || strings.Contains(strings.ToLower(preview), "hush") {
		d.t.Errorf("the preview of %s shows a secret: %s", what, preview)
	}
	return preview
}

// submit confirms a form, and compares it with its command. It returns the page with the refusal if the form is not accepted.
func (d *desk) submit(what string, form url.Values) (refusal string) {
	d.t.Helper()
	d.restart(0)
	form.Set("form", rand.Text())
	preview := d.preview(what, form)
	form.Set("step", "check")
	page := send(d.t, d.browser, d.url+"/wizard", form)
	shown := shownCommand.FindStringSubmatch(page)
	if shown == nil {
		return page
	}
	command := html.UnescapeString(shown[1])
	hasSecrets := secretTag.MatchString(page) || strings.Contains(preview, "fields for secrets") // their flags are not previewed
	if previewed := shownCommand.FindStringSubmatch(preview); previewed != nil && previewed[1] != shown[1] && !hasSecrets {
		d.t.Errorf("%s: the preview shows %s, and the confirmation %s", what, previewed[1], shown[1])
	}
	d.shown = command
	d.asRoot.Store(confirmAsOwner(form, page))
	defer d.asRoot.Store(false)
	if reason := formsOfOtherCalls[form.Get("do")]; reason != "" {
		d.wantValid(what, command)
		return ""
	}
	for _, m := range secretTag.FindAllStringSubmatch(page, -1) { // the plan asks for the secrets
		if !form.Has(m[1]) {
			form.Set(m[1], cmp.Or(form.Get("password"), samplesOf(m[1])[0]))
		}
	}
	form.Set("step", "do")
	page = send(d.t, d.browser, d.url+"/wizard", form)
	j := d.console.server.Jobs.Of(kit.User{Name: "anna"}, form.Get("form"))
	if j == nil {
		return page
	}
	<-j.Done
	d.compare(what, command, form)
	return ""
}

// wantValid checks that clusterctl knows the commands and their flags, without running them.
func (d *desk) wantValid(what, commands string) {
	d.t.Helper()
	const onlyParse = `clusterctl() { "$PROGRAM" --socket none --help=true "$@" >/dev/null; }` + "\n"
	if out, err := d.run(onlyParse+commands, nil); err != nil || out != "" {
		d.t.Errorf("%s shows `%s`, which ends with %v: %s", what, commands, err, out)
	}
}

var (
	secretTag = regexp.MustCompile(`<(?:input|textarea) id="f-([^"]+)" name="[^"]+" (?:type="password"|type="file"|rows)[^>]* required`)
	typedTag  = regexp.MustCompile(`<(?:input|textarea) id="f-([^"]+)"`)
	boxTag    = regexp.MustCompile(`<input type="checkbox" name="([^"]+)" value="([^"]*)"`)
	choiceTag = regexp.MustCompile(`(?s)<select id="f-([^"]+)"(.*?)</select>`)
	optionTag = regexp.MustCompile(`<option value="([^"]*)"`)
)

// variation is a change of one field. Of its alternatives, the first that the form accepts is used.
type variation struct {
	field        string
	alternatives [][]string
}

// variationsOf changes each field of a form: it chooses each option, turns each box over, types a text, and empties the field.
func variationsOf(page string, form url.Values) (all []variation) {
	for _, m := range typedTag.FindAllStringSubmatch(page, -1) {
		v := variation{field: m[1]}
		for _, text := range samplesOf(m[1]) {
			v.alternatives = append(v.alternatives, []string{text})
		}
		all = append(all, v, variation{m[1], [][]string{{""}}})
	}
	boxes := map[string]int{}
	for _, m := range boxTag.FindAllStringSubmatch(page, -1) {
		name, value := m[1], html.UnescapeString(m[2])
		if boxes[name]++; boxes[name] > 3 { // the rest of a list of VMs shows nothing new
			continue
		}
		turned := slices.DeleteFunc(slices.Clone(form[name]), func(v string) bool { return v == value })
		if len(turned) == len(form[name]) {
			turned = append(turned, value)
		}
		all = append(all, variation{name, [][]string{turned}})
	}
	for _, m := range choiceTag.FindAllStringSubmatch(page, -1) {
		options := optionTag.FindAllStringSubmatch(m[2], 5) // likewise
		for _, o := range options {
			all = append(all, variation{m[1], [][]string{{html.UnescapeString(o[1])}}})
		}
	}
	return all
}

// tryForm submits a form as a use fills it in, and then with each field changed. A use with an expected command skips
// the fields that an earlier use has changed, and every use skips such choices. It notes in varied for each field whether the form has
// accepted a change.
func (d *desk) tryForm(use formCase, varied map[string]bool) {
	status, page := read(d.t, d.browser, d.url+"/wizard?do="+use.link)
	typed, err := url.ParseQuery(use.typed)
	if status != http.StatusOK || err != nil {
		d.t.Fatalf("%s has status %d, and its input the error %v:\n%s", use.link, status, err, page)
	}
	form := untouchedForm(page)
	maps.Copy(form, typed)
	what := use.link + "&" + use.typed
	if refusal := d.submit(what, maps.Clone(form)); refusal != "" {
		d.t.Errorf("%s is refused: %s", what, faultTag.FindString(refusal))
		return
	}
	done := maps.Clone(varied)
	unchanged := d.shown
	for _, v := range variationsOf(page, form) {
		if done[v.field] && (use.command != "" || choiceOf(page, v.field) != "") {
			continue
		}
		for _, values := range v.alternatives {
			changed := maps.Clone(form)
			changed[v.field] = values
			if slices.Equal(values, form[v.field]) && (typed.Has(v.field) || len(optionTag.FindAllString(choiceOf(page, v.field), 2)) == 1) {
				varied[v.field] = true
				break
			}
			if !slices.Equal(values, form[v.field]) && d.submit(fmt.Sprintf("%s with %s=%q", what, v.field, values), changed) == "" {
				varied[v.field] = true
				d.wantFieldOfFlag(changed, v.field, changedFlags(unchanged, d.shown))
				break
			}
		}
		varied[v.field] = varied[v.field] || typed.Has(v.field)
	}
}

var faultTag = regexp.MustCompile(`<p class="field fault".*`)

// choiceOf returns the options of a field, or "" if it is not a choice.
func choiceOf(page, name string) string {
	for _, m := range choiceTag.FindAllStringSubmatch(page, -1) {
		if m[1] == name {
			return m[2]
		}
	}
	return ""
}

// formsWithoutCommand lists the forms that do nothing in the cluster, with the reason.
var formsWithoutCommand = map[string]string{"job-cancel": "it ends a job of the console, as Ctrl-C ends a command"}

// formsOfOtherCalls lists the forms whose commands are only parsed, with the reason why their requests differ.
var formsOfOtherCalls = map[string]string{
	"node-log":        "the form reads one node's log, and the command those of all",
	"image-install":   "the page has uploaded the file before, and the command does that itself",
	"support-archive": "the requests have the current time",
}

func TestFormsShowTheirOwnCommands(t *testing.T) {
	skip.UnlessSuite(t, "console")
	program := buildClusterctl(t)
	c, _ := serve(t, &fake{})
	for _, name := range slices.Sorted(maps.Keys(c.server.Wizards)) {
		if formsWithoutCommand[name] != "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			uses := usesOf(name)
			if len(uses) == 0 {
				t.Fatal("the form is not tried: add a use of it to moreForms")
			}
			d, varied := newDesk(t, program), map[string]bool{}
			if state := statesOfForms[name]; state != nil {
				d.fake.change(state)
				d.changes++ // so that restart keeps it
			}
			for _, use := range uses {
				d.tryForm(use, varied)
			}
			for field, accepted := range varied {
				if !accepted {
					t.Errorf("the form accepts no change of its field %q: add a value to samples, or a use to moreForms", field)
				}
			}
		})
	}
}

var (
	buttonForm  = regexp.MustCompile(`(?s)<form (?:method="post" action="/do"|method="get" action="/wizard" data-name).*?</form>`)
	buttonTitle = regexp.MustCompile(`title="([^"]*)"`)
	firstChoice = regexp.MustCompile(`<option[^>]*>([^<]*)`)
	anyLink     = regexp.MustCompile(`href="(/[a-z-]*(?:\?[^"#]*)?)["#]`)
	shownCode   = regexp.MustCompile(`<code>(clusterctl [^<]*)</code>`)
)

// press compares a button with the command in its tooltip. If the button leads to a confirmation, that must show the same command.
func (d *desk) press(form url.Values, command string) {
	d.t.Helper()
	what := "the button " + form.Get("act")
	d.restart(0)
	if !form.Has("do") {
		send(d.t, d.browser, d.url+"/do", form)
		d.compare(what, command, form)
		return
	}
	_, page := read(d.t, d.browser, d.url+"/wizard?"+form.Encode())
	if changes := d.restart(0); len(changes) > 0 {
		d.t.Errorf("%s has asked for %q before it was confirmed", what, changes)
	}
	if refusal := d.submit(what, untouchedForm(page)); refusal != "" {
		d.t.Errorf("%s is refused: %s", what, faultTag.FindString(refusal))
	} else if d.shown != command {
		d.t.Errorf("%s shows %s, and its confirmation %s", what, command, d.shown)
	}
}

// TestPagesShowTheirOwnCommands follows all links. It presses each button, and checks every other command that a page names.
func TestPagesShowTheirOwnCommands(t *testing.T) {
	skip.UnlessSuite(t, "console")
	d := newDesk(t, buildClusterctl(t))
	seen, pressed := map[string]bool{}, map[string]bool{}
	isNew := func(text string) bool {
		was := seen[text]
		seen[text] = true
		return !was
	}
	for todo := []string{"/"}; len(todo) > 0; todo = todo[1:] {
		_, page := read(t, d.browser, d.url+todo[0])
		for _, m := range anyLink.FindAllStringSubmatch(page, -1) {
			link := html.UnescapeString(m[1])
			kind, _, _ := strings.Cut(link, "&")
			if !strings.HasPrefix(link, "/wizard") && !strings.Contains(link, "sort=") {
				kind = link
			}
			if isNew(kind) && !strings.HasPrefix(link, "/help") { // package test checks the commands of the manual
				todo = append(todo, link)
			}
		}
		for _, button := range buttonForm.FindAllString(page, -1) {
			form, command := formOf(t, button, "action="), html.UnescapeString(buttonTitle.FindStringSubmatch(button)[1])
			if !isNew("button " + form.Get("act") + " " + command) {
				continue
			}
			if m := firstChoice.FindStringSubmatch(button); m != nil {
				form.Set("to", m[1])
			}
			pressed[form.Get("act")] = true
			d.press(form, command)
		}
		for _, m := range shownCode.FindAllStringSubmatch(page, -1) {
			if command := html.UnescapeString(m[1]); isNew(command) {
				d.wantValid(todo[0], command)
			}
		}
	}
	for name := range d.console.server.Acts {
		if !pressed[name] {
			t.Errorf("no page has the button %s: add the state in which it is shown to withEveryState", name)
		}
	}
}
