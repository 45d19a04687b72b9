package web

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

func TestOneUserCannotTakeAllLivePages(t *testing.T) {
	c, s := serve(t, &fake{})
	live := func(b *http.Client) *http.Response {
		res, err := b.Get(s.URL + "/live") //nolint:bodyclose // at the test's end
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { res.Body.Close() })
		return res
	}
	rita := browser(t, c, s, "rita")
	pages := make(chan *http.Response)
	for range livePagesOfNode {
		go func() { pages <- live(rita) }()
	}
	refusal := ""
	for range livePagesOfNode {
		if res := <-pages; res.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(res.Body)
			refusal = string(text)
		}
	}
	if !strings.Contains(refusal, "the limit for a user: close some of them") {
		t.Errorf("refusal of one user's pages = %q, want the limit and the remedy", refusal)
	}
	if res := live(browser(t, c, s, "anna")); res.StatusCode != http.StatusOK {
		t.Errorf("another user's page gets %s, want updates", res.Status)
	}
}

func TestOneUserCannotTakeAllScreens(t *testing.T) {
	c, s := serve(t, &fake{})
	open := func(b *http.Client) error {
		ws, _, err := dial(t, b, s.URL+"/screen/data?name=vWS08-SQL01", s.URL)
		if err == nil {
			_, _, err = ws.Read(t.Context())
		}
		return err
	}
	oleg := browser(t, c, s, "oleg")
	var err error
	for i := 0; i < screensOfNode && err == nil; i++ {
		err = open(oleg)
	}
	if websocket.CloseStatus(err) != websocket.StatusTryAgainLater || !strings.Contains(err.Error(), "the limit for a user") {
		t.Errorf("one user's last screen = %v, want a refusal that names the limit", err)
	}
	if err := open(browser(t, c, s, "anna")); err != nil {
		t.Errorf("another user's screen = %v, want nil", err)
	}
}

const livePagesOfNode = 200
