package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

func TestVerdictFollowsTheClusterOnEveryKindOfPage(t *testing.T) {
	skip.UnlessSuite(t, "console")
	for _, path := range []string{"/machines", "/wizard?do=machine"} {
		f := &fake{plain: true}
		c, s := serve(t, f)
		b := signedIn(t, c, s)
		b.Open(s.URL + path)
		verdictIs := func(word string) {
			t.Helper()
			b.Until("see "+word+" on "+path, `document.title.startsWith("`+word+` · ") &&
				[...document.querySelectorAll(".badge")].filter(e => e.checkVisibility())
					.map(e => e.querySelector("strong").textContent) == "`+word+`"`)
		}
		verdictIs("Healthy")
		f.change(func(s *apipb.StatusResponse) { s.Nodes[1].State = "down" })
		verdictIs("WS08R2-S2 is down")
		b.Until("see the flag of the nodes", `document.querySelector("#flag-node .bad")`)
		s.Listener.Close()
		s.CloseClientConnections()
		verdictIs("No connection")
	}
}

func TestSearchSuggests(t *testing.T) {
	c, s := serve(t, &fake{large: 62})
	has(t, browser(t, c, s, "anna"), s.URL+"/suggest?find=NEW+V", "/wizard?do=machine")
	has(t, browser(t, c, s, "rita"), s.URL+"/suggest?find=new+v", "!/wizard")
	has(t, browser(t, c, s, "rita"), s.URL+"/suggest?find=onerror", "&lt;img", "!<img")
	b := signedIn(t, c, s)
	b.Run(`document.querySelector(".search input").focus(); ""`)
	b.Keys("m-061")
	b.Until("get suggestions", `document.querySelector("#suggestions:not([hidden]) a")?.textContent.includes("vm-0610")`)
	b.Keys(kb.ArrowDown + kb.ArrowDown + kb.Enter)
	b.Sees("vm-0611 runs on")
}

func signInAgain(b *chromium.Browser, c *Console, user string) {
	b.Sees("clusterctl console login")
	code, _ := c.Issue(access.Caller{Role: access.Administrator, User: user}, "s1")
	b.Fill("Code", code)
	b.Press("Sign in")
}

func TestNothingTypedIsLost(t *testing.T) {
	c, s := serve(t, &fake{plain: true})
	b := chromium.Start(t, chromium.Options{Hosts: []string{"127.0.0.1"}})
	b.Open(s.URL + "/wizard?do=machine")
	signInAgain(b, c, "anna")
	hasName := func(when string) {
		t.Helper()
		b.Until("find the name "+when, `document.readyState === "complete" && document.querySelector("#f-name")?.value === "shop"`)
	}
	b.Fill("Name", "shop") // the link has led to its form
	b.Press("Next")
	b.Until("see the plan", `document.querySelector("button[value=do]")`)
	b.Run(`history.back(); ""`)
	hasName("after Back")

	b.Run(`fetch("/signout", { method: "POST" }).then(() => "")`)
	b.Press("Next")
	signInAgain(b, c, "anna")
	hasName("after the session has ended")
}

func TestDestinationStaysInTheConsole(t *testing.T) {
	c, _ := serve(t, &fake{})
	for asked, want := range map[string]string{
		"/machine?name=a+b": "/machine?name=a+b", "//example.com/machines": "/", "https://example.com/machines": "/machines",
		"/\\example.com": "/", "/signout": "/", "/machines?x=\r\nSet-Cookie:": "/", "": "/",
	} {
		r := httptest.NewRequest(http.MethodPost, "/signin", nil)
		r.AddCookie(&http.Cookie{Name: "__Host-quorate-destination", Value: url.QueryEscape(asked)})
		if got := c.server.TakeDestination(httptest.NewRecorder(), r); got != want {
			t.Errorf("the destination %q leads to %q, want %q", asked, got, want)
		}
	}
}

func TestAllErrorsOfAFormAreShownAtOnce(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	_, page := read(t, b, s.URL+"/wizard?do=machine")
	form := untouchedForm(page)
	form.Set("step", "check")
	form.Set("cpus", "many")
	page = send(t, b, s.URL+"/wizard", form)
	for _, want := range []string{"2 fields need a correction", `id="e-name"`, `id="e-cpus"`} {
		if !strings.Contains(page, want) {
			t.Errorf("the form lacks %q:\n%s", want, page)
		}
	}
}
