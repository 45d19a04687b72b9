package qmp

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// ErrKey means that a keyboard has no such key.
var ErrKey = errors.New("there is no such key")

// namedKeys maps the key names that users type to QEMU's names (QKeyCode in qapi/ui.json). Letters, digits
// and f1 to f12 need no mapping.
var namedKeys = map[string]string{
	"alt": "alt", "altgr": "alt_r", "backslash": "backslash", "backspace": "backspace", "capslock": "caps_lock", "comma": "comma",
	"control": "ctrl", "ctrl": "ctrl", "del": "delete", "delete": "delete", "dot": "dot", "down": "down", "end": "end", "enter": "ret",
	"equal": "equal", "esc": "esc", "escape": "esc", "home": "home", "insert": "insert", "left": "left", "menu": "compose",
	"minus": "minus", "numlock": "num_lock", "pagedown": "pgdn", "pageup": "pgup", "pause": "pause", "pgdn": "pgdn", "pgup": "pgup",
	"print": "print", "return": "ret", "right": "right", "semicolon": "semicolon", "shift": "shift", "slash": "slash",
	"space": "spc", "sysrq": "print", "tab": "tab", "up": "up", "win": "meta_l", "windows": "meta_l",
}

var plainKey = regexp.MustCompile(`^([a-z0-9]|f[1-9]|f1[0-2])$`)

// ParseKeys parses a key combination such as ctrl-alt-delete or Ctrl+Alt+F2.
func ParseKeys(text string) (keys []string, err error) {
	for _, word := range strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return strings.ContainsRune("-+ ", r) }) {
		key := namedKeys[word]
		if plainKey.MatchString(word) {
			key = word
		}
		if key == "" {
			return nil, fmt.Errorf("%w: %q in %q. Keys are letters, digits, f1 to f12, and %s",
				ErrKey, word, text, strings.Join(slices.Sorted(maps.Keys(namedKeys)), ", "))
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: %q names none; write keys as in ctrl-alt-delete", ErrKey, text)
	}
	return keys, nil
}
