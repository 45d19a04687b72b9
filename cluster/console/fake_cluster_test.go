package console

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"quorate/cluster/api/apipb"
)

// fixedResponses are the responses to the calls for which the fake has no method, in protobuf's text format. TEXT
// stands for a text of a user, and WHEN for a time.
var fixedResponses = map[protoreflect.Name]string{
	"TaskList": `
		tasks {id: 4 operation: "migration" machine: "vWS08-DC01" detail: "to WS08R2-S1" state: "done" by: "oleg"
			begun_ms: 1795516672500 ended_ms: WHEN}
		tasks {id: 5 operation: "checkpoint" machine: "vWS08-FS01" state: "failed" reason: TEXT begun_ms: WHEN ended_ms: WHEN}
		tasks {id: 7 operation: "backup" machine: "vWS08-SQL01" detail: "to nas" state: "running" done: 10737418240 total: 42949672960
			percent: 25 begun_ms: WHEN}
		tasks {id: 8 operation: "clone" machine: "vWS08-WEB01" state: "running" by: "anna" begun_ms: WHEN}`,
	"TaskCancel": `state: "cancelled"`,
	"BackupScheduleList": `
		schedules {name: "nightly" target: "nas" every: "1d" window: "22:00-05:00" time_zone: "Europe/Berlin" keep: "7d,4w" next_ms: WHEN
			except: "vWS08-WEB01"}
		schedules {name: "databases" target: "nas" every: "1h" window: "always" time_zone: "UTC" keep: "24h" next_ms: WHEN
			machines: "vWS08-SQL01" tags: TEXT}`,
	"BackupScheduleSet": "", "BackupScheduleRemove": "", "BackupTargetSet": "", "BackupTargetRemove": "", "BackupRemove": "",
	"BackupRun": `jobs {id: 9}`, "BackupFetch": `archived: ["p1", "p2"]`,
	"ReplicaPoints": `points {id: "r1" at_ms: 1795516381000 consistency: "frozen" stored: 12884901888}
		points {id: "r2" at_ms: WHEN consistency: "crash" stored: 8388608}`,
	"ReplicaEnable": `machine: "vWS08-DC01" peer: "site-b"`, "ReplicaDisable": "", "ReplicaSync": "",
	"PeerSet": "", "PeerRemove": "", "PeerConfirm": "",
	"TrashList": `keep_ms: 604800000
		entries {id: "t1" volume: "Volume1" kind: "deleted" machine: "vWS08-OLD" at_ms: WHEN expires_ms: 1796121481000 bytes: 21474836480}
		entries {id: "t2" volume: "Volume1" kind: "disk" machine: "vWS08-DC01" disk: TEXT at_ms: WHEN expires_ms: 1796121481000 bytes: 1048576}`,
	"TrashRestore": `name: "vWS08-OLD" entry {kind: "deleted" at_ms: WHEN}`, "TrashSet": "",
}

// recordAndRespond records each request, and responds to the calls in fixedResponses.
func (f *fake) recordAndRespond(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		method, _ := r.Spec().Schema.(protoreflect.MethodDescriptor)
		if request, is := r.Any().(proto.Message); is && method.Name() != "Status" {
			f.keepRequest(method.Name(), request)
		}
		res, err := next(ctx, r)
		text, fixed := fixedResponses[method.Name()]
		if !fixed || connect.CodeOf(err) != connect.CodeUnimplemented {
			return res, err
		}
		if method.Name() == "TaskList" && !f.hasTasks {
			text = ""
		}
		text = strings.NewReplacer("TEXT", fmt.Sprintf("%q", f.userText("shop")), "WHEN", fmt.Sprint(pointMs)).Replace(text)
		response := dynamicpb.NewMessage(method.Output())
		return connect.NewResponse(response), prototext.Unmarshal([]byte(text), response)
	}
}

func (f *fake) keepRequest(call protoreflect.Name, request proto.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.requests == nil {
		f.requests = map[protoreflect.Name]proto.Message{}
	}
	f.requests[call] = request
}

// lastRequest returns the latest request of a call, or nil.
func (f *fake) lastRequest(call string) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests[protoreflect.Name(call)]
}

// withSecondSite pairs the fake with a cluster to which it sends one VM, and from which it receives another.
func withSecondSite(s *apipb.StatusResponse) {
	s.Peers = []*apipb.PeerInfo{
		{Name: "site-b", Addresses: []string{"10.2.0.1", "10.2.0.2"}, Volume: "Volume1", Sent: 1, Received: 1, Bandwidth: 6_250_000},
	}
	s.Replicas = []*apipb.ReplicaInfo{
		{Machine: protected, Peer: "site-b", Role: "primary", State: "current", Point: "r2", LagMs: 42_000, EveryMs: 300_000, KeepMs: 86_400_000},
		{
			Machine: "crm", Peer: "site-b", Role: "standby", State: "current", Point: "r2", PointMs: pointMs, LagMs: 95_000,
			EveryMs: 300_000, KeepMs: 86_400_000,
		},
	}
}

func (f *fake) ReplicaFailover(
	_ context.Context, r *connect.Request[apipb.ReplicaFailoverRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	f.keepRequest("ReplicaFailover", r.Msg)
	return out.Send(&apipb.ReplicaUpdate{Done: true, Machine: r.Msg.Machine})
}

func (f *fake) ReplicaTest(
	_ context.Context, r *connect.Request[apipb.ReplicaTestRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	f.keepRequest("ReplicaTest", r.Msg)
	return out.Send(&apipb.ReplicaUpdate{Done: true, Machine: r.Msg.NewName})
}

func (f *fake) BackupVerify(
	_ context.Context, r *connect.Request[apipb.BackupVerifyRequest], out *connect.ServerStream[apipb.BackupUpdate],
) error {
	f.keepRequest("BackupVerify", r.Msg)
	return out.Send(&apipb.BackupUpdate{Done: true})
}
