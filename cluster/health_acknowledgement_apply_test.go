package cluster

import (
	"fmt"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

func TestOnlyAFullListDropsExpiredAcknowledgements(t *testing.T) {
	d := newDB(t)
	forAnHour := func(problem string, at time.Duration) *pb.Command {
		known := &pb.Acknowledgement{Problem: problem, Why: "planned", ForMs: time.Hour.Milliseconds()}
		return &pb.Command{AtMs: at.Milliseconds(), Kind: &pb.Command_Acknowledge{Acknowledge: known}}
	}
	expect := func(want int) {
		t.Helper()
		if got := len(d.State().Acknowledgements); got != want {
			t.Fatalf("%d acknowledgements are stored, want %d", got, want)
		}
	}
	for i := range maxAcknowledgements {
		d.must(forAnHour(fmt.Sprint(i), time.Minute))
	}
	d.refusedAs(forAnHour("new", time.Minute), catalog.TooManyAcknowledgements.With(maxAcknowledgements))
	d.must(forAnHour("0", 2*time.Hour)) // it replaces one
	expect(maxAcknowledgements)
	d.must(forAnHour("new", 2*time.Hour))
	expect(2)
	d.must(&pb.Command{Kind: &pb.Command_AcknowledgementRemove{AcknowledgementRemove: &pb.AcknowledgementRemove{Problem: "0"}}})
	expect(1)
}
