package kit

import (
	"maps"
	"slices"
	"testing"

	"quorate/cluster/rules/promise"
)

func TestEachKindOfProblemHasASection(t *testing.T) {
	shown := slices.Concat(slices.Collect(maps.Values(problemKinds))...)
	for _, p := range promise.All {
		for _, kind := range p.Kinds {
			if !slices.Contains(shown, kind) {
				t.Errorf("no section shows problems of the kind %q: add it to problemKinds", kind)
			}
		}
	}
}
