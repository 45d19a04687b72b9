package web

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"connectrpc.com/connect"
	"github.com/coder/websocket"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
)

// chunks is the stream of a screen or a serial console.
type chunks = connect.BidiStream[apipb.Chunk, apipb.Chunk]

// VmVnc serves the screen of a real VM, if the test has one.
func (f *fake) VmVnc(ctx context.Context, s *chunks) error { return f.guest(ctx, s, "vnc") }

// VmConsole serves the serial console of a real VM, if the test has one.
func (f *fake) VmConsole(ctx context.Context, s *chunks) error { return f.guest(ctx, s, "serial") }

func (f *fake) guest(ctx context.Context, s *chunks, socket string) error {
	first, err := s.Receive()
	if err != nil {
		return err
	}
	switch {
	case first.Name == "vWS08-WEB01":
		return connect.NewError(connect.CodeFailedPrecondition, errors.New(`"vWS08-WEB01" does not run`))
	case first.Name == "vWS08-FS01": // another program holds this console until the client sends input
		if err := s.Send(&apipb.Chunk{Held: true}); err != nil {
			return err
		}
		_, err := s.Receive()
		return err
	case f.sockets == "":
		return echo(s, access.CallerOf(ctx).User)
	}
	conn, err := net.Dial("unix", filepath.Join(f.sockets, socket))
	if err != nil {
		return err
	}
	defer conn.Close()
	go func() {
		defer conn.Close()
		for {
			c, err := s.Receive()
			if err != nil {
				return
			}
			if _, err := conn.Write(c.Data); err != nil {
				return
			}
		}
	}()
	for buf := make([]byte, 32<<10); ; {
		n, err := conn.Read(buf)
		if err != nil {
			return nil //nolint:nilerr // the machine has ended
		}
		if err := s.Send(&apipb.Chunk{Data: buf[:n]}); err != nil {
			return err
		}
	}
}

// echo is a guest that greets the user, echoes its input, and exits on "bye".
func echo(s *chunks, user string) error {
	for said := "hello " + user; ; {
		if err := s.Send(&apipb.Chunk{Data: []byte(said)}); err != nil {
			return err
		}
		c, err := s.Receive()
		if err != nil || string(c.Data) == "bye" {
			return err
		}
		said = string(c.Data)
	}
}

// dial opens the WebSocket of a page, from an origin.
func dial(t *testing.T, b *http.Client, address, origin string) (*websocket.Conn, *http.Response, error) {
	t.Helper()
	ws, res, err := websocket.Dial(t.Context(), address,
		&websocket.DialOptions{HTTPClient: b, HTTPHeader: http.Header{"Origin": {origin}}}) //nolint:bodyclose // it needs not be closed
	if err == nil {
		t.Cleanup(func() { _ = ws.CloseNow() })
	}
	return ws, res, err
}

// hears reads until the WebSocket closes, and returns the data and the close reason.
func hears(t *testing.T, ws *websocket.Conn) (text string, why websocket.CloseError) {
	t.Helper()
	for {
		_, data, err := ws.Read(t.Context())
		if err != nil {
			if !errors.As(err, &why) {
				t.Errorf("WebSocket Read = %v, want a close error with a reason", err)
			}
			return text, why
		}
		text += string(data)
	}
}

