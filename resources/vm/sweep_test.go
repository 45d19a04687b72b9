package vm

import (
	"os"
	"testing"
)

func TestSweepWaitsForTheEndOfACopy(t *testing.T) {
	root := t.TempDir()
	incomplete, end, err := beginCreate(root, "sql01")
	if err != nil {
		t.Fatal(err)
	}
	if remains, err := SweepIncomplete(root); !remains || err != nil {
		t.Errorf("SweepIncomplete during a copy = %v, %v; want true, nil", remains, err)
	}
	end() // simulates the death of the process
	remains, _ := SweepIncomplete(root)
	if _, err := os.Stat(incomplete); remains || err == nil {
		t.Errorf("SweepIncomplete of an abandoned copy = %v, Stat = %v; want false and the copy removed", remains, err)
	}
}
