//quorate:tests lab

// Package e2e has black-box tests of normal administration on a lab. Failures are tested in test/scenarios.
package e2e

import (
	"testing"
	"time"

	"quorate/test/stage"
)

func TestMain(m *testing.M) { stage.MainWithWriteInterval(m, 80*time.Millisecond) }
