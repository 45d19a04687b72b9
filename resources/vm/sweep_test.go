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
		t.Error("a copy in progress was removed, or not reported")
	}
	end() // simulates the death of the process
	remains, _ := SweepIncomplete(root)
	if _, err := os.Stat(incomplete); remains || err == nil {
		t.Errorf("an abandoned copy was kept: remains is %v, and Stat returns %v", remains, err)
	}
}
