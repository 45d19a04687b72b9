package clusterd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// statusKeeper is a fake noded that only reports its listen address.
type statusKeeper struct {
	keeperpbconnect.UnimplementedKeeperServiceHandler
	listen string
}

func (k statusKeeper) Status(
	context.Context, *connect.Request[keeperpb.StatusRequest],
) (*connect.Response[keeperpb.StatusResponse], error) {
	return connect.NewResponse(&keeperpb.StatusResponse{Listen: k.listen}), nil
}

// answerAsNoded serves the socket of a server's noded, until the test ends or end is called.
func answerAsNoded(t *testing.T, n *Node, port int) (end func()) {
	t.Helper()
	l, err := net.Listen("unix", n.opt.KeeperSocket())
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle(keeperpbconnect.NewKeeperServiceHandler(statusKeeper{listen: fmt.Sprintf(":%d", port)}))
	srv := &http.Server{Handler: mux}
	go func() { _ = srv.Serve(l) }()
	end = func() { _ = srv.Close() }
	t.Cleanup(end)
	return end
}

// TestClusterIsFoundedWhereNodedCanServe checks that creating a cluster requires a usable noded, and that a
// refused attempt leaves nothing behind.
func TestClusterIsFoundedWhereNodedCanServe(t *testing.T) {
	n := startUnjoinedNode(t, t.TempDir())
	create := func() error {
		return n.api.CreateCluster(t.Context(), &apipb.CreateRequest{Name: "c", Quorum: "node-majority"},
			func(*apipb.Progress) error { return nil })
	}
	if err := create(); err == nil || !strings.Contains(err.Error(), "noded does not respond") {
		t.Errorf("CreateCluster without noded = %v, want an error that noded does not respond", err)
	}
	end := answerAsNoded(t, n, n.opt.KeeperPort+1)
	if err := create(); err == nil || !strings.Contains(err.Error(), "`keeper-port:` in clusterd.yaml") {
		t.Errorf("CreateCluster with noded at another port = %v, want an error that names keeper-port", err)
	}
	end()
	if n.current() != nil {
		t.Fatal("a cluster was founded although CreateCluster failed")
	}
	answerAsNoded(t, n, n.opt.KeeperPort)
	if err := create(); err != nil {
		t.Errorf("the same command again: %v", err)
	}
}
