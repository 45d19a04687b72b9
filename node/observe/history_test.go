package observe

import (
	"math"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/internal/rpcerr"
	"quorate/node/observe/history"
)

func TestRangeOfAHistoryRequest(t *testing.T) {
	now := time.Date(2026, 12, 22, 9, 45, 30, 0, time.UTC)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	const day = 24 * time.Hour
	for _, c := range []struct {
		request *apipb.HistoryRequest
		step    time.Duration
		periods int64
		refusal string
	}{
		{request: &apipb.HistoryRequest{}, step: time.Minute, periods: 61},
		{request: &apipb.HistoryRequest{SinceMs: ago(365 * day)}, step: day, periods: 366},
		{request: &apipb.HistoryRequest{UntilMs: ago(20 * day)}, step: 10 * time.Minute, periods: 7},
		{request: &apipb.HistoryRequest{SinceMs: math.MinInt64, UntilMs: math.MaxInt64}, step: day, periods: 401},
		{request: &apipb.HistoryRequest{SinceMs: 1, UntilMs: 2}, step: time.Hour, periods: 1},
		{request: &apipb.HistoryRequest{SinceMs: ago(8 * day), StepMs: 60_000}, step: time.Minute, periods: 8*24*60 + 1},
		{request: &apipb.HistoryRequest{SinceMs: ago(9 * day), StepMs: 60_000}, refusal: "history-step-not-kept"},
		{request: &apipb.HistoryRequest{StepMs: 300_000}, refusal: "history-step-wrong"},
		{request: &apipb.HistoryRequest{SinceMs: ago(-time.Hour)}, refusal: "history-span-empty"},
	} {
		first, last, err := periodsOf(c.request, history.NewStore(""), now)
		switch {
		case c.refusal != "" || err != nil:
			if err == nil || rpcerr.TextOf(err).Code() != c.refusal {
				t.Errorf("%v: error = %v, want %q", c.request, err, c.refusal)
			}
		case first.Tier.Step() != c.step || last.Number-first.Number+1 != c.periods:
			t.Errorf("%v: %d steps of %v, want %d of %v", c.request, last.Number-first.Number+1, first.Tier.Step(), c.periods, c.step)
		}
	}
}
