//go:build mutants

package api

import (
	"testing"

	"quorate/internal/mutant"
)

// TestMutantsAreCaught checks that one bug in the procedure shows in every source of a VM that it concerns.
func TestMutantsAreCaught(t *testing.T) {
	skipWithoutQEMUImg(t)
	for _, m := range []struct {
		name, trial    string
		onlyIncomplete bool
	}{
		{"VM appears without a commit", "cancel", false},
		{"name is not checked", "name on another volume", false},
		{"restore point is not held", "undisturbed", true},
	} {
		for _, s := range vmSources {
			if m.onlyIncomplete && !s.incomplete {
				continue
			}
			t.Run(m.name+"/"+s.name, func(t *testing.T) {
				t.Cleanup(func() { mutant.Alive = "" })
				mutant.Alive = m.name
				err := trials[m.trial](t, s)
				if err == nil {
					t.Fatalf("the trial %q did not catch the mutant", m.trial)
				}
				t.Logf("caught: %v", err)
			})
		}
	}
}

func TestMutantsAreCaughtByARemoval(t *testing.T) {
	skipWithoutQEMUImg(t)
	t.Cleanup(func() { mutant.Alive = "" })
	mutant.Alive = "origin is not pinned"
	for _, s := range sourcesThatKeepNeedingAPoint() {
		t.Run(s.name, func(t *testing.T) {
			err := atEachStep(t, s, removePointAt)
			if err == nil {
				t.Fatal("no removal has caught the mutant")
			}
			t.Logf("caught: %v", err)
		})
	}
}