func TestBrowserIsJoinedToTheMachine(t *testing.T) {
	c, s := serve(t, &fake{})
	oleg := browser(t, c, s, "oleg")
	rita := browser(t, c, s, "rita")
	eve := browser(t, c, s, "eve")
	for name, test := range map[string]struct {
		by      *http.Client
		machine string
		says    []string
		text    string
		code    websocket.StatusCode
		why     string
	}{
		"an operator": {
			oleg, "vWS08-SQL01",
			[]string{"one", strings.Repeat("x", inputLimit), "bye"},
			"hello oleg" + "one" + strings.Repeat("x", inputLimit),
			websocket.StatusGoingAway, "",
		},
		"a large message":        {oleg, "vWS08-SQL01", []string{strings.Repeat("x", inputLimit+1)}, "", websocket.StatusMessageTooBig, ""},
		"the second":             {oleg, "vWS08-FS01", []string{"x"}, "held", websocket.StatusGoingAway, ""},
		"a machine that is off":  {oleg, "vWS08-WEB01", nil, "", websocket.StatusInternalError, `"vWS08-WEB01" does not run`},
		"a reader":               {rita, "vWS08-SQL01", nil, "", forbiddenCode, "is not allowed for reader rita"},
		"a user who was revoked": {eve, "vWS08-SQL01", nil, "", signedOutCode, ""},
		"nobody":                 {s.Client(), "vWS08-SQL01", nil, "", signedOutCode, ""},
	} {
		for _, page := range []string{"/screen", "/serial"} {
			ws, _, err := dial(t, test.by, s.URL+page+"/data?name="+test.machine, s.URL)
			if err != nil {
				t.Fatalf("%s: dialing %s: %v, want success", name, page, err)
			}
			ws.SetReadLimit(-1)
			for _, text := range test.says {
				if err := ws.Write(t.Context(), websocket.MessageBinary, []byte(text)); err != nil {
					t.Errorf("%s: writing to %s: %v, want success", name, page, err)
				}
			}
			text, why := hears(t, ws)
			if !strings.HasPrefix(text, test.text) || why.Code != test.code || !strings.Contains(why.Reason, test.why) {
				t.Errorf("%s, %s: received %.60q, then %v; want prefix %.60q, then code %v with %q",
					name, page, text, why, test.text, test.code, test.why)
			}
		}
	}
	if _, res, err := dial(t, oleg, s.URL+"/screen/data?name=vWS08-SQL01", "https://example.com"); err == nil || res == nil ||
		res.StatusCode != http.StatusForbidden {
		t.Errorf("WebSocket from another origin = %v, %v, want status 403", res, err)
	}
	// A slot is released shortly after the browser sees the close.
	for taken := range screensOfNode {
		select {
		case c.server.Slots("screens and serial consoles", screensOfNode) <- struct{}{}:
		case <-time.After(time.Minute):
			t.Fatalf("%d screen slots were not released within a minute", screensOfNode-taken)
		}
	}
}

// TestPageSaysWhyThereIsNoScreen checks that the page gives the reason and the equivalent command.
func TestPageSaysWhyThereIsNoScreen(t *testing.T) {
	c, s := serve(t, &fake{})
	for path, command := range map[string]string{"/screen": "clusterctl vm vnc vWS08-SQL01", "/serial": "clusterctl vm console vWS08-SQL01"} {
		address := s.URL + path + "?name=vWS08-SQL01"
		if _, text := read(t, browser(t, c, s, "rita"), address); !strings.Contains(text, "that needs the role operator") ||
			strings.Contains(text, "/static"+path+".js") {
			t.Errorf("%s for a reader: want a note about the operator role and no script, got:\n%s", path, text)
		}
		c.server.Files = fstest.MapFS{}
		oleg := browser(t, c, s, "oleg")
		_, text := read(t, oleg, address)
		c.server.Files = fstest.MapFS{"static/lib/novnc/core/rfb.js": {}, "static/lib/xterm/xterm.mjs": {}}
		_, strange := read(t, oleg, s.URL+path+"?name="+url.QueryEscape(harmful))

		if want := `data-url="` + path + `/data?name=%3cimg%20src%3dx`; !strings.Contains(strange, want) {
			t.Errorf("%s: %s is not in\n%s", path, want, strange)
		}
		if !strings.Contains(text, "<code>"+command+"</code>") || strings.Contains(text, "/static"+path+".js") {
			t.Errorf("%s without the libraries: want the command %q and no script, got:\n%s", path, command, text)
		}
	}
}

// TestOpenScreenEndsWithTheSession checks that an open screen closes when its user's session ends.
func TestOpenScreenEndsWithTheSession(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	at, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	b.Jar.SetCookies(at, []*http.Cookie{
		{Name: cookie, Value: sign(secret, session{User: "anna", Ends: time.Now().Add(2 * time.Second).Unix()}), Path: "/", Secure: true},
	})
	ws, _, err := dial(t, b, s.URL+"/screen/data?name=vWS08-SQL01", s.URL)
	if err != nil {
		t.Fatal(err)
	}
	if text, why := hears(t, ws); text != "hello anna" || why.Code != signedOutCode {
		t.Errorf("received %q, then %v; want \"hello anna\", then signedOutCode", text, why)
	}
}

func TestScreenLimit(t *testing.T) {
	c, s := serve(t, &fake{})
	for range screensOfNode {
		c.server.Slots("screens and serial consoles", screensOfNode) <- struct{}{}
	}
	ws, _, err := dial(t, browser(t, c, s, "anna"), s.URL+"/screen/data?name=vWS08-SQL01", s.URL)
	if err != nil {
		t.Fatal(err)
	}
	if _, why := hears(t, ws); why.Code != websocket.StatusTryAgainLater {
		t.Errorf("screen above the limit was closed with %v, want StatusTryAgainLater", why)
	}
}

// The limits of a node, and the codes with which it closes a WebSocket. The scripts and the manual rely on them.
const (
	screensOfNode                      = 100
	inputLimit                         = 64 << 10
	signedOutCode websocket.StatusCode = 4401
	forbiddenCode websocket.StatusCode = 4403
)
