package api

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/dryrun"
	"quorate/cluster/trust"
	"quorate/internal/rpcerr"
	"quorate/internal/secret"
	"quorate/node/member/handler"
	"quorate/node/observe/record"
	"quorate/node/preview"
	"quorate/node/servers"
)

// startedAfter is the duration from which a call also gets an entry while it runs. Its node may fail before it ends.
const startedAfter = 2 * time.Second

// recording is an interceptor that adds each call of a user to the record, unless the .proto says why not. A call of another node
// is a part of one that was recorded where the user made it.
type recording struct{ h *API }

// isRecorded reports whether a call, with its first request if that is known, gets an entry.
func isRecorded(call protoreflect.MethodDescriptor, caller access.Caller, request proto.Message) bool {
	effect := proto.GetExtension(call.Options(), apipb.E_Effect).(apipb.Effect)
	if effect != apipb.Effect_EFFECT_UNSPECIFIED || caller.Role != access.Root && !caller.IsUser() {
		return false
	}
	return request == nil || !dryrun.IsCheck(request) && !readsMigrationSettings(request)
}

// readsMigrationSettings reports whether a request is a MigrationSet without a setting, which is the only way to read them.
func readsMigrationSettings(request proto.Message) bool {
	return proto.Equal(request, &apipb.MigrationSetRequest{}) ||
		proto.Equal(request, &apipb.MigrationSetRequest{Options: &apipb.MigrationOptions{}})
}

// recordedCall is a call in progress. A nil one is not recorded.
type recordedCall struct {
	recorder *record.Recorder
	secrets  []string
	timer    *time.Timer

	mu    sync.Mutex
	entry *apipb.RecordEntry // nil after the end
}

// beginRecording reads the request at once, because the handler may change it.
func (h *API) beginRecording(
	call protoreflect.MethodDescriptor, caller access.Caller, address string, request proto.Message,
) *recordedCall {
	if !isRecorded(call, caller, request) {
		return nil
	}
	e := &apipb.RecordEntry{Type: record.Call, Action: string(call.Name()), User: caller.AskedBy(h.conf.Server.Opt.Name)}
	switch {
	case caller.Role == access.Root && !caller.Owner && caller.Browser == "":
		e.Via = record.ViaSocket
	case caller.Browser != "":
		e.Via, e.Address = record.ViaConsole, record.HostOf(caller.Browser)
	default:
		e.Via, e.Address = record.ViaAPI, record.HostOf(address)
	}
	c := &recordedCall{recorder: h.conf.Record, entry: e}
	if request != nil {
		record.SetRequest(e, withoutEnrolmentLines(request))
		c.secrets = secret.Values(request)
	}
	c.timer = time.AfterFunc(startedAfter, c.noteStarted)
	return c
}

// withoutEnrolmentLines hides the secrets in the list of a request's nodes. A line stays valid if the call fails.
func withoutEnrolmentLines(request proto.Message) proto.Message {
	if named, has := request.(interface{ GetNodes() []string }); !has || !slices.ContainsFunc(named.GetNodes(), trust.IsLine) {
		return request
	}
	request = proto.Clone(request)
	nodes := request.(interface{ GetNodes() []string }).GetNodes()
	for i, spec := range nodes {
		nodes[i] = servers.ServerNameOf(spec)
	}
	return request
}

func (c *recordedCall) noteStarted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != nil {
		started := proto.CloneOf(c.entry)
		started.Outcome = record.Started
		c.recorder.Add(started)
	}
}

func (c *recordedCall) end(err error) {
	if c == nil {
		return
	}
	c.timer.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry.Outcome = record.OK
	if err != nil {
		err = handler.WithErrorCode(err)
		c.entry.Outcome = outcomeOf(connect.CodeOf(err))
		record.SetText(c.entry, rpcerr.TextOf(err), c.secrets)
	}
	c.recorder.Add(c.entry)
	c.entry = nil
}

func outcomeOf(code connect.Code) string {
	switch code {
	case connect.CodeInvalidArgument, connect.CodeNotFound, connect.CodeAlreadyExists, connect.CodeFailedPrecondition,
		connect.CodePermissionDenied, connect.CodeUnauthenticated, connect.CodeResourceExhausted:
		return record.Refused
	default:
		return record.Failed
	}
}

// WrapUnary implements connect.Interceptor.
func (r recording) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		if preview.Active(ctx) {
			return next(ctx, request)
		}
		call := r.h.beginRecording(request.Spec().Schema.(protoreflect.MethodDescriptor), access.CallerOf(ctx), request.Peer().Addr,
			request.Any().(proto.Message))
		res, err := next(ctx, request)
		call.end(err)
		return res, err
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (recording) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (r recording) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if preview.Active(ctx) {
			return next(ctx, conn)
		}
		recorded := &recordedConn{StreamingHandlerConn: conn, h: r.h, caller: access.CallerOf(ctx)}
		err := next(ctx, recorded)
		recorded.begin(nil) // if no request was read
		recorded.call.end(err)
		return err
	}
}

// recordedConn begins the entry of a stream with its first request.
type recordedConn struct {
	connect.StreamingHandlerConn
	h      *API
	caller access.Caller
	once   sync.Once
	call   *recordedCall
}

func (c *recordedConn) begin(request proto.Message) {
	c.once.Do(func() {
		c.call = c.h.beginRecording(c.Spec().Schema.(protoreflect.MethodDescriptor), c.caller, c.Peer().Addr, request)
	})
}

// Receive implements connect.StreamingHandlerConn.
func (c *recordedConn) Receive(msg any) error {
	err := c.StreamingHandlerConn.Receive(msg)
	if err == nil {
		c.begin(msg.(proto.Message))
	}
	return err
}

// recordedServices also records the calls that access.Guard refuses, whose requests are never read.
type recordedServices struct {
	http.Handler
	h *API
}

// NoteRefusal is called by access.Guard.
func (s recordedServices) NoteRefusal(r *http.Request, caller access.Caller, refusal error) {
	if call := dryrun.CallAt(strings.TrimPrefix(r.URL.Path, access.StartPrefix)); call != nil {
		s.h.beginRecording(call, caller, r.RemoteAddr, nil).end(refusal)
	}
}
