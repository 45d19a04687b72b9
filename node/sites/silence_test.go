package sites

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func TestSilenceIsNotLongerThanThisNodeHasSeen(t *testing.T) {
	now := time.Now()
	peer := &pb.Peer{Id: t.Name(), Silent: "no route to host", SilentMs: now.AddDate(-7, 0, 0).UnixMilli()}
	limitAfter := func(d time.Duration) time.Duration {
		return responseLimit(withProvenSilence(1, peer, now.Add(d)), true, now.Add(d))
	}
	if got := limitAfter(0); got != askTimeout {
		t.Errorf("a silence that a clock behind has just recorded gives the limit %v, want %v", got, askTimeout)
	}
	if got := limitAfter(silenceWaited); got != lostPeerTimeout {
		t.Errorf("after %v the limit is %v, want %v", silenceWaited, got, lostPeerTimeout)
	}
	peer.SilentMs++
	if got := limitAfter(2 * silenceWaited); got != askTimeout {
		t.Errorf("a new silence gives the limit %v, want %v", got, askTimeout)
	}
}
