package kit

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"quorate/internal/input/quantity"
	"quorate/ui/console/i18n"
)

// Field is an input of a wizard.
type Field struct {
	Name, Label, Hint, Value string
	// Kind is one of:
	//
	//   - text, with Options as suggestions; lines
	//   - number: a whole number from Min to Max
	//   - duration, as in 1h30m; rate, as in 100MiB/s
	//   - choice: one of Options; several: any of Options, with Values as the default
	//   - tick
	//   - secret, secret-lines: asked for in the last step only, so that no page or link has to carry the value
	//   - current-secret, one-time-secret: the same for the user's own password and code
	//   - files: the same for files, whose contents are the values
	//   - hidden: the subject of the form, or its state when the form was rendered
	//   - heading: Label begins a group of fields
	//   - links: Options lead to other pages
	Kind string
	// Picker names the controls that replace a text in a browser with scripts, if they can show its value. See pickers.html.
	Picker   string
	Options  []Option
	Values   []string
	Min, Max int64 // a Max of 0 means no limit
	Must     bool
	// Advanced puts the field into a collapsed part at the end of the form.
	Advanced bool
	// IsSubject shows the value of a hidden field in the heading of the form.
	IsSubject bool
	// Flag is the flag of clusterctl that the field stands for, without its dashes, if that is not its Name.
	Flag string
	// Fault is what is wrong with the value that the user gave.
	Fault string
}

// Selected reports whether an option is selected.
func (f Field) Selected(value string) bool {
	if f.Kind == "several" {
		return slices.Contains(f.Values, value)
	}
	return f.Value == value
}

// StandsFor reports whether the user sets with this field what a flag of clusterctl sets.
func (f Field) StandsFor(flag string) bool {
	return f.Label != "" && f.Name != "" && flag != "" && flag == cmp.Or(f.Flag, strings.ReplaceAll(f.Name, "_", "-"))
}

// IsSecret reports whether no page or link may carry the value.
func (f Field) IsSecret() bool {
	return slices.Contains([]string{"secret", "secret-lines", "current-secret", "one-time-secret", "files"}, f.Kind)
}

// Offers reports whether a value is among the options.
func (f Field) Offers(value string) bool {
	return slices.ContainsFunc(f.Options, func(o Option) bool { return o.Value == value })
}

// LacksItsChoice reports whether the user has chosen an option that is gone. A browser would select the first one instead.
func (f Field) LacksItsChoice() bool { return f.Value != "" && !f.Offers(f.Value) }

// fill replaces the default with what the user gave. A browser omits boxes that are not ticked, so their absence
// from a submitted form means "no".
func (f *Field) fill(in Input, submitted bool) {
	switch given := in[f.Name] != nil; {
	case f.Kind == "hidden" || f.IsSecret():
	case f.Kind == "several" && (given || submitted):
		f.Values = in.All(f.Name)
	case given || submitted && f.Kind == "tick":
		f.Value = in.Get(f.Name)
	}
}

// refusal returns what is wrong with the value of a filled field, or "".
func (f Field) refusal(p *Page, in Input) string {
	value := f.Value
	if f.IsSecret() {
		value = in.Secret(f.Name)
	}
	if f.Must && value == "" && len(f.Values) == 0 {
		return p.T("%s: this field is required.", p.T(f.Label))
	}
	switch f.Kind {
	case "choice", "several":
		for _, chosen := range in.All(f.Name) { // the cluster may have changed since the option was chosen
			if chosen = strings.TrimSpace(chosen); chosen != "" && !f.Offers(chosen) {
				return p.T("%s: %s cannot be chosen now.", p.T(f.Label), chosen)
			}
		}
	case "duration":
		if _, err := quantity.Time(cmp.Or(value, "0")); err != nil {
			return p.T("%s: type a time as in 90s, 30m, 1h30m or 2d, not %q.", p.T(f.Label), value)
		}
	case "rate":
		if _, err := quantity.Rate(cmp.Or(value, "0")); err != nil {
			return p.T(f.Label) + ": " + i18n.Sentence(i18n.ErrorText(p.Lang, err))
		}
	case "number":
		n, err := ParseNumber(value)
		switch {
		case value == "":
		case f.Max != 0 && (err != nil || n < f.Min || n > f.Max):
			return p.T("%s: type a whole number from %d to %d, not %q.", p.T(f.Label), f.Min, f.Max, value)
		case err != nil || n < f.Min:
			return p.T("%s: type a whole number of at least %d, not %q.", p.T(f.Label), f.Min, value)
		}
	}
	return ""
}

