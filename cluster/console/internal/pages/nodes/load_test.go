package nodes

import (
	"strings"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/ui"
)

// TestRecords checks that records keep an hour by the minute and a day in steps, and drop stale series.
func TestRecords(t *testing.T) {
	var r records
	info := &apipb.BalanceInfo{Nodes: []*apipb.NodeLoad{
		{Node: "WS08R2-S1", Known: true, Load: &apipb.LoadResponse{Used: &apipb.Use{CpuMilli: 4000, MemoryMib: 12 << 10}}},
	}}
	now := time.Unix(1_800_000_000, 0)
	for i := range 3 * 24 * 60 {
		r.add(now.Add(time.Duration(i)*time.Minute), info)
	}
	s := r.all["node/WS08R2-S1"]
	if len(s.hour) != ui.HourSamples || len(s.day) != ui.DaySamples {
		t.Errorf("got %d samples for the hour and %d for the day, want %d and %d", len(s.hour), len(s.day), ui.HourSamples, ui.DaySamples)
	}
	charts := r.charts(&ui.Page{}, "node/WS08R2-S1", 16, 24<<10)
	if len(charts) != 2 || charts[0].CPUNow != "25\u00a0%" || charts[0].MemoryNow != "50\u00a0%" ||
		!strings.HasSuffix(charts[0].CPU, "100.0,75.0") {
		t.Errorf("charts = %+v, want two charts at 25 %% CPU and 50 %% memory", charts)
	}
	info.Nodes[0].Node = "WS08R2-S2"
	r.add(now.Add(5*24*time.Hour), info)
	if r.all["node/WS08R2-S1"] != nil || r.all["node/WS08R2-S2"] == nil {
		t.Error("want the records of a node that has been gone for a day dropped, and those of another kept")
	}
}
