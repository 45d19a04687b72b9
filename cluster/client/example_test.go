package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"

	"connectrpc.com/connect"
)

// On a node, root passes an empty path, which means DefaultSocket.
func ExampleLocal() {
	socket, stop := startFakeClusterd()
	defer stop()

	c := client.Local(socket)
	defer c.Close()
	status, err := c.Cluster.Status(context.Background(), connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil {
		log.Fatal(err)
	}
	for _, node := range status.Msg.Nodes {
		fmt.Println(node.Name, node.State)
	}
	// Output:
	// s1 up
	// s2 drained
}

// Explain gives a program the same exit statuses and messages as clusterctl.
func ExampleExplain() {
	socket, stop := startFakeClusterd()
	defer stop()

	c := client.Local(socket)
	defer c.Close()
	_, err := c.Cluster.VmStart(context.Background(), connect.NewRequest(&apipb.VmStartRequest{Name: "sql02", Wait: true}))
	status, message := client.Explain(err)
	fmt.Println(status == client.ExitNotFound, message)
	// Output: true there is no VM sql02
}

// Elsewhere, a program needs the access file that `clusterctl config export` writes.
func ExampleRemote() {
	dir, err := client.ConfigDir()
	if err != nil {
		log.Fatal(err)
	}
	config, err := client.FindConfig(dir, "ws08r2-cl01")
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.Remote(config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	events, err := c.Cluster.Events(context.Background(), connect.NewRequest(&apipb.EventsRequest{}))
	if err != nil {
		log.Print(err)
		return
	}
	defer events.Close()
	for events.Receive() {
		fmt.Println(events.Msg().Text)
	}
}

// fakeClusterd answers the calls of the examples, so that they run without a cluster.
type fakeClusterd struct {
	apipbconnect.UnimplementedClusterServiceHandler
}

func (fakeClusterd) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	return connect.NewResponse(&apipb.StatusResponse{Nodes: []*apipb.NodeInfo{{Name: "s1", State: "up"}, {Name: "s2", State: "drained"}}}), nil
}

func (fakeClusterd) VmStart(_ context.Context, r *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error) {
	return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no VM "+r.Msg.Name))
}

func startFakeClusterd() (socket string, stop func()) {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	socket = filepath.Join(dir, "clusterd.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		log.Fatal(err)
	}
	_, handler := apipbconnect.NewClusterServiceHandler(fakeClusterd{})
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	return socket, func() { server.Close(); os.RemoveAll(dir) }
}
