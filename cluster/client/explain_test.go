package client

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// endingDaemon calls end in the middle of each request.
type endingDaemon struct {
	apipbconnect.UnimplementedClusterServiceHandler
	end func() error
}

func (d *endingDaemon) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	return nil, d.end()
}

func (d *endingDaemon) LiveMigrate(
	_ context.Context, _ *connect.Request[apipb.LiveMigrateRequest], out *connect.ServerStream[apipb.MigrationUpdate],
) error {
	out.Send(&apipb.MigrationUpdate{})
	return d.end()
}

func TestEndOfClusterdIsNotCalledAnInterruption(t *testing.T) {
	calls := map[string]func(*Client) error{
		"a call": func(c *Client) error {
			_, err := c.Cluster.Status(t.Context(), connect.NewRequest(&apipb.StatusRequest{}))
			return err
		},
		"a stream": func(c *Client) error {
			stream, err := c.Cluster.LiveMigrate(t.Context(), connect.NewRequest(&apipb.LiveMigrateRequest{}))
			if err != nil {
				return err
			}
			for stream.Receive() {
			}
			return stream.Err()
		},
	}
	for name, call := range calls {
		for _, how := range []string{"killed", "stopped"} {
			daemon, mux := &endingDaemon{}, http.NewServeMux()
			mux.Handle(apipbconnect.NewClusterServiceHandler(daemon))
			server := &http.Server{Handler: mux, Protocols: new(http.Protocols)}
			server.Protocols.SetHTTP1(true)
			server.Protocols.SetUnencryptedHTTP2(true)
			daemon.end = func() error {
				if how == "killed" {
					server.Close()
				}
				return context.Canceled
			}
			l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
			if err != nil {
				t.Fatal(err)
			}
			go server.Serve(l)
			c := Local(l.Addr().String())
			err = call(c)
			if status, text := Explain(err); status != ExitFailed || text != connectionLost {
				t.Errorf("clusterd is %s during %s: %v is explained as %q with status %d, want the lost connection", how, name, err, text, status)
			}
			c.Close()
			server.Close()
		}
	}
}

func TestEnoughVotesAreNotCalledNoQuorum(t *testing.T) {
	err := connect.NewError(connect.CodeUnavailable, nil)
	detail, _ := connect.NewErrorDetail(&apipb.QuorumLost{Have: 3, Needed: 2, Total: 3})
	err.AddDetail(detail)
	if status, text := Explain(err); status != ExitNoQuorum || !strings.Contains(text, "has not reached a leader yet") {
		t.Errorf("3 of 3 votes are explained as %q with status %d, want that no leader was reached, with status 5", text, status)
	}
}
