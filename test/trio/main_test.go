//quorate:tests lab

package trio

import (
	"testing"

	"quorate/test/kit/priority"
)

func TestMain(m *testing.M) {
	priority.Raise()
	m.Run()
}
