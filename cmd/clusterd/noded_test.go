package main

import (
	"context"
	"net"
	"net/http"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// idle is a fake noded of a server that belongs to no cluster.
type idle struct {
	keeperpbconnect.UnimplementedKeeperServiceHandler
}

func (idle) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	return connect.NewResponse(&keeperpb.StatusResponse{}), nil
}

// serveFakeNoded serves noded's socket in a run directory. A cluster cannot be created without it.
func serveFakeNoded(t *testing.T, run string) {
	t.Helper()
	l, err := net.Listen("unix", run+"/noded.sock")
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle(keeperpbconnect.NewKeeperServiceHandler(idle{}))
	srv := &http.Server{Handler: mux}
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
}
