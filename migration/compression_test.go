package migration

import (
	"strings"
	"testing"
)

func TestCompressionWithoutZstd(t *testing.T) {
	if use, note, err := CompressAuto.Without([]string{"s2"}); use != CompressOff || !strings.Contains(note, "QEMU on s2") || err != nil {
		t.Errorf("CompressAuto.Without(s2) = %s, %q, %v; want off and a note that names s2", use, note, err)
	}
	if _, _, err := CompressOn.Without([]string{"s1", "s2"}); err == nil || !strings.Contains(err.Error(), "QEMU on s1 and s2") {
		t.Errorf("CompressOn.Without(s1, s2) = %v, want an error that names both nodes", err)
	}
	if use, note, err := CompressOn.Without(nil); use != CompressOn || note != "" || err != nil {
		t.Errorf("CompressOn.Without(nil) = %s, %q, %v; want on and no note", use, note, err)
	}
}
