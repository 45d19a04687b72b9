package foreign

import "strings"

// keyValues are settings by their keys in lower case, such as the lines of a VMX file. Reading a setting marks it.
type keyValues map[string]*keyValue

type keyValue struct {
	key, value string // the key as it was written
	read       bool
}

func (v keyValues) set(m *draft, key, value string) {
	if old := v[strings.ToLower(key)]; old != nil && old.value != value {
		m.leave("the first of the two values of %s", key)
	}
	v[strings.ToLower(key)] = &keyValue{key: key, value: value}
}

func (v keyValues) get(key string) string {
	s := v[key]
	if s == nil {
		return ""
	}
	s.read = true
	return strings.TrimSpace(s.value)
}

// optionsOf parses a list such as "disk.raw,size=4M". An item without a key gets defaultKey.
func optionsOf(m *draft, text, separator, defaultKey string) keyValues {
	options := keyValues{}
	for _, item := range strings.SplitN(text, separator, maxItems) {
		if key, value, hasKey := strings.Cut(item, "="); hasKey {
			options.set(m, strings.TrimSpace(key), value)
		} else if item != "" {
			options.set(m, defaultKey, item)
		}
	}
	return options
}

// leaveOptions reports the settings that nobody has read, except those that are switched off.
func (v keyValues) leaveOptions(m *draft, prefix string) {
	for _, s := range v {
		if !s.read && s.value != "" && !isFalse(s.value) {
			m.leaveSettings(prefix + s.key)
		}
	}
}
