package qmp

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"
)

func TestDirtyRateSamplesLargeVMsThinly(t *testing.T) {
	for gib, want := range map[int64]int64{0: 4096, 16: 4096, 256: 256, 2048: 128} {
		var got atomic.Int64
		f := serve(t, greeting, func(r fakeRequest) string {
			result := `{"status": "measured", "dirty-rate": 7}`
			switch r.Execute {
			case "query-memory-size-summary":
				result = fmt.Sprintf(`{"base-memory": %d, "plugged-memory": %[1]d}`, gib<<29)
			case "calc-dirty-rate":
				var args map[string]int64
				if err := json.Unmarshal(r.Args, &args); err != nil {
					t.Error(err)
				}
				got.Store(args["sample-pages"])
			}
			return fmt.Sprintf(`{"return": %s, "id": %s}`, result, r.ID)
		})
		rate, err := dial(t, f, time.Minute).DirtyRate(t.Context(), time.Second)
		if err != nil || rate != 7<<20 || got.Load() != want {
			t.Errorf("%d GiB: DirtyRate = %d, %v with %d pages per GiB; want 7 MiB/s with %d", gib, rate, err, got.Load(), want)
		}
	}
}
