package servers

import (
	"strings"
	"testing"
)

// TestSlotsAreRefusedAtOnce checks that a refusal names the limit, and that a released slot is free again.
func TestSlotsAreRefusedAtOnce(t *testing.T) {
	s := make(slots, 1)
	release, err := s.take()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.take(); err == nil || !strings.Contains(err.Error(), "1 validation at a time") {
		t.Errorf("take with no free slot = %v, want an error that contains \"1 validation at a time\"", err)
	}
	release()
	if _, err := s.take(); err != nil {
		t.Error(err)
	}
}
