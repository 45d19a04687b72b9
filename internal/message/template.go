package message

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"quorate/internal/shell"
)

// Template is a sentence with placeholders:
//
//	{name}, {name:type}, {name:type:style}, {name:style}   a value; a name that is a type implies that type
//	{action}, {action2}                                    the entry's first and second command
//	--flag                                                 a flag of clusterctl, which a form shows as the label of its field
//	{{                                                     a brace
//
// The types are those of Type, and MiB for a size that is given and shown in that unit. Without a type, the Go value decides. The
// styles are q, for double quotes, and sh, for the quotes that a shell needs.
type Template struct{ parts []part }

type partKind int

const (
	wordsPart partKind = iota
	valuePart
	actionPart
	flagPart
)

type part struct {
	kind partKind
	text string // the words, the value's name or the flag
	// These describe a value.
	declared Type
	style    string
	action   int // from 0
}

// typeMiB is a placeholder for a size in MiB.
const typeMiB Type = "MiB"

var declarable = []Type{TypeVM, TypeNode, TypeVolume, TypeUser, TypeSize, TypeWord, typeMiB}

// ParseTemplate reads a sentence of the catalogue or of a translation.
func ParseTemplate(source string) (t Template, err error) {
	var words strings.Builder
	add := func(p part) {
		if words.Len() > 0 {
			t.parts = append(t.parts, part{text: words.String()})
			words.Reset()
		}
		t.parts = append(t.parts, p)
	}
	for at := 0; at < len(source); {
		rest := source[at:]
		switch flag := flagAt(source, at); {
		case strings.HasPrefix(rest, "{{"):
			words.WriteByte('{')
			at += 2
		case rest[0] == '{':
			inner, _, closed := strings.Cut(rest[1:], "}")
			if !closed {
				return Template{}, fmt.Errorf("%q has a { without a }: write {{ for a brace", source)
			}
			p, err := parsePlaceholder(inner)
			if err != nil {
				return Template{}, fmt.Errorf("%q: %w", source, err)
			}
			add(p)
			at += len(inner) + 2
		case flag != "":
			add(part{kind: flagPart, text: flag})
			at += len("--") + len(flag)
		default:
			words.WriteByte(rest[0])
			at++
		}
	}
	if words.Len() > 0 {
		t.parts = append(t.parts, part{text: words.String()})
	}
	return t, nil
}

// flagAt returns the name of the flag that begins at an offset, or "".
func flagAt(source string, at int) string {
	name, dashed := strings.CutPrefix(source[at:], "--")
	if !dashed || at > 0 && !strings.ContainsRune(" (`", rune(source[at-1])) || name == "" || name[0] < 'a' || name[0] > 'z' {
		return ""
	}
	return name[:len(name)-len(strings.TrimLeft(name, "abcdefghijklmnopqrstuvwxyz0123456789-"))]
}

func parsePlaceholder(inner string) (part, error) {
	fields := strings.Split(inner, ":")
	p := part{kind: valuePart, text: fields[0]}
	if number, isAction := strings.CutPrefix(inner, "action"); isAction && number == "" {
		return part{kind: actionPart}, nil
	} else if n, err := strconv.ParseUint(number, 10, 8); isAction && err == nil && n > 1 {
		return part{kind: actionPart, action: int(n) - 1}, nil
	}
	if p.text == "" || strings.Trim(p.text, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		return p, fmt.Errorf("{%s} has no name of small letters, digits and _", inner)
	}
	if slices.Contains(declarable, Type(p.text)) {
		p.declared = Type(p.text)
	}
	for _, field := range fields[1:] {
		switch {
		case slices.Contains(declarable, Type(field)):
			p.declared = Type(field)
		case field == "q" || field == "sh":
			p.style = field
		default:
			return p, fmt.Errorf("{%s}: %q is neither a type nor a style", inner, field)
		}
	}
	return p, nil
}

// Placeholders returns the names of the template's values and actions, sorted and without repeats.
func (t Template) Placeholders() (names []string) {
	for _, p := range t.parts {
		switch p.kind {
		case valuePart:
			names = append(names, p.text)
		case actionPart:
			names = append(names, "action"+strconv.Itoa(p.action+1))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Words returns the template without its placeholders.
func (t Template) Words() string {
	var out []string
	for _, p := range t.parts {
		if p.kind == wordsPart || p.kind == flagPart {
			out = append(out, p.text)
		}
	}
	return strings.Join(out, " ")
}

// filler supplies what stands between the words of a template.
type filler struct {
	value   func(name string) string
	flag    func(name string) string // nil: as it is typed
	actions []Template
	// command supplies the values within the actions, which no language translates.
	command func(name string) string
}

func (t Template) fill(f filler) string {
	var out strings.Builder
	for _, p := range t.parts {
		switch {
		case p.kind == wordsPart:
			out.WriteString(p.text)
		case p.kind == flagPart && f.flag != nil:
			out.WriteString(f.flag(p.text))
		case p.kind == flagPart:
			out.WriteString("--" + p.text)
		case p.kind == actionPart && p.action < len(f.actions):
			out.WriteString("clusterctl " + f.actions[p.action].fill(filler{value: f.command}))
		case p.kind == actionPart:
		case p.style == "q":
			out.WriteString(strconv.Quote(f.value(p.text)))
		case p.style == "sh":
			out.WriteString(shell.Quote(f.value(p.text)))
		default:
			out.WriteString(f.value(p.text))
		}
	}
	return out.String()
}
