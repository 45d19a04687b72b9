package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeHistory has two minutes, and a gap between them.
type fakeHistory struct {
	apipbconnect.UnimplementedHistoryServiceHandler
}

const historyBegins = 1793526300_000 // 2026-11-01 09:45 UTC

func (fakeHistory) History(_ context.Context, r *connect.Request[apipb.HistoryRequest]) (*connect.Response[apipb.HistoryResponse], error) {
	res := &apipb.HistoryResponse{
		Kind: "volume", Name: r.Msg.Volume, SinceMs: historyBegins, UntilMs: historyBegins + 180_000, StepMs: 60_000,
		Samples: []*apipb.HistorySample{
			{AtMs: historyBegins, Seconds: 60, DiskLatencyMs: new(42.5), ReadsPerSecond: new(900.0), WritesPerSecond: new(20.25)},
			{AtMs: historyBegins + 120_000, Seconds: 35, ReadsPerSecond: new(0.0), WritesPerSecond: new(0.0)},
		},
	}
	if r.Msg.Vm != "" {
		res.Kind, res.Name = "vm", r.Msg.Vm
		res.Samples[0].Node, res.Samples[1].Node = "s1", "=s2"
		res.Samples[0].CpuPercent, res.Samples[0].MemoryUsedBytes = new(21.0), new(float64(24<<30))
		res.Markers = []*apipb.HistoryMarker{{AtMs: historyBegins + 130_000, Kind: "failover", Text: "vWS08-SQL01 moved from s1 to s2"}}
	}
	return connect.NewResponse(res), nil
}

func (fakeHistory) Slowness(context.Context, *connect.Request[apipb.SlownessRequest]) (*connect.Response[apipb.SlownessResponse], error) {
	const cause = "the backup or replication of files keeps Volume1 busy, with 610 MiB a second"
	return connect.NewResponse(&apipb.SlownessResponse{
		SinceMs: historyBegins, UntilMs: historyBegins + 60_000, Summary: cause, Volume: "Volume1",
		Causes: []*apipb.SlownessCause{{Kind: "backup", Text: cause, Remedy: "schedule the backups for a quieter time"}},
		Checks: []*apipb.SlownessCheck{{Resource: "disks", State: "slow", Text: "42 ms for a request, at 920 a second"}},
		Users:  []*apipb.VolumeUser{{Kind: "backup", Vm: "files", Node: "s2", OperationsPerSecond: 150, BytesPerSecond: 610 << 20}},
	}), nil
}

func TestHistoryAsCSVHasGapsAndNoFormula(t *testing.T) {
	r := newFake(t).run(t, "load", "vm", "vWS08-SQL01", "--format", "CSV")
	lines := strings.Split(r.out, "\r\n")
	if len(lines) != 4 || lines[0] != "time,seconds,node,cpu_percent,memory_used_bytes,disk_latency_ms,reads_per_second,writes_per_second" ||
		!strings.HasSuffix(lines[1], ",60,s1,21,25769803776,42.5,900,20.25") || !strings.HasSuffix(lines[2], ",35,'=s2,,,,0,0") {
		t.Errorf("export = %+v", r)
	}
}
