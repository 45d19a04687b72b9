package agent

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestFirstTargetIsPreparedAlone checks that other migrations wait until the first target is ready, but only
// for a limited time and not while a copy is in progress.
func TestFirstTargetIsPreparedAlone(t *testing.T) {
	for _, c := range []struct {
		name    string
		takes   time.Duration
		copying bool
		want    time.Duration
	}{
		{"it is ready", 3 * time.Second, false, 3 * time.Second},
		{"it hangs", time.Hour, false, firstTargetWait},
		{"another is copied", time.Hour, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f firstTarget
				began := time.Now()
				ready := f.begin(t.Context(), false, wallClock{}.Wait)
				time.AfterFunc(c.takes, func() { ready(); ready() })
				f.begin(t.Context(), c.copying, wallClock{}.Wait)()
				if took := time.Since(began); took != c.want {
					t.Errorf("the second one waited for %v, want %v", took, c.want)
				}
				time.Sleep(c.takes)
				f.begin(t.Context(), false, wallClock{}.Wait)() // becomes the first target again
				if f.ready != nil {
					t.Error("a first target is still registered although none is being prepared")
				}
			})
		})
	}
}
