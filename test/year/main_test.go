//quorate:tier test

package year

import (
	"fmt"
	"os"
	"testing"
	"time"

	"quorate/test/lab/box"
	"quorate/test/stage"
)

// writeInterval lets a guest's disk hold the writes of 13 minutes, so that each is checked before it is overwritten.
const writeInterval = 200 * time.Millisecond

// wall is nil unless the year was requested.
var wall *clock

func TestMain(m *testing.M) {
	box.MaybeInit()
	if os.Getenv("QUORATE_YEAR") == "" {
		os.Exit(m.Run())
	}
	os.Exit(runWithClock(m))
}

func runWithClock(m *testing.M) int {
	dir, err := os.MkdirTemp("", "year")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	if wall, err = newClock(dir); err != nil {
		fmt.Println("clock:", err)
		return 1
	}
	return stage.RunTests(m, writeInterval, "-overlay", wall.overlay, "-ldflags", wall.linkerFlag)
}
