//quorate:tier test

// Package e2e has black-box tests of normal administration on a lab. Failures are tested in test/scenarios.
package e2e

import (
	"testing"

	"quorate/test/stage"
)

func TestMain(m *testing.M) { stage.MainWithWriteInterval(m, stage.SparingWriteInterval) }
