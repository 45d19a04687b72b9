//quorate:tier test

package sim

import (
	"runtime/debug"
	"testing"
)

// TestMain trades memory for time: a simulation has a small heap and allocates much, so it would mostly collect garbage.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(2 << 30)
	m.Run()
}
