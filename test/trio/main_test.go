//quorate:tier test

package trio

import (
	"runtime/debug"
	"testing"

	"quorate/test/kit/priority"
)

func TestMain(m *testing.M) {
	priority.Raise()
	debug.SetGCPercent(400) // the nodes have small heaps and allocate much
	m.Run()
}
