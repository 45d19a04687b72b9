package load

import (
	"context"
	"math"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

const (
	// growthSpan is the time over which the growth of a volume is judged, and minGrowthDays how many of its days must be known.
	growthSpan    = 14 * day
	minGrowthDays = 4
	// Never stands for more than five years.
	Never = 5 * 365
)

// Growth is the trend of a volume's space. The zero value is unknown.
type Growth struct {
	perDay float64 // bytes
	known  bool
}

// DaysUntilFull returns how long the free bytes last, or Never.
func (g Growth) DaysUntilFull(free int64) (days int, known bool) {
	switch {
	case !g.known:
		return 0, false
	case g.perDay <= 0:
		return Never, true
	}
	return int(min(Never, math.Round(float64(max(0, free))/g.perDay))), true
}

// growthOf takes the median of the slopes between all pairs of days (the Theil-Sen estimator), so that one large import is no trend.
func growthOf(days []sample) Growth {
	days = slices.DeleteFunc(slices.Clone(days), func(s sample) bool { return s.SpaceUsedBytes == nil })
	if len(days) < minGrowthDays {
		return Growth{}
	}
	var slopes []float64
	for i, earlier := range days {
		for _, later := range days[i+1:] {
			between := float64(later.AtMs-earlier.AtMs) / float64(day.Milliseconds())
			slopes = append(slopes, (*later.SpaceUsedBytes-*earlier.SpaceUsedBytes)/between)
		}
	}
	slices.Sort(slopes)
	return Growth{slopes[len(slopes)/2], true}
}

// Growths returns the growth of each volume.
func Growths(a kit.Request) map[string]Growth {
	server, volumes := a.Server, a.Status.Volumes
	return kit.CachedForAll(server, func(ctx context.Context) map[string]Growth {
		all, client := map[string]Growth{}, historyClient(server, kit.User{Role: access.Reader})
		for _, v := range volumes {
			r := &apipb.HistoryRequest{Volume: v.Name, SinceMs: time.Now().Add(-growthSpan).UnixMilli(), StepMs: day.Milliseconds()}
			res, _ := kit.Message(client.History(ctx, connect.NewRequest(r))) // on error, the growth is unknown
			all[v.Name] = growthOf(res.GetSamples())
		}
		return all
	})
}
