package tagview

import (
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"quorate/internal/catalog"
	"quorate/internal/message"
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
func (v *View) Redact(text message.Text) message.Text {
	if _, known := catalog.English().Render(text.Message(), message.Sentence); !known || !text.IsCoded() {
		return message.Plain(v.redactWords(text.String()))
	}
	changed := false
	redacted := text.Message().Rewrite(func(value message.Value) message.Value {
		redact := func(item string) string {
			hidden := v.redactValue(value.Type, item)
			changed = changed || hidden != item
			return hidden
		}
		if len(value.Items) == 0 {
			value.Text = redact(value.Text)
		}
		for i, item := range value.Items {
			value.Items[i] = redact(item)
		}
		return value
	})
	if !changed {
		return text
	}
	english, _ := catalog.English().Render(redacted, message.Sentence)
	return message.New(english, redacted)
}

func (v *View) redactValue(kind message.Type, text string) string {
	switch {
	case kind == message.TypeVM && v.hidden[text]:
		return placeholder
	case kind == message.TypeText:
		return v.redactWords(text)
	}
	return text
}

var prose = sync.OnceValue(catalog.Prose)

// isOrdinary reports whether the cluster's own sentences have the words of a name. In a text without a code they are far more likely
// to be words than a name, and to replace them would reveal the name.
func isOrdinary(name string) bool { return strings.Contains(prose(), " "+name+" ") }

// introducesName reports whether only a name can follow a text: it ends with a quotation mark, or with the directory of a volume.
func (v *View) introducesName(text string) bool {
	if directory, isPath := strings.CutSuffix(text, "/"); isPath {
		return v.shared[directory[strings.LastIndex(directory, "/")+1:]]
	}
	return strings.HasSuffix(text, `"`)
}

// redactWords replaces names in a text without a code, such as a path or an error of QEMU.
func (v *View) redactWords(text string) string {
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
		if v.names.hidden[name] && (!isOrdinary(name) || v.introducesName(out.String())) {
			out.WriteString(placeholder)
		} else {
			out.WriteString(text[:size])
		}
		text, inWord = text[size:], continuesName(r)
	}
	return out.String()
}
