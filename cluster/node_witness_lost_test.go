package cluster

import (
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestLostWitnessIsReportedOnce checks that each loss of the witness causes one event, even across a leader
// change.
func TestLostWitnessIsReportedOnce(t *testing.T) {
	d := newDB(t)
	told := func(w *WitnessWatch, at time.Duration, host uint64) bool {
		cmd := w.Step(t0.Add(at), d.State(), host, "its LUN is gone")
		if cmd != nil {
			d.must(cmd)
		}
		return cmd != nil
	}
	var first, next WitnessWatch
	if told(&first, 0, 1) || told(&first, time.Second, 0) || told(&first, witnessLostAfter, 0) {
		t.Fatal("a takeover is reported as a loss of the witness")
	}
	if !told(&first, time.Second+witnessLostAfter, 0) || told(&first, time.Minute, 0) {
		t.Fatal("the loss of the witness is not reported exactly once")
	}
	if e := d.State().Events[len(d.State().Events)-1]; e.Level != Error || !strings.HasSuffix(e.Text, "its LUN is gone") {
		t.Fatalf("newest event = %v, want an error with the reason", e)
	}
	if told(&next, time.Minute, 0) || told(&next, 2*time.Minute, 0) {
		t.Fatal("the next leader reports the loss again")
	}
	d.must(&pb.Command{
		Kind: &pb.Command_WitnessHosted{WitnessHosted: &pb.WitnessHosted{Node: 1, Generation: 9, Voter: d.State().Quorum.WitnessVoter}},
	})
	if told(&next, 3*time.Minute, 1) || told(&next, 4*time.Minute, 0) || !told(&next, 5*time.Minute, 0) {
		t.Fatal("a second loss of the witness is not reported")
	}
}
