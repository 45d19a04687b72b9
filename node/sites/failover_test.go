package sites

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func TestOnlyAForcedFailoverFromALostPeerWaitsBriefly(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	silentFor := func(d time.Duration) *pb.Peer {
		return &pb.Peer{Silent: "no route to host", SilentMs: now.Add(-d).UnixMilli()}
	}
	for name, c := range map[string]struct {
		peer   *pb.Peer
		forced bool
		want   time.Duration
	}{
		"lost":                {silentFor(silenceWaited), true, lostPeerTimeout},
		"silent for a moment": {silentFor(silenceWaited - time.Second), true, askTimeout},
		"clock set back":      {silentFor(-time.Hour), true, askTimeout},
		"reachable":           {&pb.Peer{}, true, askTimeout},
		"planned":             {silentFor(time.Hour), false, askTimeout},
	} {
		if got := responseLimit(c.peer, c.forced, now); got != c.want {
			t.Errorf("%s: the limit is %v, want %v", name, got, c.want)
		}
	}
}
