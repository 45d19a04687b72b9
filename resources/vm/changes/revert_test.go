package changes

import (
	"slices"
	"testing"

	"quorate/resources/vm"
)

// TestRevertKeepsANewIdentity has a copy of a VM's directory, whose checkpoints are from the time of the original.
func TestRevertKeepsANewIdentity(t *testing.T) {
	folder := written(t, byHand)
	if err := vm.RenewIdentity(folder); err != nil {
		t.Fatal(err)
	}
	now, err := vm.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	now.CPUs++
	if got := Reverted(folder, now, []byte(byHand)); got.UUID != now.UUID || !slices.Equal(got.Networks, now.Networks) || got.CPUs != 2 {
		t.Errorf("Reverted = %+v, want the UUID and the NICs of %+v, and 2 CPUs", got, now)
	}
}
