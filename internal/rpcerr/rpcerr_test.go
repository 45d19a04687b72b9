package rpcerr

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/emptypb"
)

// overTheWire returns the error that a client receives if the handler returns sent.
func overTheWire(t *testing.T, sent error) error {
	server := httptest.NewTestServer(t, connect.NewUnaryHandler("/test/Call",
		func(context.Context, *connect.Request[emptypb.Empty]) (*connect.Response[emptypb.Empty], error) {
			return nil, sent
		}))
	client := connect.NewClient[emptypb.Empty, emptypb.Empty](server.Client(), "http://s2/test/Call")
	_, err := client.CallUnary(t.Context(), connect.NewRequest(&emptypb.Empty{}))
	return fmt.Errorf("s2: %w", err)
}

func TestReasonReachesTheCaller(t *testing.T) {
	for _, c := range []struct {
		name string
		sent error
		want bool
	}{
		{"any message", WithReason(connect.CodeUnavailable, NoLUN, errors.New("reworded")), true},
		{"another reason", WithReason(connect.CodeUnavailable, "other", errors.New("reworded")), false},
		{"no reason", Refusedf("the path is lost"), false},
	} {
		err := overTheWire(t, c.sent)
		if got := HasReason(err, NoLUN); got != c.want {
			t.Errorf("%s: HasReason(%v, NoLUN) = %v, want %v", c.name, err, got, c.want)
		}
	}
}
