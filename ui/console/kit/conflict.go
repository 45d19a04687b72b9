package kit

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// shownField is the hidden field with a digest of each value that the form began with. The values could be too long for a link.
const shownField = "shown"

// mergeChanges reconciles a form's input with what others have changed since the form was shown. A field that the user has not touched gets
// the new value. One that both have changed is a conflict, which the user overrules by submitting the form again.
//
// It returns the fields with shownField, and the sentence of each conflict by the name of its field.
func mergeChanges(p *Page, fields []Field, in Input) (_ []Field, conflicts map[string]string) {
	shown := map[string]string{}
	for _, entry := range in.List(shownField) {
		name, digest, _ := strings.Cut(entry, ":")
		shown[name] = digest
	}
	conflicts = map[string]string{}
	var entries []string
	for _, f := range fields {
		if f.Kind == "hidden" || f.Name == "" || f.IsSecret() {
			continue
		}
		current := f.Values
		if f.Kind != "several" {
			current = []string{f.Value}
		}
		now := digestOf(current)
		entries = append(entries, f.Name+":"+now)
		was, known := shown[f.Name]
		if known && in[f.Name] == nil && (f.Kind == "tick" || f.Kind == "several") { // a browser omits boxes that are not ticked
			in[f.Name] = []string{""}
		}
		switch typed := digestOf(in[f.Name]); {
		case !known || in[f.Name] == nil || was == now || typed == now:
		case typed == was:
			in[f.Name] = current
		default:
			conflicts[f.Name] = p.T("%s: this was changed to “%s” while you were editing it. To replace that, submit the form again.",
				p.T(f.Label), f.currentText(p))
		}
	}
	in[shownField] = []string{strings.Join(entries, ",")}
	return append(slices.Clone(fields), Carried(in, shownField)), conflicts
}

// digestOf ignores what a browser changes in the values of a field: their order, the ends of lines, and empty values.
func digestOf(values []string) string {
	var plain []string
	for _, value := range values {
		if value = strings.TrimSpace(strings.ReplaceAll(value, "\r\n", "\n")); value != "" {
			plain = append(plain, value)
		}
	}
	slices.Sort(plain)
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%q", plain)))
}

// currentText describes the value that a field begins with.
func (f Field) currentText(p *Page) string {
	switch f.Kind {
	case "tick":
		return p.YesIf(f.Value != "")
	case "choice":
		return OptionText(f.Options, f.Value)
	case "several":
		return cmp.Or(p.SomeOf(f.Values), p.T("none"))
	}
	return cmp.Or(f.Value, p.T("none"))
}
