// Package vmsetting describes each setting of a VM once, as a row of Table. The flags of clusterctl, the validation, changes and pending
// differences, the console's forms and the manual's tables follow from the rows.
//
// A row finds its field in vm.Settings by the key of the settings file, and its fields in the API by the same name. So the package imports
// neither, and clusterctl can use it on systems where package vm does not build.
//
// Disks and NICs are lists with their own commands, and are not in the table.
package vmsetting

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"quorate/internal/catalog"
	"quorate/internal/input/choice"
	"quorate/internal/message"
)

// Kind is the type of a setting's value. It determines how the value is typed, stored and shown.
type Kind int

// The kinds, each with the Go type of its entry in Values.
const (
	Text     Kind = iota // string: one line
	Lines                // string: several lines
	Word                 // string: one of Words
	Medium               // string: the name of an uploaded image, or the path of a file
	Switch               // bool
	Count                // int64
	Memory               // int64, in MiB
	Duration             // time.Duration
	Tags                 // []string
)

// When says when a change of a setting takes effect.
type When int

// The zero value is invalid, so that each row has to choose.
const (
	AtOnce     When = iota + 1
	AtStart         // a running VM keeps the old value until its next start
	AsItGrows       // like AtStart, but a running VM gets more at once, up to its limit
	WhileOff        // a change is refused while the VM runs or is saved
	AtCreation      // a change of the settings does not include it
)

// CanWait reports whether a running VM can have another value than its settings file.
func (w When) CanWait() bool { return w == AtStart || w == AsItGrows || w == WhileOff }

// Form is a form of the console, and the section of a VM's page that links to it.
type Form string

// The forms for the settings of an existing VM.
const (
	NotesForm    Form = "vm-notes"
	SizeForm     Form = "vm-size"
	BootForm     Form = "vm-boot"
	FirmwareForm Form = "vm-firmware"
)

// Setting is a row of the table.
type Setting struct {
	// Key is the name in the settings file and in the API. The API's name for a Duration ends in _ms.
	Key string
	// Flag is the name of the flag, and of the field in a form. Each command whose request has the setting gets the flag.
	Flag    string
	Kind    Kind
	Applies When
	// Since is the database format from which all nodes know the key; 0: the first release had it.
	Since uint32

	// Words are the values of a Word, the default first. For a Text they are only suggestions.
	Words []string
	// OmitsDefault stores the first of Words as an empty value.
	OmitsDefault bool
	// Min and Max limit a Count, a Memory or a Duration. Max also limits the bytes of a text, and the number of Tags. Max 0: no limits.
	Min, Max int64
	// Required forbids the zero value, which otherwise stands for the default.
	Required bool
	// Removable marks an upper limit, which "none" removes.
	Removable bool
	// Imported marks a setting that the files of another hypervisor describe. An import keeps it, unless a flag overrides it.
	Imported bool

	// Help describes the setting in --help and in the manual. A word in backquotes names the flag's value.
	Help string
	// Default describes what a new VM gets without the flag.
	Default string
	// ChangeHelp follows Help in `vm set --help`.
	ChangeHelp string

	// Label, Hint and WordLabels are the console's texts, and need translations. A word without a label is shown as it is.
	Label, Hint string
	WordLabels  map[string]string
	// Form is where the console shows and changes the setting. Advanced hides the field at first.
	Form     Form
	Advanced bool
	// Unset is the value that the console shows instead of the zero value, if there is one.
	Unset any
}

// ByKey returns the row with a key.
func ByKey(key string) (Setting, bool) {
	i := slices.IndexFunc(Table, func(s Setting) bool { return s.Key == key })
	if i < 0 {
		return Setting{}, false
	}
	return Table[i], true
}

// Check returns an error if a value is outside the setting's limits.
func (s Setting) Check(value any) error {
	switch v := value.(type) {
	case string:
		return s.checkText(v)
	case int64:
		if s.allows(v) {
			return nil
		}
		if s.Removable {
			return catalog.SettingRangeOrNone.Err(s.Key, v, s.Min, s.Max)
		}
		return catalog.SettingRange.Err(s.Key, v, s.Min, s.Max)
	case time.Duration:
		if !s.allows(int64(v)) {
			return catalog.SettingRange.Err(s.Key, v, time.Duration(s.Min), time.Duration(s.Max))
		}
	case []string:
		if !s.allows(int64(len(v))) {
			return catalog.SettingTooMany.Err(len(v), s.Key, s.Max)
		}
	}
	return nil
}

func (s Setting) allows(n int64) bool {
	return s.Max == 0 || n == 0 && !s.Required || s.Min <= n && n <= s.Max
}

func (s Setting) checkText(text string) error {
	switch {
	case s.Kind == Word && text != "" && !slices.Contains(s.Words, text):
		return catalog.SettingNotAChoice.Err(s.Key, text, message.ListOf(s.Words, ", "))
	case s.Max > 0 && (int64(len(text)) > s.Max || !utf8.ValidString(text)):
		return catalog.SettingTooLong.Err(s.Key, len(text), s.Max)
	}
	return nil
}

// canonical returns a value of a request in the form in which it is stored.
func (s Setting) canonical(value any) (any, error) {
	switch v := value.(type) {
	case string:
		if s.Kind != Word {
			return v, nil
		}
		word, err := choice.Of(v, s.Words)
		if err != nil {
			return nil, catalog.KeyWithCause.Err(s.Key, err)
		}
		if s.OmitsDefault && word == s.Words[0] {
			return "", nil
		}
		return word, nil
	case []string:
		var tags []string
		for _, tag := range v {
			tag = strings.TrimSpace(tag)
			if tag != "" && !slices.Contains(tags, tag) {
				tags = append(tags, tag)
			}
		}
		return tags, nil
	}
	return value, nil
}

// Describe formats a value for a pending difference. It returns "" if the setting has no value.
func (s Setting) Describe(value any) string {
	switch {
	case IsZero(value) && s.OmitsDefault:
		return s.Words[0]
	case IsZero(value):
		return ""
	case s.Kind == Memory:
		return fmt.Sprintf("%d MiB", value)
	}
	return fmt.Sprint(value)
}

// ParseDifference returns the value that Describe has formatted.
func (s Setting) ParseDifference(text string) (any, error) {
	switch s.Kind {
	case Switch:
		return strconv.ParseBool(cmp.Or(text, "false"))
	case Count, Memory:
		return strconv.ParseInt(strings.TrimSuffix(cmp.Or(text, "0"), " MiB"), 10, 64)
	case Duration:
		return time.ParseDuration(cmp.Or(text, "0"))
	default:
		return text, nil
	}
}
