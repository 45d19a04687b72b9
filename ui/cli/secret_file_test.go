package cli

import (
	"strings"
	"testing"
)

func TestSecretMustBeUnicode(t *testing.T) {
	for text, isTaken := range map[string]bool{"Grün\r\n": true, "\xff\xfeG\x00": true, "Gr\xfcn\r\n": false, "G\x00r\x00": false} {
		if _, err := secretIn("-", strings.NewReader(text)); (err == nil) != isTaken {
			t.Errorf("secretIn(%q) = %v, want it to be taken: %t", text, err, isTaken)
		}
	}
}
