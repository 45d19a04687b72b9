package vms

import (
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

func TestUsageHistoryHasGapsAndForgetsDeletedVMs(t *testing.T) {
	var h usageHistory
	groups, begin := []*apipb.GroupInfo{{Name: "web"}}, time.Unix(6000*60, 0)
	for _, minute := range []int64{1, 2, 9, 10} {
		usage := map[string]*apipb.VmUsageInfo{"web": {Use: &apipb.Use{CpuMilli: 100 * minute}}}
		h.add(begin.Add(time.Duration(minute)*time.Minute), usage, groups)
	}
	const want = "M9.5 90.0L10.0 90.0L20.0 80.0M89.5 10.0L90.0 10.0L100.0 0.0"
	if got := curvePath(h.all["web"].hour, metricCPU, 1000, 6010, 10, 1); got != want {
		t.Errorf("path = %s, want %s", got, want)
	}
	if day := h.all["web"].day; len(day) != 1 || day[0].metrics[metricCPU] != 550 {
		t.Errorf("samples of the day = %v, want one with the mean, 550", day)
	}
	h.add(begin.Add(time.Hour), nil, nil)
	if len(h.all) > 0 {
		t.Errorf("history after the VM was deleted = %v, want none", h.all)
	}
}
