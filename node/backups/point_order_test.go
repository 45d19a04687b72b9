package backups

import (
	"slices"
	"testing"
	"time"
)

func TestPointFromTheFutureIsNotTheLatest(t *testing.T) {
	var points []stored
	for _, p := range []struct {
		id, directory string
		year          int
	}{{"ahead", "web", 2031}, {"later", "web", 2026}, {"other", "sql", 2027}} {
		at := time.Date(p.year, 1, 1, 0, 0, 0, 0, time.UTC)
		points = append(points, stored{ID: p.id, Time: at, directory: p.directory})
	}
	setOrder(points)
	slices.SortStableFunc(points, func(a, b stored) int { return a.order.Compare(b.order) })
	if got := []string{points[0].ID, points[1].ID, points[2].ID}; !slices.Equal(got, []string{"ahead", "later", "other"}) {
		t.Errorf("the order is %q, want ahead, later and other", got)
	}
}