// ParseNumber reads a whole number of 32 bits, whose digits may be grouped by spaces.
func ParseNumber(text string) (int64, error) {
	return strconv.ParseInt(strings.Join(strings.Fields(text), ""), 10, 32)
}

// Input holds the submitted form values.
type Input url.Values

// Get returns a value without surrounding white space.
func (in Input) Get(name string) string { return strings.TrimSpace(url.Values(in).Get(name)) }

// All returns the values of a name, except empty ones.
func (in Input) All(name string) (out []string) {
	for _, value := range in[name] {
		if value != "" {
			out = append(out, value)
		}
	}
	return out
}

// Secret returns a value as it was typed: spaces may be part of a password.
func (in Input) Secret(name string) string { return url.Values(in).Get(name) }

// Ticked reports whether a box is ticked.
func (in Input) Ticked(name string) bool { return in.Get(name) != "" }

// Number returns the value of a number field, or 0 if it is empty.
func (in Input) Number(name string) int64 {
	n, err := ParseNumber(in.Get(name))
	if err != nil { // the wizard has refused every invalid value but the empty one
		return 0
	}
	return n
}

// Millis returns the value of a duration field in milliseconds, or 0 if it is empty.
func (in Input) Millis(name string) int64 {
	d, _ := quantity.Time(in.Get(name)) // the wizard has refused every invalid value but the empty one
	return d.Milliseconds()
}

// Rate returns the value of a rate field in bytes per second, or 0 if it is empty.
func (in Input) Rate(name string) uint64 {
	n, _ := quantity.Rate(in.Get(name)) // the wizard has refused every invalid value but the empty one
	return uint64(n)
}

// List splits a value at commas, semicolons and white space.
func (in Input) List(name string) []string {
	return strings.FieldsFunc(in.Get(name), func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// Lines returns the lines of a value that are not empty.
func (in Input) Lines(name string) (out []string) {
	for line := range strings.Lines(in.Get(name)) {
		if line = strings.TrimSpace(line); line != "" {
			out = append(out, line)
		}
	}
	return out
}

// Pairs returns the lines NAME=VALUE of a value.
func (in Input) Pairs(name string) (map[string]string, error) {
	pairs := map[string]string{}
	for _, line := range in.Lines(name) {
		key, value, isPair := strings.Cut(line, "=")
		if key = strings.TrimSpace(key); !isPair || key == "" {
			return nil, i18n.Fault("write each line as NAME=VALUE, not %q", line)
		}
		pairs[key] = strings.TrimSpace(value)
	}
	return pairs, nil
}

// Carried returns a hidden field that passes a value of the wizard's link on to the next step.
func Carried(in Input, name string) Field {
	return Field{Name: name, Kind: "hidden", Value: in.Get(name)}
}

// SubjectField is carried for the name of the object that the form is about.
func SubjectField(in Input, name string) Field {
	return Field{Name: name, Kind: "hidden", Value: in.Get(name), IsSubject: true}
}

// Carrying returns the fields of a wizard that asks nothing, and gets its subject from its link.
func Carrying(names ...string) func(Request, Input) ([]Field, error) {
	return func(_ Request, in Input) (out []Field, _ error) {
		for _, name := range names {
			out = append(out, Carried(in, name))
		}
		return out, nil
	}
}

// DurationField turns a field into a duration with a default in milliseconds. A default of 0 leaves it empty.
func DurationField(f Field, ms int64) Field {
	f.Kind, f.Picker = "duration", "duration"
	if ms > 0 {
		f.Value = DurationValue(ms)
	}
	return f
}

// RateField turns a field into a limit with a default in bytes per second.
func RateField(f Field, rate uint64) Field {
	f.Kind, f.Hint = "rate", i18n.Say("As in 100MiB/s or 1Gbit/s. Empty: no limit.").Text
	if rate > 0 {
		f.Value = RateValue(rate)
	}
	return f
}

// Choose turns a field into a choice among options, with the first as the default.
func Choose(f Field, options ...Option) Field {
	f.Kind, f.Options = "choice", options
	if f.Value == "" && len(options) > 0 {
		f.Value = options[0].Value
	}
	return f
}

// Tick turns a field into a box that is ticked by default if on is true.
func Tick(f Field, on bool) Field {
	f.Kind = "tick"
	if on {
		f.Value = "yes"
	}
	return f
}
