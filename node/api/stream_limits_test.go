package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/member"
	"quorate/node/servers"
	"quorate/test/kit/wait"
)

type unjoinedNode struct{ servers.Node }

func (unjoinedNode) Joined() (*member.Member, error) { return nil, nil }

func TestStreamsAreLimitedForEachUser(t *testing.T) {
	const procedure = apipbconnect.ClusterServiceVmVncProcedure
	screen := connect.NewBidiStreamHandler(procedure, func(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
		err := s.Send(&apipb.Chunk{})
		<-ctx.Done()
		return err
	}, connect.WithInterceptors(streamLimits{New(Config{Node: unjoinedNode{}})}))
	connectAs := func(caller access.Caller) func(context.Context) error {
		s := httptest.NewUnstartedServer(access.Guard(screen, func(*http.Request) (access.Caller, error) { return caller, nil }))
		s.EnableHTTP2 = true
		s.StartTLS()
		t.Cleanup(func() {
			s.CloseClientConnections()
			s.Close()
		})
		return func(ctx context.Context) error {
			stream := apipbconnect.NewClusterServiceClient(s.Client(), s.URL).VmVnc(ctx)
			_ = stream.Send(&apipb.Chunk{}) // Receive returns the error
			_, err := stream.Receive()
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { _ = stream.CloseResponse() })
			return nil
		}
	}
	oleg := connectAs(access.Caller{Role: access.Operator, User: "oleg"})
	root := connectAs(access.Caller{Role: access.Root})
	first, closeFirst := context.WithCancel(t.Context())
	defer closeFirst()
	for range screenLimit.PerUser {
		if err, rootErr := oleg(first), root(t.Context()); err != nil || rootErr != nil {
			t.Fatalf("screens within the limit = %v and %v, want nil", err, rootErr)
		}
	}
	if err := oleg(t.Context()); connect.CodeOf(err) != connect.CodeResourceExhausted || !strings.Contains(err.Error(), "32 screens") {
		t.Errorf("screen above the limit = %v, want ResourceExhausted with the limit", err)
	}
	if err := root(t.Context()); err != nil {
		t.Errorf("another screen of root = %v, want nil", err)
	}
	if err := connectAs(access.Caller{Role: access.Operator, User: "anna"})(t.Context()); err != nil {
		t.Errorf("another user's screen = %v, want nil", err)
	}
	closeFirst()
	wait.For(t, "a closed screen is no longer counted", func() bool { return oleg(t.Context()) == nil })
}
