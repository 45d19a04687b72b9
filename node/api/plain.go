package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/dryrun"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/claim"
	"quorate/node/vms"
)

const (
	// quickCall is how long the response to a started call waits for a refusal. Most come sooner, and so are errors of the request.
	quickCall = 500 * time.Millisecond
	// maxCollected limits the messages of a stream that one response has, in bytes.
	maxCollected = 64 << 20
	// The envelope of a message in a stream (Connect Protocol Reference, "Streaming-Response").
	envelopeSize, endOfStream = 5, 2
)

var errPanic = connect.NewError(connect.CodeInternal,
	errors.New("there was an internal error: check the result, and report the error with the log of clusterd on this node"))

// plainResult collects the response to a call in JSON.
type plainResult struct {
	call    protoreflect.MethodDescriptor
	header  http.Header
	status  int
	pending []byte            // the body of a call with one response, or the incomplete message of a stream
	kept    []json.RawMessage // of a stream: all messages if the call only reads, or else the last one
	size    int
	failure json.RawMessage
}

func (p *plainResult) Header() http.Header    { return p.header }
func (p *plainResult) WriteHeader(status int) { p.status = status }
func (*plainResult) Flush()                   {}

func (p *plainResult) reads() bool {
	return proto.GetExtension(p.call.Options(), apipb.E_Effect) == apipb.Effect_READS
}

func (p *plainResult) Write(b []byte) (int, error) {
	p.pending = append(p.pending, b...)
	for p.call.IsStreamingServer() && len(p.pending) >= envelopeSize {
		end := envelopeSize + int(binary.BigEndian.Uint32(p.pending[1:]))
		if len(p.pending) < end {
			break
		}
		flags, body := p.pending[0], slices.Clone(p.pending[envelopeSize:end])
		p.pending = p.pending[end:]
		switch {
		case flags&endOfStream != 0:
			var last struct{ Error json.RawMessage }
			err := json.Unmarshal(body, &last)
			p.failure = last.Error
			return len(b), err
		case !p.reads():
			p.kept = []json.RawMessage{body}
		case p.size > maxCollected:
			return 0, catalog.TooManyResponses.Err()
		default:
			p.kept, p.size = append(p.kept, body), p.size+len(body)
		}
	}
	return len(b), nil
}

// body returns the response of a call that has succeeded.
func (p *plainResult) body() []byte {
	switch {
	case !p.call.IsStreamingServer():
		return p.pending
	case p.reads():
		all, _ := json.Marshal(map[string]any{"messages": append([]json.RawMessage{}, p.kept...)}) // they are valid JSON
		return all
	case len(p.kept) == 0:
		return []byte("{}")
	}
	return p.kept[0]
}

// err returns the error of the call. The stream of a move ends without one, and has the result in its last message.
func (p *plainResult) err() error {
	failure := p.failure
	if p.status != 0 && p.status != http.StatusOK {
		failure = p.pending
	}
	if failure != nil {
		var sent struct {
			Code    connect.Code
			Message string
		}
		_ = json.Unmarshal(failure, &sent) // otherwise the code is unknown
		return connect.NewError(cmp.Or(sent.Code, connect.CodeUnknown), errors.New(sent.Message))
	}
	var last struct{ Result, Reason string }
	_ = json.Unmarshal(p.body(), &last) // other responses have other fields
	switch name := p.call.Output().Name(); {
	case p.size > maxCollected:
		return connect.NewError(connect.CodeResourceExhausted, catalog.TooManyResponses.Err())
	case name == "MigrationUpdate" && last.Result != "completed", name == "StorageUpdate" && last.Reason != "":
		return connect.NewError(connect.CodeAborted, catalog.DidNotMove.Err(message.Plain(cmp.Or(last.Reason, last.Result))))
	}
	return nil
}

// respond writes the result as that of a call with one response.
func (p *plainResult) respond(w http.ResponseWriter, r *http.Request) {
	err := p.err()
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(p.body())
	case p.failure == nil && (p.status == 0 || p.status == http.StatusOK):
		writeError(w, r, err)
	default: // the call's own error has the code of its sentence
		status := &plainResult{call: p.call, header: http.Header{}}
		writeError(status, r, err)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status.status)
		_, _ = w.Write(p.failureText())
	}
}

func (p *plainResult) failureText() []byte {
	if p.failure != nil {
		return p.failure
	}
	return p.pending
}

func writeError(w http.ResponseWriter, r *http.Request, err error) {
	_ = connect.NewErrorWriter().Write(w, r, rpcerr.WithCode(err))
}

