package web

import (
	"html"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"quorate/ui/console/kit"
)

// formOf returns the values of the first form on the page that contains text.
func formOf(t *testing.T, page, text string) url.Values {
	t.Helper()
	for form := range strings.SplitSeq(page, "<form") {
		if form, _, _ = strings.Cut(form, "</form>"); strings.Contains(form, text) {
			values := url.Values{}
			for _, m := range hidden.FindAllStringSubmatch(form, -1) {
				values.Add(m[1], html.UnescapeString(m[2]))
			}
			return values
		}
	}
	t.Fatalf("no form on the page contains %q:\n%s", text, page)
	return nil
}

// TestNoClickIsDoneTwice checks that neither a double click nor a request repeated to another node executes
// an action twice.
func TestNoClickIsDoneTwice(t *testing.T) {
	f := &fake{large: 2}
	c, s := serve(t, f)
	_, other := serve(t, f)
	b := browser(t, c, s, "anna")
	_, page := read(t, b, s.URL+"/machine?name=vWS08-SQL01")
	click := formOf(t, page, "Live migrate to the best node")
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			if res, err := b.PostForm(s.URL+"/do", click); err == nil {
				res.Body.Close()
			}
		})
	}
	all.Wait()
	if text := send(t, b, other.URL+"/do", click); !strings.Contains(text, "so nothing more was done") {
		t.Errorf("repeating a click on another node: want \"so nothing more was done\", got:\n%s", text)
	}

	confirmed := formOf(t, send(t, b, s.URL+"/wizard", url.Values{
		"do": {"machine"}, "step": {"check"}, "name": {"web1"}, "os": {"linux"}, "volume": {"Volume1"}, "memory": {"1 GiB"}, "cpus": {"1"},
		"disk": {"1 GiB"},
	}), "Do it")
	confirmed.Set("step", "do")
	send(t, b, s.URL+"/wizard", confirmed)
	<-c.server.Jobs.Of(kit.User{Name: "anna"}, confirmed.Get("form")).Done
	if text := send(t, b, other.URL+"/wizard", confirmed); !strings.Contains(text, "There is a VM or group web1 already") {
		t.Errorf("repeating a wizard on another node: want a refusal because web1 exists, got:\n%s", text)
	}
	if want := []string{
		`anna moves vWS08-SQL01 to ""`, "anna creates web1 with 1024 MiB, 1 processors, 1073741824 bytes and ",
	}; !slices.Equal(f.done(), want) {
		t.Errorf("requests to the cluster = %q, want %q", f.done(), want)
	}
}

// TestButtonLeadsBackToTheConsole checks that a button never redirects outside the console.
func TestButtonLeadsBackToTheConsole(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for back, want := range map[string]string{
		"/machine?name=web": "/machine?name=web", `/\example.com`: "/", "//example.com/nodes": "/nodes", "": "/",
	} {
		res, err := b.PostForm(s.URL+"/do", url.Values{"act": {"start"}, "on": {"web"}, "back": {back}})
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if got := res.Header.Get("Location"); got != want {
			t.Errorf("redirect for back=%q is %q, want %q", back, got, want)
		}
	}
}
