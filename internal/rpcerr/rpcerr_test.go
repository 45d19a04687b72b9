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
	server := httptest.NewServer(connect.NewUnaryHandler("/test/Call",
		func(context.Context, *connect.Request[emptypb.Empty]) (*connect.Response[emptypb.Empty], error) {
			return nil, sent
		}))
	defer server.Close()
	client := connect.NewClient[emptypb.Empty, emptypb.Empty](server.Client(), server.URL+"/test/Call")
	_, err := client.CallUnary(t.Context(), connect.NewRequest(&emptypb.Empty{}))
	return fmt.Errorf("s2: %w", err)
}

func TestReasonReachesTheCaller(t *testing.T) {
	for _, c := range []struct {
		name string
		sent error
		want Reason
	}{
		{"any message", WithReason(connect.CodeUnavailable, NoLUN, errors.New("reworded")), NoLUN},
		{"the message of another reason", WithReason(connect.CodeUnavailable, NoLUN, errors.New("is not a step")), NoLUN},
		{"a released clusterd", errors.New(`probe x: "load" is not a step; the steps are close`), UnknownStep},
		{"a released noded", errors.New("the SAN says that this LUN does not exist: it was deleted"), NoLUN},
		{"no reason", Refusedf("the path is lost"), ""},
	} {
		err := overTheWire(t, c.sent)
		for _, reason := range []Reason{NoLUN, UnknownStep} {
			if got := HasReason(err, reason); got != (reason == c.want) {
				t.Errorf("%s: HasReason(%v, %s) = %v, want %v", c.name, err, reason, got, !got)
			}
		}
	}
}