func isPlainJSON(r *http.Request) bool {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return r.Method == http.MethodPost && kind == "application/json"
}

// plainCall reads a request in plain JSON, and returns a function that makes its call.
func plainCall(
	ctx context.Context, services http.Handler, r *http.Request, call protoreflect.MethodDescriptor,
) (func() *plainResult, error) {
	isDownload := call.Output().Name() == "FilePiece" || call.Output().Name() == "LogPiece" // its last message is not its result
	if call.IsStreamingClient() || isDownload {
		return nil, rpcerr.Invalid(catalog.CallNotPlain.Err(string(call.Name())))
	}
	inner, err := innerRequest(ctx, r, access.Procedure(r.URL.Path), call)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(inner.Body, int64(maxRequest(call))+envelopeSize+1))
	inner.Body = io.NopCloser(bytes.NewReader(body))
	inner.Header.Del("Accept-Encoding")
	inner.Header.Del("Connect-Accept-Encoding")
	return func() *plainResult {
		result := &plainResult{call: call, header: http.Header{}}
		services.ServeHTTP(result, inner)
		return result
	}, err
}

// withPlainStreams lets a client without Connect's envelopes make the calls that respond with a stream.
func withPlainStreams(services http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call protoreflect.MethodDescriptor
		if isPlainJSON(r) {
			call = dryrun.CallAt(r.URL.Path)
		}
		if call == nil || !call.IsStreamingServer() {
			services.ServeHTTP(w, r)
			return
		}
		run, err := plainCall(r.Context(), services, r, call)
		if err != nil {
			writeError(w, r, err)
			return
		}
		run().respond(w, r)
	})
}

// starts runs calls in the background, and responds with their tasks.
func (h *API) starts(services http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call := dryrun.CallAt(access.Procedure(r.URL.Path))
		if call == nil || !isPlainJSON(r) || proto.GetExtension(call.Options(), apipb.E_Effect) == apipb.Effect_READS {
			http.Error(w, "only a call that changes something can be started, with the Content-Type application/json", http.StatusNotFound)
			return
		}
		task, quick, err := h.start(services, r, call)
		switch {
		case err != nil:
			writeError(w, r, err)
		case quick != nil && quick.err() != nil:
			quick.respond(w, r)
		default:
			text, _ := protojson.Marshal(task) // fails only for invalid UTF-8, which no request can contain
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(text)
		}
	})
}

// start returns the result too, if the call has failed at once, or the cluster has refused a task. The task then has no ID.
func (h *API) start(services http.Handler, r *http.Request, call protoreflect.MethodDescriptor) (*apipb.TaskInfo, *plainResult, error) {
	m, err := h.member()
	if err != nil {
		return nil, nil, err
	}
	m.DB.View(func(s *pb.State) { err = cluster.Has(s, cluster.OutageFormat) })
	if err != nil {
		return nil, nil, rpcerr.Refused(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	run, err := plainCall(ctx, services, r, call)
	if err != nil {
		cancel()
		return nil, nil, err
	}
	var result *plainResult
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		defer context.AfterFunc(m.Ctx, cancel)()
		defer func() { // net/http recovers only the goroutine of a request, and a panic in this one would stop clusterd
			if cause := recover(); cause != nil {
				m.Log.Error("panic in a started call", zap.String("cause", fmt.Sprint(cause)), zap.Stack("stack"))
				result = &plainResult{call: call, header: http.Header{}}
				writeError(result, r, errPanic)
			}
		}()
		result = run()
	}()
	done := &apipb.TaskInfo{Operation: "call", Detail: string(call.Name()), State: "done"}
	select {
	case <-ended:
		if result.err() != nil {
			return done, result, nil
		}
	case <-time.After(quickCall):
	}
	claimed := make(chan uint64, 1)
	go func() {
		defer close(claimed)
		begin := &pb.TaskBegin{Operation: pb.Operation_OPERATION_CALL, Detail: done.Detail}
		_ = m.Agent.Claims.RunAside(context.WithoutCancel(ctx), begin, func(ctx context.Context) error { // the task has the error
			// It cannot be cancelled, because the operation would continue. That has a task of its own.
			_, _ = m.Agent.Claims.Commit(ctx)
			claimed <- claim.ID(ctx)
			<-ended
			return result.err()
		})
	}()
	if id := <-claimed; id != 0 {
		task, _, err := vms.FindTask(m, id)
		return task, nil, err
	}
	<-ended // the cluster has refused a task, so the response waits for the call
	return done, result, nil
}
