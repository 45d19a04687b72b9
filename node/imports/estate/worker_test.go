package estate

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
)

func TestVolumeThatIsAwayHoldsUpOnlyItsOwnVMs(t *testing.T) {
	for start, want := range map[string]string{
		startNever:     "[1 0s 3 0s 0 5m0s 2 5m0s]",
		startAfterCopy: "[1 30s 3 30s 0 5m30s 2 5m30s]",
	} {
		synctest.Test(t, func(t *testing.T) {
			m := member.New(&agent.Agent{ID: &trust.Identity{NodeID: 1}, DB: localdb.New(), Ctx: t.Context()})
			m.DB.View(func(s *pb.State) {
				direct := map[uint64]*pb.VolumeStatus{1: {State: "direct"}}
				s.Volumes = map[string]*pb.Volume{"away": {}, "gone": {}, "here": {Status: direct}}
			})
			w := &worker{m: m, run: &pb.EstateImport{Start: start}}
			for _, volume := range []string{"away", "here", "gone", "here"} {
				w.run.Items = append(w.run.Items, &pb.EstateItem{Choice: &pb.EstateChoice{Volume: volume}})
			}
			began := time.Now()
			var turns []any
			for at := w.nextItem(m.Ctx); at >= 0; at = w.nextItem(m.Ctx) {
				turns = append(turns, at, time.Since(began))
				w.run.Items[at].Imported = true
			}
			if got := fmt.Sprint(turns); got != want {
				t.Errorf("with the start %q the VMs and their times are %s, want %s", start, got, want)
			}
		})
	}
}
