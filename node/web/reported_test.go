package web

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/test/kit/skip"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// scramble reverses the English of every text that has a code.
func scramble(m proto.Message) {
	reversed := func(english string) string {
		letters := []rune(english)
		slices.Reverse(letters)
		return string(letters)
	}
	messagepb.Change(m, func(text message.Text) message.Text {
		if !text.IsCoded() {
			return text
		}
		return message.New(reversed(text.String()), text.Message())
	})
	if s, is := m.(*apipb.StatusResponse); is {
		for _, p := range s.Problems {
			p.Means, p.Remedy = reversed(p.Means), reversed(p.Remedy)
		}
	}
}

func (f *fake) sendOwnEvents(out *connect.ServerStream[apipb.Event]) error {
	for _, e := range f.events {
		e = proto.CloneOf(e)
		if f.scrambles.Load() {
			scramble(e)
		}
		if err := out.Send(e); err != nil {
			return err
		}
	}
	return nil
}

// exampleOf makes a text of an entry with one name for each value.
func exampleOf(e *message.Entry, name string) message.Text {
	return e.With(slices.Repeat([]any{name}, e.Arity())...)
}

func isEvent(e *message.Entry) bool { return e.Kind != "" && e.Means == "" }

// measurements matches the parts of a page that change with the time. A volume's speed, here in English and in Russian, depends on
// the time since the last request for it.
var measurements = regexp.MustCompile(`(?s)<section class="part (load-card|why).*?</section>` +
	`|read [^<,]+/s, written [^<,]+/s|чтение [^<,]+/с, запись [^<,]+/с`)

func TestRussianPagesDoNotDependOnEnglishSentences(t *testing.T) {
	skip.IfShort(t)
	t.Parallel()
	f := &fake{}
	f.change(func(s *apipb.StatusResponse) {
		s.Nodes[1].State = "down"
		failed := kit.GroupNamed(s, "vWS08-SQL01")
		failed.State = "failed"
		failed.Detail, failed.CodedDetail = messagepb.Split(exampleOf(catalog.VMLargerThanNodes, "7"))
	})
	paths := []string{"/", "/events", "/machine?name=vWS08-SQL01", "/node?name=WS08R2-S2"}
	for _, code := range catalog.Codes() {
		if entry := catalog.Lookup(code); isEvent(entry) && entry.Kind != "note" {
			id := len(f.events) + 1
			e := &apipb.Event{Id: uint64(id), AtMs: int64(id) * 3_600_000, Level: "warning", Kind: entry.Kind, Subject: "vWS08-SQL01"}
			e.Text, e.CodedText = messagepb.Split(exampleOf(entry, "7"))
			f.events = append(f.events, e)
			paths = append(paths, "/event?id="+strconv.Itoa(id))
		}
	}
	if len(f.events) < 200 {
		t.Fatalf("the catalogue has %d events, want at least 200", len(f.events))
	}
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	pagesIn := func(language string, paths []string, scrambled bool) (pages []string) {
		f.scrambles.Store(scrambled)
		send(t, b, s.URL+"/language", url.Values{"language": {language}})
		for _, path := range paths {
			status, page := read(t, b, s.URL+path)
			if status != http.StatusOK {
				t.Fatalf("%s has status %d:\n%s", path, status, page)
			}
			pages = append(pages, measurements.ReplaceAllString(page, ""))
		}
		return pages
	}

	if slices.Equal(pagesIn("en", paths[:2], false), pagesIn("en", paths[:2], true)) {
		t.Fatal("the English pages do not change either, so nothing was scrambled")
	}
	want := pagesIn("ru", paths, false)
	for i, got := range pagesIn("ru", paths, true) {
		if got != want[i] {
			t.Errorf("with scrambled English, %s is\n%s\nand otherwise\n%s", paths[i], got, want[i])
		}
	}
}

// remediesWithoutButton lists the commands for which the console has nothing to open, with the reason.
var remediesWithoutButton = map[string]string{
	"login": "it is for clusterctl", "console login": "it is for a user who is not signed in", "node enroll": "it runs on another server",
	"create": "the first run does that",
}

