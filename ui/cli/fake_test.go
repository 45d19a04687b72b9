package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/cli/kit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fake is a clusterd that returns canned responses.
type fake struct {
	apipbconnect.UnimplementedClusterServiceHandler
	apipbconnect.UnimplementedNodeServiceHandler
	socket string

	mu    sync.Mutex
	err   error // if set, every call returns this error
	stale bool  // no quorum: Status returns stale data
	moved *apipb.MigrationUpdate
	check []*apipb.Check
	asked []string // every request received, as text
	hang  bool     // calls never return
	// drained holds the successive drain states of s1. disarmed is set if the cluster is disarmed.
	drained  []*apipb.DrainInfo
	disarmed *apipb.DisarmInfo
	// quarantined makes s1 quarantined.
	quarantined bool
	updateFails bool
	// failoverWait is the wait for a witness on a share, in the status and in each plan.
	failoverWait string
	// stopped holds the responses to the next VmStop calls; the last one repeats. off is a VM that has shut
	// down.
	stopped []*apipb.VmStopResponse
	off     *apipb.GroupInfo
	// shops adds a resource group to the status. resource is the last ResourceSet request.
	shops    bool
	resource *apipb.ResourceSetRequest
	// bothUp makes both s1 and s2 up.
	bothUp bool
	// started is the response to VmStart. If it is nil, the response has only the group.
	started *apipb.VmStartResponse
	// tagged adds taggedVMs to the status.
	tagged bool
}

// newFake starts a fake clusterd on its own socket.
func newFake(t *testing.T) *fake {
	t.Helper()
	f := &fake{socket: filepath.Join(t.TempDir(), "s"), moved: moveDone, check: checks}
	mux := http.NewServeMux()
	opt := connect.WithInterceptors(f)
	mux.Handle(apipbconnect.NewClusterServiceHandler(f, opt))
	mux.Handle(apipbconnect.NewNodeServiceHandler(f, opt))
	mux.Handle(apipbconnect.NewAccountServiceHandler(fakeAccounts{}, opt))
	mux.Handle(apipbconnect.NewRecordServiceHandler(fakeRecord{}, opt))
	mux.Handle(apipbconnect.NewSpaceServiceHandler(fakeSpace{}, opt))
	mux.Handle(apipbconnect.NewRehearsalServiceHandler(fakeRehearsals{}, opt))
	mux.Handle(apipbconnect.NewHistoryServiceHandler(fakeHistory{}, opt))
	mux.Handle(apipbconnect.NewRemovalServiceHandler(fakeRemovals{}, opt))
	mux.Handle(apipbconnect.NewHealthServiceHandler(fakeHealth{}, opt))
	mux.Handle(apipbconnect.NewNotificationServiceHandler(f, opt))
	mux.Handle(apipbconnect.NewQuotaServiceHandler(fakeQuotas{}, opt))
	mux.Handle(apipbconnect.NewUploadServiceHandler(&cannedUploads{}, opt))
	serveOnSocket(t, f.socket, mux)
	return f
}

func serveOnSocket(t *testing.T, socket string, mux *http.ServeMux) {
	t.Helper()
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	p := new(http.Protocols)
	p.SetHTTP1(true)
	p.SetUnencryptedHTTP2(true)
	s := &http.Server{Handler: mux, Protocols: p}
	var served sync.WaitGroup
	served.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() { s.Close(); served.Wait() })
}

// result is the outcome of a clusterctl run.
type result struct {
	out, err string
	status   int
}

func (f *fake) run(t *testing.T, args ...string) result {
	t.Helper()
	return f.runWith(t.Context(), strings.NewReader(""), args...)
}

func (f *fake) runWith(ctx context.Context, in io.Reader, args ...string) result {
	var out, errs bytes.Buffer
	a := kit.NewApp(in, &out, &errs)
	a.Zone = time.UTC
	a.Now = func() time.Time { return time.UnixMilli(0) }
	status := execute(ctx, a, append([]string{"--socket", f.socket}, args...))
	return result{out.String(), errs.String(), status}
}

func (f *fake) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fake) answer(ctx context.Context, what any) error {
	f.mu.Lock()
	if m, ok := what.(proto.Message); ok {
		f.asked = append(f.asked, strings.TrimSpace(fmt.Sprintf("%s %v", m.ProtoReflect().Descriptor().Name(), m)))
	}
	err, hang := f.err, f.hang
	f.mu.Unlock()
	if hang {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

// WrapUnary implements connect.Interceptor.
func (f *fake) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if err := f.answer(ctx, r.Any()); err != nil {
			return nil, err
		}
		return next(ctx, r)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (f *fake) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (f *fake) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, c connect.StreamingHandlerConn) error {
		if err := f.answer(ctx, nil); err != nil {
			return err
		}
		return next(ctx, c)
	}
}

// VmConsole sends a greeting and echoes its input until it receives "bye".
func (f *fake) VmConsole(_ context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
	return echo(s, "console of ")
}

// VmVnc sends a greeting and echoes its input until it receives "bye".
func (f *fake) VmVnc(_ context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
	return echo(s, "screen of ")
}

func echo(s *connect.BidiStream[apipb.Chunk, apipb.Chunk], greeting string) error {
	first, err := s.Receive()
	if err != nil {
		return err
	}
	if first.Name == "vWS08-DC01" {
		return s.Send(&apipb.Chunk{Held: true})
	}
	if first.Name != "vWS08-SQL01" {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%q does not run", first.Name))
	}
	if err := s.Send(&apipb.Chunk{Data: []byte(greeting + first.Name + "\n")}); err != nil {
		return err
	}
	for {
		c, err := s.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.Send(c); err != nil {
			return err
		}
		if bytes.Contains(c.Data, []byte("bye")) {
			return nil
		}
	}
}
