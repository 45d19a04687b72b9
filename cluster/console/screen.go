package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"github.com/coder/websocket"
	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/shell"
)

const (
	// maxScreens is how many screens and serial consoles a node joins to browsers at once.
	maxScreens = 100
	// maxInput limits a message of a browser, in bytes. The pages send long texts in pieces.
	maxInput = 64 << 10
	// pingInterval is how often a browser has to show that it is there, and pingTime how long it may take.
	pingInterval, pingTime = 20 * time.Second, time.Minute
)

// What the pages do next depends on these (RFC 6455, section 7.4.2: from 4000 on they are for private use).
const (
	closedSignedOut websocket.StatusCode = 4401
	closedForbidden websocket.StatusCode = 4403
)

// remote is a way to use a machine's guest in a page.
type remote struct {
	needs   string // a file of the libraries, which the build may have left out
	command string // what does the same in a terminal
	open    func(apipbconnect.ClusterServiceClient, context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]
}

// remotes are those ways, by the paths of their pages.
var remotes = map[string]remote{
	"/screen": {"static/lib/novnc/core/rfb.js", "vm vnc", apipbconnect.ClusterServiceClient.VmVnc},
	"/serial": {"static/lib/xterm/xterm.mjs", "vm console", apipbconnect.ClusterServiceClient.VmConsole},
}

type remoteView struct {
	Path    string // of remotes
	Machine string
	There   bool   // the libraries are in this program
	Command string // what does the same in a terminal
}

func screen(a asked) error { return a.remote("/screen") }

func serial(a asked) error { return a.remote("/serial") }

func (a asked) remote(path string) error {
	name := a.q.Get("name")
	res, err := a.api.VmShow(a.ctx, connect.NewRequest(&apipb.VmShowRequest{Name: name}))
	if err != nil {
		return err
	}
	if g := res.Msg.Group; g == nil {
		a.Health = health{Sign: "well", Title: a.T("%s is not highly available.", name)}
	} else {
		a.Health = machineHealth(a.page, g, nil)
		name = g.Name
		if g.State == "online" {
			a.Health.Acts = nil // they are on the machine's own page
		}
	}
	_, err = fs.Stat(files, remotes[path].needs)
	a.View = &remoteView{path, name, err == nil, "clusterctl " + remotes[path].command + " " + shell.Quote(name)}
	return nil
}

// policyOf is the security policy of a page: what this server sends, and nothing else.
func policyOf(path string) string {
	policy := "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'; object-src 'none'"
	switch path {
	case "/screen":
		// noVNC shows the guest's pointer, and pictures of the screen, by data: addresses.
		policy += "; img-src 'self' data:"
	case "/serial":
		// xterm.js writes its colours and sizes into <style> elements and style attributes, and has no way to
		// give them a nonce.
		policy += "; style-src 'self' 'unsafe-inline'"
	}
	return policy
}

// join joins a browser's WebSocket to the screen or serial console of a machine. The page cannot read the
// answer to a request that is refused, so it is told why when the WebSocket closes.
func (c *Console) join(to remote) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ws, err := websocket.Accept(w, r, nil) // refuses other origins
		if err != nil {
			return // it has answered
		}
		defer func() { _ = ws.CloseNow() }()
		ws.SetReadLimit(maxInput)
		u, err := c.who(r)
		if err != nil {
			_ = ws.Close(closedSignedOut, err.Error())
			return
		}
		select {
		case c.screens <- struct{}{}:
			defer func() { <-c.screens }()
		default:
			_ = ws.Close(websocket.StatusTryAgainLater, fmt.Sprintf("%d screens and serial consoles are open already", maxScreens))
			return
		}
		name := r.URL.Query().Get("name")
		c.Log.Info("somebody uses a machine in the console", zap.String("user", u.name), zap.String("machine", name), zap.String("path", r.URL.Path))
		_ = ws.Close(closing(c.carry(r, ws, u, name, to))) // the browser may have gone
	}
}

// errSignedOut means that the session has ended, or that the user was revoked, meanwhile.
var errSignedOut = errors.New("you are signed out")

// closing is what a page is told at the end.
func closing(err error) (websocket.StatusCode, string) {
	switch {
	case err == nil:
		return websocket.StatusGoingAway, ""
	case errors.Is(err, errSignedOut):
		return closedSignedOut, err.Error()
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		return closedForbidden, plain("en", err)
	}
	return websocket.StatusInternalError, plain("en", err)
}

// carry passes on data between a browser and a machine until one of them ends it. nil: the machine did.
func (c *Console) carry(r *http.Request, ws *websocket.Conn, u user, name string, to remote) error {
	ctx, end := context.WithCancelCause(r.Context())
	defer end(nil)
	stream := to.open(c.client(u), ctx)
	// The WebSocket is read and written without ctx, whose end would close it before the page is told why.
	go func() {
		for chunk := (&apipb.Chunk{Name: name}); stream.Send(chunk) == nil; { // else Receive has the reason
			_, data, err := ws.Read(r.Context())
			if err != nil {
				end(err)
				return
			}
			chunk = &apipb.Chunk{Data: data}
		}
	}()
	go c.watch(ctx, end, r)
	go ping(ctx, ws)
	for {
		chunk, err := stream.Receive()
		if err == nil {
			taken, cancel := context.WithTimeout(r.Context(), pingTime)
			if chunk.Held {
				err = ws.Write(taken, websocket.MessageText, []byte("held"))
			} else {
				err = ws.Write(taken, websocket.MessageBinary, chunk.Data)
			}
			cancel()
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// watch ends a connection when its user may no longer have it.
func (c *Console) watch(ctx context.Context, end context.CancelCauseFunc, r *http.Request) {
	for tick := time.NewTicker(liveInterval); ; {
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
		if _, err := c.who(r); err != nil {
			end(fmt.Errorf("%w: %w", errSignedOut, err))
		}
	}
}

// ping closes the WebSocket of a browser that is away, such as one on a computer that sleeps.
func ping(ctx context.Context, ws *websocket.Conn) {
	for tick := time.NewTicker(pingInterval); ; {
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
		// Without ctx, whose end would close the WebSocket before the page is told why.
		answered, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTime)
		if ws.Ping(answered) != nil {
			_ = ws.CloseNow()
		}
		cancel()
	}
}
