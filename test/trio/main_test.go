package trio

import (
	"testing"

	"quorate/internal/testkit/priority"
)

func TestMain(m *testing.M) {
	priority.Raise()
	m.Run()
}
