package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// witnessLostAfter is how long the witness must be without a host before an event is logged. A takeover, or a
// restart of its storage target, takes less.
const witnessLostAfter = 5 * time.Second

// witnessLost is the kind of the event that no node hosts the witness. The next event whose kind begins with
// "witness-" says that a node hosts it again, or that there is another witness.
const witnessLost = "witness-lost"

// WitnessWatch tracks since when the witness has had no host.
type WitnessWatch struct{ since time.Time }

// Step returns the event that the witness is lost, once. host is the node that hosts it, or 0;
// reason is why this node cannot.
func (w *WitnessWatch) Step(now time.Time, s *pb.State, host uint64, reason string) *pb.Command {
	switch {
	case host != 0 || !HasWitness(s.GetQuorum()):
		w.since = time.Time{}
		return nil
	case w.since.IsZero():
		w.since = now
	}
	if now.Sub(w.since) < witnessLostAfter || WitnessIsLost(s) {
		return nil
	}
	name := cmp.Or(s.Disks[s.Quorum.WitnessDisk].GetName(), s.Quorum.WitnessShare)
	return notes.Command(name, catalog.WitnessLost.With(name, withReason(message.Plain(reason))))
}

// WitnessIsLost reports whether the newest event about the witness is that it is lost.
func WitnessIsLost(s *pb.State) bool {
	for _, e := range slices.Backward(s.Events) {
		if strings.HasPrefix(e.Kind, "witness-") {
			return e.Kind == witnessLost
		}
	}
	return false
}
