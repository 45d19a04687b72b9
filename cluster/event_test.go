package cluster

import (
	"testing"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Older nodes, and databases without codes, recognise these reasons by their English.
func TestComparedReasonsKeepTheirSentences(t *testing.T) {
	for stored, entry := range map[string]*message.Entry{
		movedHere:         catalog.MovedHereLive,
		PausedOnRequest:   catalog.OnRequest,
		ReasonDrainedStop: catalog.StoppedAfterDrain,
		ReasonJoining:     catalog.HasNotComeUp,
	} {
		if got := entry.With().String(); got != stored {
			t.Errorf("%s reads %q, want %q as released", entry.Code, got, stored)
		}
	}
}
