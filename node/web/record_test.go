package web

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeRecord has a call and an event whose texts are markup.
type fakeRecord struct {
	apipbconnect.UnimplementedRecordServiceHandler
}

func (fakeRecord) RecordSearch(
	_ context.Context, _ *connect.Request[apipb.RecordSearchRequest], out *connect.ServerStream[apipb.RecordEntry],
) error {
	const markup = "<script>alert(1)</script>"
	for _, e := range []*apipb.RecordEntry{
		{Position: "0-1-1-1", AtMs: 1, Type: "call", Action: "VmStop", User: markup, Via: "console", Arguments: markup, Outcome: "refused"},
		{Position: "0-1-0-0", AtMs: 1, Type: "event", Action: "note", Text: markup, Outcome: "info"},
	} {
		if err := out.Send(e); err != nil {
			return err
		}
	}
	return nil
}
