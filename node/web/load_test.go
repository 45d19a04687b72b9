package web

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/chromedp/chromedp/kb"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// fakeHistory has load with a gap, after which the disks are slow. A volume grows by 24 GiB a day.
type fakeHistory struct {
	apipbconnect.UnimplementedHistoryServiceHandler
	f *fake
}

func (h fakeHistory) History(
	_ context.Context, r *connect.Request[apipb.HistoryRequest],
) (*connect.Response[apipb.HistoryResponse], error) {
	const dayMs = 86_400_000
	span := cmp.Or(r.Msg.UntilMs, time.Now().UnixMilli()) - r.Msg.SinceMs
	res := &apipb.HistoryResponse{Kind: "vm", StepMs: r.Msg.StepMs}
	for _, step := range []int64{60_000, 600_000, 3_600_000, dayMs} {
		if res.StepMs == 0 && span/step <= 800 {
			res.StepMs = step
		}
	}
	if r.Msg.Node != "" {
		res.Kind = "node"
	} else if r.Msg.Volume != "" {
		res.Kind = "volume"
	}
	steps := span/res.StepMs + 1
	res.SinceMs = r.Msg.SinceMs - r.Msg.SinceMs%res.StepMs
	res.UntilMs = res.SinceMs + steps*res.StepMs
	gap := steps * 3 / 4
	for i := range steps - 1 {
		wave := func(mean float64) *float64 {
			return new(mean * (1 + 0.1*math.Sin(float64(i)) + 0.1*math.Sin(float64(i)/7)))
		}
		s := &apipb.HistorySample{
			AtMs: res.SinceMs + i*res.StepMs, Seconds: 60, Node: h.f.userText("WS08R2-S1"), CpuPercent: wave(45), CpuWaitPercent: wave(1),
			MemoryUsedBytes: wave(2 << 30), HostMemoryBytes: new(float64(4 << 30)), MemoryBytes: new(float64(4 << 30)), DiskLatencyMs: wave(2),
			ReadsPerSecond: wave(2800), WritesPerSecond: wave(400), ReadBytesPerSecond: wave(58 << 20), WrittenBytesPerSecond: wave(9 << 20),
			ReceivedBytesPerSecond: wave(3 << 20), SentBytesPerSecond: wave(11 << 20),
			SpaceUsedBytes: new(max(0, float64(612<<30-(steps-i)*res.StepMs/1000*(24<<30)/86_400))), SpaceBytes: new(float64(1 << 40)),
		}
		if i > gap {
			s.DiskLatencyMs, s.ReadsPerSecond = new(42.0), wave(900)
		}
		if i != gap {
			res.Samples = append(res.Samples, s)
		}
	}
	res.Markers = []*apipb.HistoryMarker{
		{AtMs: res.SinceMs + span/5, Kind: "migration", Text: "vWS08-SQL01 switched from WS08R2-S1 to WS08R2-S2"},
		{AtMs: res.SinceMs + gap*res.StepMs, Kind: "failover", Text: h.f.userText("vWS08-SQL01 moved from WS08R2-S2 to WS08R2-S1")},
	}
	return connect.NewResponse(res), nil
}

func (h fakeHistory) Slowness(
	_ context.Context, r *connect.Request[apipb.SlownessRequest],
) (*connect.Response[apipb.SlownessResponse], error) {
	at := cmp.Or(r.Msg.AtMs, time.Now().UnixMilli()) / 60_000 * 60_000
	res := &apipb.SlownessResponse{SinceMs: at, UntilMs: at + 60_000}
	check := func(resource, state string, text message.Text) {
		c := &apipb.SlownessCheck{Resource: resource, State: state}
		c.Text, c.CodedText = messagepb.Split(text)
		res.Checks = append(res.Checks, c)
	}
	if r.Msg.AtMs != 0 || r.Msg.Vm != "vWS08-SQL01" {
		res.Summary, res.CodedSummary = messagepb.Split(catalog.SlowNoCause.With(r.Msg.Vm))
		check("disks", "fine", catalog.CheckDisks.With("2.0", 3200))
	} else {
		cause, neighbour := &apipb.SlownessCause{Kind: "neighbour"}, h.f.userText("vWS08-FS01")
		cause.Text, cause.CodedText = messagepb.Split(catalog.SlowNeighbour.With(neighbour, "Volume1", 9800, int64(610<<20)))
		res.Causes, res.Volume = []*apipb.SlownessCause{cause}, "Volume1"
		res.Users = []*apipb.VolumeUser{
			{Kind: "vm", Vm: neighbour, OperationsPerSecond: 9800, BytesPerSecond: 610 << 20},
			{Kind: "vm", Vm: r.Msg.Vm, OperationsPerSecond: 1300, BytesPerSecond: 58 << 20},
		}
		cause.Remedy, cause.CodedRemedy = messagepb.Split(catalog.SlowNeighbourRemedy.With(r.Msg.Vm))
		check("disks", "slow", catalog.CheckDisks.With("42", 1300))
	}
	check("cpu", "fine", catalog.CheckCPUs.With(45, 1))
	check("memory", "fine", catalog.CheckNothingSwapped.With())
	return connect.NewResponse(res), nil
}

func TestChartsShowValuesAndLeadToAPastTime(t *testing.T) {
	c, s := serve(t, &fake{})
	b := signedIn(t, c, s)
	b.Open(s.URL + "/machine?name=vWS08-SQL01")
	b.Sees("runs on WS08R2-S1. The disks are slow.")
	b.Sees("keeps Volume1 busy, with 9800 operations")
	b.Until("find the remedy and the markers, and no markup of users", `document.querySelector('.why a[href*="do=move"]') &&
		document.querySelector(".marker.bad") && !document.querySelector("main img[src=x]")`)
	b.Run(`document.querySelector(".plot").focus(); ""`)
	cursorSays := func(text string) {
		t.Helper()
		b.Until("read "+text, `document.querySelector(".cursor text").textContent.endsWith("`+text+`")`)
	}
	b.Keys(kb.End)
	cursorSays("no data")
	b.Keys(kb.ArrowLeft)
	cursorSays("42 ms")
	b.Click(".plot", 0.25, 0.5)
	b.Sees("No measurement shows anything that slows vWS08-SQL01 down.")
	b.Until("be at a quarter of the hour", `Math.abs(Date.now() - new URLSearchParams(location.search).get("at") - 45 * 60000) < 10 * 60000`)
	b.Press("Back to now")
	b.Press("Year")
	b.Until("see 366 days", `document.querySelector(".load-card").dataset.steps === "366"`)
	b.Open(s.URL + "/volume?name=Volume1")
	b.Sees("Volume1 will be full in about 17 days")
}

func TestExportOfLoad(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "rita")
	export := s.URL + "/load/export?of=vm&name=" + url.QueryEscape(harmful) + "&range=day&format="
	if _, text := read(t, b, export+"csv"); !strings.HasPrefix(text, "time,seconds,node,cpu_percent,") || strings.Count(text, "\r\n") != 144 {
		t.Errorf("the export of a day has %d lines, want a heading and 143 steps:\n%.300s", strings.Count(text, "\r\n"), text)
	}
	has(t, b, export+"json", `"disk_latency_ms"`)
	for _, wrong := range []string{export + "html", s.URL + "/load/export?of=user&name=anna&format=csv"} {
		if status, _ := read(t, b, wrong); status != http.StatusNotFound {
			t.Errorf("%s has the status %d, want 404", wrong, status)
		}
	}
}
