package qmp

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestParseKeys(t *testing.T) {
	for text, want := range map[string]string{
		"ctrl-alt-delete": "ctrl alt delete", "Ctrl+Alt+Del": "ctrl alt delete", "F12": "f12", "Control + Alt + F2": "ctrl alt f2", "7": "7",
		"enter": "ret", "WIN-R": "meta_l r",
	} {
		if got, err := ParseKeys(text); err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("ParseKeys(%q) = %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "f13", "f01", "ctrl-foo", "д", "f1 x y zz"} {
		if got, err := ParseKeys(text); !errors.Is(err, ErrKey) {
			t.Errorf("ParseKeys(%q) = %v, %v, want ErrKey", text, got, err)
		}
	}
}
