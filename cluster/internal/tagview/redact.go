package tagview

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// placeholder stands for a hidden name in a text.
const placeholder = "(another VM)"

// nameIndex finds names in texts. Names may contain spaces, so one name can begin with another.
type nameIndex struct {
	hidden  map[string]bool // by name; false for a visible one
	lengths []int           // the different lengths of the names, in bytes, ascending
}

func (x *nameIndex) add(name string, hidden bool) {
	if x.hidden == nil {
		x.hidden = map[string]bool{}
	}
	x.hidden[name] = hidden
	if i, found := slices.BinarySearch(x.lengths, len(name)); !found && name != "" {
		x.lengths = slices.Insert(x.lengths, i, len(name))
	}
}

func continuesName(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsNumber(r) || r == '_' || r == '-'
}

// longestAt returns the longest name with which text begins as a whole word, or "".
func (x *nameIndex) longestAt(text string) string {
	for _, n := range slices.Backward(x.lengths) {
		if n > len(text) {
			continue
		}
		if _, known := x.hidden[text[:n]]; known {
			if next, _ := utf8.DecodeRuneInString(text[n:]); !continuesName(next) {
				return text[:n]
			}
		}
	}
	return ""
}

// Redact replaces the names of other VMs and of services in a text of the cluster.
func (v *View) Redact(text string) string {
	var out strings.Builder
	for inWord := false; text != ""; {
		name := ""
		if !inWord {
			name = v.names.longestAt(text)
		}
		r, size := utf8.DecodeRuneInString(text)
		if name != "" {
			size = len(name)
		}
		if v.names.hidden[name] {
			out.WriteString(placeholder)
		} else {
			out.WriteString(text[:size])
		}
		text, inWord = text[size:], continuesName(r)
	}
	return out.String()
}
