package cli

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeRecord has an entry of each type, one of them with texts that would control a terminal or a spreadsheet.
type fakeRecord struct {
	apipbconnect.UnimplementedRecordServiceHandler
}

func (fakeRecord) RecordSearch(
	_ context.Context, r *connect.Request[apipb.RecordSearchRequest], out *connect.ServerStream[apipb.RecordEntry],
) error {
	web := []*apipb.ObjectInfo{{Kind: "vm", Name: "web"}}
	entries := []*apipb.RecordEntry{
		{Type: "sign-in", Action: "password", User: "anna", Via: "console", Address: "192.0.2.7", Node: "s1", Outcome: "ok"},
		{Type: "event", Action: "note", User: "anna", Outcome: "info", Text: "=1+1\x1b[2J;@x"},
		{Type: "call", Action: "VmStop", User: "root@s1", Via: "socket", Node: "s1", Objects: web, Arguments: `{"name":"web"}`, Outcome: "ok"},
		{Type: "call", Action: "VmStart", User: "bob", Via: "api", Address: "192.0.2.8", Node: "s2", Outcome: "refused", Text: "no role"},
	}
	for i, e := range entries {
		e.Origin, e.Sequence, e.AtMs = 0xabc, uint64(i+1), 1_790_000_000_000+int64(i)*1000
	}
	if r.Msg.NewestFirst {
		slices.Reverse(entries)
	}
	for _, e := range entries {
		if err := out.Send(e); err != nil {
			return err
		}
	}
	return nil
}

var fakeSyslog = &apipb.SyslogInfo{Server: "logs.example.com:6514", Ca: "CN=Example CA"}

func (fakeRecord) RecordShow(context.Context, *connect.Request[apipb.RecordShowRequest]) (*connect.Response[apipb.RecordInfo], error) {
	return connect.NewResponse(&apipb.RecordInfo{KeepDays: 400, MaxSize: 512 << 20, Syslog: fakeSyslog, Nodes: []*apipb.RecordOnNode{
		{Node: "s1", Entries: 4, Size: 2048, OldestMs: 1_790_000_000_000, Unsent: 2, SyslogFault: "the server does not respond"},
		{Node: "s2", Fault: "the system disk does not respond"},
	}}), nil
}

func (fakeRecord) RecordSet(_ context.Context, r *connect.Request[apipb.RecordSetRequest]) (*connect.Response[apipb.RecordInfo], error) {
	return connect.NewResponse(&apipb.RecordInfo{KeepDays: uint32(r.Msg.GetKeepDays()), MaxSize: r.Msg.GetMaxSize()}), nil
}

func (fakeRecord) SyslogSet(_ context.Context, r *connect.Request[apipb.SyslogSetRequest]) (*connect.Response[apipb.SyslogInfo], error) {
	return connect.NewResponse(&apipb.SyslogInfo{Server: r.Msg.Server, Fingerprint: r.Msg.GetFingerprint()}), nil
}

func (fakeRecord) SyslogTest(
	context.Context, *connect.Request[apipb.SyslogTestRequest],
) (*connect.Response[apipb.SyslogTestResponse], error) {
	return connect.NewResponse(&apipb.SyslogTestResponse{Results: []*apipb.SyslogTestResult{{Node: "s1"}, {Node: "s2"}}}), nil
}

func (fakeRecord) SyslogRemove(context.Context, *connect.Request[apipb.SyslogRemoveRequest]) (*connect.Response[apipb.SyslogInfo], error) {
	return connect.NewResponse(fakeSyslog), nil
}
