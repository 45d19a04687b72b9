package web

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

const fakeToken = "quorate_FAKE"

func (fakeAccounts) TokenAdd(context.Context, *connect.Request[apipb.TokenAddRequest]) (*connect.Response[apipb.TokenAddResponse], error) {
	return connect.NewResponse(&apipb.TokenAddResponse{Secret: fakeToken}), nil
}

// finish confirms a wizard of anna, and returns the path of its result.
func finish(t *testing.T, c *Console, b *http.Client, address, link, typed string) string {
	t.Helper()
	form, _ := fillIn(t, b, address, link, typed, "check")
	form.Set("step", "do")
	page := send(t, b, address+"/wizard", form)
	j := c.server.Jobs.Of(kit.User{Name: "anna"}, form.Get("form"))
	if j == nil {
		t.Fatalf("the confirmation started no job:\n%s", page)
	}
	<-j.Done
	return "/job?id=" + url.QueryEscape(j.ID)
}

// TestTokenIsShownOnlyInItsSession matters most for a wall display, which is another session of the same user and browser.
func TestTokenIsShownOnlyInItsSession(t *testing.T) {
	c, s := serve(t, &fake{plain: true})
	maker, other := browser(t, c, s, "anna"), browser(t, c, s, "anna")
	result := finish(t, c, maker, s.URL, "token", "name=ci&role=admin")
	for _, b := range []*http.Client{maker, other} {
		_, page := read(t, b, s.URL+result)
		updates, err := b.Get(s.URL + "/live?page=" + url.QueryEscape(result))
		if err != nil {
			t.Fatal(err)
		}
		for what, text := range map[string]string{"page": page, "update": firstContent(t, updates.Body)} {
			if got, want := strings.Contains(text, fakeToken), b == maker; got != want {
				t.Errorf("the %s has the token: %v, want %v", what, got, want)
			}
		}
		updates.Body.Close()
	}
}
