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
	"quorate/cluster/internal/allowance"
	"quorate/internal/shell"
)

const (
	// maxScreens limits the screens and serial consoles that a node proxies to browsers at once.
	maxScreens = 100
	// maxInput limits the size of a WebSocket message from a browser, in bytes. The pages send long texts in
	// chunks.
	maxInput = 64 << 10
	// pingInterval is the interval between WebSocket pings, and pingTime their timeout.
	pingInterval, pingTime = 20 * time.Second, time.Minute
)

// screenLimit is a user's share of maxScreens.
var screenLimit = allowance.Limit{Kind: "screens and serial consoles", PerUser: 20}

// WebSocket close codes that tell the page not to reconnect (RFC 6455, section 7.4.2: codes from 4000 are for
// private use).
const (
	closedSignedOut websocket.StatusCode = 4401
	closedForbidden websocket.StatusCode = 4403
)

// remote is a kind of access to a VM's guest from a page: screen or serial console.
type remote struct {
	needs   string // a JavaScript library file, which the build may have left out
	command string // equivalent clusterctl command
	open    func(apipbconnect.ClusterServiceClient, context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]
}

// remotes maps page paths to the kinds of guest access.
var remotes = map[string]remote{
	"/screen": {"static/lib/novnc/core/rfb.js", "vm vnc", apipbconnect.ClusterServiceClient.VmVnc},
	"/serial": {"static/lib/xterm/xterm.mjs", "vm console", apipbconnect.ClusterServiceClient.VmConsole},
}

type remoteView struct {
	Path    string // key in remotes
	Machine string
	There   bool   // the JavaScript libraries are embedded in this binary
	Allowed bool   // the user operates the VM
	Command string // equivalent clusterctl command
}

func screen(a viewRequest) error { return a.remote("/screen") }

func serial(a viewRequest) error { return a.remote("/serial") }

func (a viewRequest) remote(path string) error {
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
			a.Health.Acts = nil // the buttons are on the VM's own page
		}
	}
	_, err = fs.Stat(files, remotes[path].needs)
	a.View = &remoteView{path, name, err == nil, a.OperatesVM(res.Msg.Group.GetTags()), command(remotes[path].command, shell.Quote(name))}
	return nil
}

// screenshot serves the current screen of a VM as a PNG image.
func (c *Console) screenshot(w http.ResponseWriter, r *http.Request, u user) {
	ctx, cancel := context.WithTimeout(r.Context(), viewTime)
	defer cancel()
	res, err := message(c.client(u).VmScreenshot(ctx, connect.NewRequest(&apipb.VmScreenshotRequest{Name: r.URL.Query().Get("name")})))
	if err != nil {
		status := http.StatusNotFound
		if connect.CodeOf(err) == connect.CodePermissionDenied {
			status = http.StatusForbidden
		}
		http.Error(w, plain(langOf(r), err), status)
		return
	}
	w.Header().Set("Content-Type", "image/png")
	_, _ = w.Write(res.Png) // fails only if the browser has disconnected
}

// policyOf returns the Content-Security-Policy of a page, which allows only content from this server.
func policyOf(path string) string {
	policy := "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'; object-src 'none'"
	switch path {
	case "/screen":
		// noVNC uses data: URLs for the guest's pointer and for screen images.
		policy += "; img-src 'self' data:"
	case "/serial":
		// xterm.js writes its colours and sizes into <style> elements and style attributes, and has no way to
		// give them a nonce.
		policy += "; style-src 'self' 'unsafe-inline'"
	}
	return policy
}

// join connects a browser's WebSocket to a VM's screen or serial console. A page cannot read the response to
// a refused handshake, so errors are reported in the close frame.
func (c *Console) join(to remote) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ws, err := websocket.Accept(w, r, nil) // refuses other origins
		if err != nil {
			return // Accept has already responded
		}
		defer func() { _ = ws.CloseNow() }()
		ws.SetReadLimit(maxInput)
		u, err := c.authenticate(r)
		if err != nil {
			_ = ws.Close(closedSignedOut, err.Error())
			return
		}
		release, ok := c.contents.open.Take(screenLimit, u.name)
		if !ok {
			_ = ws.Close(websocket.StatusTryAgainLater,
				fmt.Sprintf("you have %d %s open on this node, the limit for a user: close one of them", screenLimit.PerUser, screenLimit.Kind))
			return
		}
		defer release()
		select {
		case c.screens <- struct{}{}:
			defer func() { <-c.screens }()
		default:
			_ = ws.Close(websocket.StatusTryAgainLater, fmt.Sprintf("%d screens and serial consoles are open already", maxScreens))
			return
		}
		name := r.URL.Query().Get("name")
		c.Log.Info("guest console opened in the web console", zap.String("user", u.name), zap.String("machine", name),
			zap.String("path", r.URL.Path))
		_ = ws.Close(closeReason(c.relay(r, ws, u, name, to))) // the browser may have disconnected
	}
}

// errSignedOut means that the session ended, or the user was revoked, during the connection.
var errSignedOut = errors.New("you are signed out")

// closeReason returns the WebSocket close code and reason for err.
func closeReason(err error) (websocket.StatusCode, string) {
	switch {
	case err == nil:
		return websocket.StatusGoingAway, ""
	case errors.Is(err, errSignedOut):
		return closedSignedOut, err.Error()
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		return closedForbidden, plain("en", err)
	case connect.CodeOf(err) == connect.CodeResourceExhausted:
		return websocket.StatusTryAgainLater, plain("en", err)
	}
	return websocket.StatusInternalError, plain("en", err)
}

// relay copies data between a browser and a VM until either side closes. It returns nil if the VM closed the
// stream.
func (c *Console) relay(r *http.Request, ws *websocket.Conn, u user, name string, to remote) error {
	ctx, end := context.WithCancelCause(r.Context())
	defer end(nil)
	stream := to.open(c.client(u), ctx)
	// Do not use ctx for the WebSocket: its cancellation would close the socket before the reason is sent.
	go func() {
		for chunk := (&apipb.Chunk{Name: name}); stream.Send(chunk) == nil; { // if Send fails, Receive returns the reason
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

// watch cancels a connection when its user is no longer signed in.
func (c *Console) watch(ctx context.Context, end context.CancelCauseFunc, r *http.Request) {
	for tick := time.NewTicker(liveInterval); ; {
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
		if _, err := c.authenticate(r); err != nil {
			end(fmt.Errorf("%w: %w", errSignedOut, err))
		}
	}
}

// ping closes the WebSocket of an unresponsive browser, for example on a sleeping computer.
func ping(ctx context.Context, ws *websocket.Conn) {
	for tick := time.NewTicker(pingInterval); ; {
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
		// Do not use ctx: its cancellation would close the WebSocket before the reason is sent.
		answered, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTime)
		if ws.Ping(answered) != nil {
			_ = ws.CloseNow()
		}
		cancel()
	}
}