func TestEveryRemedyHasItsButton(t *testing.T) {
	c, _ := serve(t, &fake{})
	status, _ := (&fake{}).Status(t.Context(), nil)
	page := kit.Page{Lang: i18n.English, Server: c.server, Status: status.Msg, User: kit.User{Name: "anna", Role: access.Administrator}}
	found := 0
	for _, code := range catalog.Codes() {
		entry := catalog.Lookup(code)
		m := entry.Message(slices.Repeat([]any{"web"}, entry.Arity())...)
		actions := slices.DeleteFunc(catalog.English().Actions(m), func(a message.Action) bool { return remediesWithoutButton[a.Name] != "" })
		problem := &apipb.ProblemInfo{Subject: "web"}
		problem.Text, problem.CodedText = messagepb.Split(message.New(code, m))
		buttons := page.ProblemAdvice(problem).Buttons
		if len(buttons) != len(actions) {
			t.Errorf("%s has the buttons %v for the commands %+v: add an entry to remedies", code, buttons, actions)
		}
		for _, button := range buttons {
			found++
			target, _ := url.Parse(button.Path)
			_, isPage := c.server.Views[target.Path]
			_, isWizard := c.server.Wizards[target.Query().Get("do")]
			if !isPage && !isWizard && target.Path != "/" {
				t.Errorf("the button of %s leads to %s, which does not exist", code, button.Path)
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d buttons, want at least 50", found)
	}
}

var linkBackToForm = regexp.MustCompile(`href="(/wizard\?[^"]*failed=[^"]*)"`)

func TestRefusalNamesAndMarksItsField(t *testing.T) {
	c, s := serve(t, &fake{refusal: rpcerr.Invalid(catalog.MemoryAboveMaximum.Err(4096, 2048))})
	b := browser(t, c, s, "anna")
	for language, want := range map[string]string{"en": "raise that too (“", "ru": "«"} {
		send(t, b, s.URL+"/language", url.Values{"language": {language}})
		_, page := read(t, b, s.URL+"/wizard?do=machine")
		form := untouchedForm(page)
		maps.Copy(form, url.Values{"name": {"web1"}, "volume": {"Volume1"}, "step": {"do"}})
		send(t, b, s.URL+"/wizard", form)
		j := c.server.Jobs.Of(kit.User{Name: "anna"}, form.Get("form"))
		if j == nil {
			t.Fatalf("the form %v was not accepted", form)
		}
		<-j.Done
		has(t, b, s.URL+"/job?id="+j.ID, want, "!(--max-memory)")

		_, page = read(t, b, s.URL+"/job?id="+j.ID)
		link := linkBackToForm.FindStringSubmatch(page)
		if link == nil {
			t.Fatalf("the failed job has no link to its form:\n%s", page)
		}
		_, page = read(t, b, s.URL+html.UnescapeString(link[1]))
		marked := regexp.MustCompile(`id="f-([^"]+)"[^>]* aria-invalid="true"`).FindAllStringSubmatch(page, -1)
		if fault := faultTag.FindString(page); len(marked) != 1 || !strings.Contains(marked[0][1], "max") || !strings.Contains(fault, want) {
			t.Errorf("in %s the form has the error %q and marks %q, want the field of the largest memory", language, fault, marked)
		}
	}
}

var flagWithValue = regexp.MustCompile(` --([a-z][a-z0-9-]*)(=\S+| '[^']*'| [^-\s]\S*)?`)

// changedFlags returns the flags that only one of two commands has, or has with this value.
func changedFlags(before, after string) []string {
	if strings.HasPrefix(before, after+" &&\n") { // a field that only omits the last steps does not stand for their flags
		return nil
	}
	balance := map[[2]string]int{}
	for command, weight := range map[string]int{"before" + before: 1, "after" + after: -1} {
		for _, m := range flagWithValue.FindAllStringSubmatch(command, -1) {
			balance[[2]string{m[1], m[2]}] += weight
		}
	}
	var flags []string
	for use, n := range balance {
		if n != 0 {
			flags = append(flags, use[0])
		}
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}

// wantFieldOfFlag checks that an error can name and mark the field that has changed one flag of a form's command.
func (d *desk) wantFieldOfFlag(form url.Values, field string, flags []string) {
	d.t.Helper()
	if len(flags) != 1 || flags[0] == "no-wait" { // that flag follows from the number of VMs
		return
	}
	page := &kit.Page{Lang: i18n.English, Node: d.console.server.Node, User: kit.User{Name: "anna", Role: access.Administrator}}
	a, err := d.console.server.NewViewRequest(d.t.Context(), page, form)
	if err != nil {
		d.t.Fatal(err)
	}
	fields, err := d.console.server.Wizards[form.Get("do")].Fields(a, kit.Input(form))
	if err != nil {
		d.t.Fatal(err)
	}
	isNamed := func(f kit.Field) bool { return f.StandsFor(flags[0]) || f.Name == field && f.Flag != "" }
	if !slices.ContainsFunc(fields, isNamed) {
		d.t.Errorf("the field %q of %s sets --%s: give it that Flag", field, form.Get("do"), flags[0])
	}
}

func TestMistypedSizeIsRefusedInTheUsersLanguage(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	send(t, b, s.URL+"/language", url.Values{"language": {"ru"}})
	_, page := read(t, b, s.URL+"/wizard?do=machine")
	form := untouchedForm(page)
	maps.Copy(form, url.Values{"name": {"web1"}, "volume": {"Volume1"}, "memory": {"много"}, "step": {"check"}})
	if fault := faultTag.FindString(send(t, b, s.URL+"/wizard", form)); !strings.Contains(fault, "не размер") {
		t.Errorf("the form has the error %q, want one in Russian", fault)
	}
}
