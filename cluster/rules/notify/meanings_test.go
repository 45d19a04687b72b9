package notify

import (
	"slices"
	"testing"
)

func TestMeaningsReferToKnownKinds(t *testing.T) {
	for kind, m := range Meanings {
		if !slices.Contains(Kinds, kind) || m.Means == "" || m.Remedy == "" {
			t.Errorf("Meanings[%q] = %+v, want a known kind with a meaning and a remedy", kind, m)
		}
	}
}
