package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"quorate/internal/quantity"
)

// field is an input of a wizard.
type field struct {
	Name, Label, Hint, Value string
	// Kind is one of:
	//
	//   - text, with Options as suggestions; lines
	//   - number: a whole number from Min to Max
	//   - duration, as in 1h30m; rate, as in 100MiB/s
	//   - choice: one of Options; several: any of Options, with Values as the default
	//   - tick
	//   - secret, secret-lines: asked for in the last step only, so that no page or link has to carry the value
	//   - hidden: the subject of the form, or its state when the form was rendered
	//   - heading: Label begins a group of fields
	Kind     string
	Options  []option
	Values   []string
	Min, Max int64 // a Max of 0 means no limit
	Must     bool
	// Advanced puts the field into a collapsed part at the end of the form.
	Advanced bool
	// IsSubject shows the value of a hidden field in the heading of the form.
	IsSubject bool
}

type option struct{ Value, Text, Hint string }

// Selected reports whether an option is selected.
func (f field) Selected(value string) bool {
	if f.Kind == "several" {
		return slices.Contains(f.Values, value)
	}
	return f.Value == value
}

func (f field) isSecret() bool { return f.Kind == "secret" || f.Kind == "secret-lines" }

func (f field) offers(value string) bool {
	return slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == value })
}

// fill replaces the default with what the user gave. A browser omits boxes that are not ticked, so their absence
// from a submitted form means "no".
func (f *field) fill(in input, submitted bool) {
	switch given := in[f.Name] != nil; {
	case f.Kind == "hidden" || f.isSecret():
	case f.Kind == "several" && (given || submitted):
		f.Values = in.all(f.Name)
	case given || submitted && f.Kind == "tick":
		f.Value = in.get(f.Name)
	}
}

// refusal returns what is wrong with the value of a filled field, or "".
func (f field) refusal(p *page, in input) string {
	value := f.Value
	if f.isSecret() {
		value = in.secret(f.Name)
	}
	if f.Must && value == "" && len(f.Values) == 0 {
		return p.T("%s: this field is required.", p.T(f.Label))
	}
	switch f.Kind {
	case "choice", "several":
		for _, chosen := range in.all(f.Name) { // the cluster may have changed since the option was chosen
			if chosen = strings.TrimSpace(chosen); chosen != "" && !f.offers(chosen) {
				return p.T("%s: %s cannot be chosen now.", p.T(f.Label), chosen)
			}
		}
	case "duration":
		if _, err := quantity.Time(cmp.Or(value, "0")); err != nil {
			return p.T("%s: type a time as in 90s, 30m, 1h30m or 2d, not %q.", p.T(f.Label), value)
		}
	case "rate":
		if _, err := quantity.Rate(cmp.Or(value, "0")); err != nil {
			return p.T(f.Label) + ": " + sentence(plain(p.Lang, err))
		}
	case "number":
		n, err := parseNumber(value)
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

// parseNumber reads a whole number of 32 bits, whose digits may be grouped by spaces.
func parseNumber(text string) (int64, error) {
	return strconv.ParseInt(strings.Join(strings.Fields(text), ""), 10, 32)
}

// input holds the submitted form values.
type input url.Values

func (in input) get(name string) string { return strings.TrimSpace(url.Values(in).Get(name)) }

// all returns the values of a name, except empty ones.
func (in input) all(name string) (out []string) {
	for _, value := range in[name] {
		if value != "" {
			out = append(out, value)
		}
	}
	return out
}

// secret returns a value as it was typed: spaces may be part of a password.
func (in input) secret(name string) string { return url.Values(in).Get(name) }

func (in input) ticked(name string) bool { return in.get(name) != "" }

// number returns the value of a number field, or 0 if it is empty.
func (in input) number(name string) int64 {
	n, err := parseNumber(in.get(name))
	if err != nil { // the wizard has refused every invalid value but the empty one
		return 0
	}
	return n
}

// millis returns the value of a duration field in milliseconds, or 0 if it is empty.
func (in input) millis(name string) int64 {
	d, _ := quantity.Time(in.get(name)) // the wizard has refused every invalid value but the empty one
	return d.Milliseconds()
}

// rate returns the value of a rate field in bytes per second, or 0 if it is empty.
func (in input) rate(name string) uint64 {
	n, _ := quantity.Rate(in.get(name)) // the wizard has refused every invalid value but the empty one
	return uint64(n)
}

// list splits a value at commas, semicolons and white space.
func (in input) list(name string) []string {
	return strings.FieldsFunc(in.get(name), func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// lines returns the lines of a value that are not empty.
func (in input) lines(name string) (out []string) {
	for line := range strings.Lines(in.get(name)) {
		if line = strings.TrimSpace(line); line != "" {
			out = append(out, line)
		}
	}
	return out
}

// carried returns a hidden field that passes a value of the wizard's link on to the next step.
func carried(in input, name string) field {
	return field{Name: name, Kind: "hidden", Value: in.get(name)}
}

// subjectField is carried for the name of the object that the form is about.
func subjectField(in input, name string) field {
	return field{Name: name, Kind: "hidden", Value: in.get(name), IsSubject: true}
}

// carrying returns the fields of a wizard that asks nothing, and gets its subject from its link.
func carrying(names ...string) func(viewRequest, input) ([]field, error) {
	return func(_ viewRequest, in input) (out []field, _ error) {
		for _, name := range names {
			out = append(out, carried(in, name))
		}
		return out, nil
	}
}

// durationField turns a field into a duration with a default in milliseconds. A default of 0 leaves it empty.
func durationField(f field, ms int64) field {
	if f.Kind = "duration"; ms > 0 {
		f.Value = durationValue(ms)
	}
	return f
}

// rateField turns a field into a limit with a default in bytes per second.
func rateField(f field, rate uint64) field {
	if f.Kind, f.Hint = "rate", say("As in 100MiB/s or 1Gbit/s. Empty: no limit.").text; rate > 0 {
		f.Value = rateValue(rate)
	}
	return f
}

// choose turns a field into a choice among options, with the first as the default.
func choose(f field, options ...option) field {
	f.Kind, f.Options = "choice", options
	if f.Value == "" && len(options) > 0 {
		f.Value = options[0].Value
	}
	return f
}

// tick turns a field into a box that is ticked by default if on is true.
func tick(f field, on bool) field {
	if f.Kind = "tick"; on {
		f.Value = "yes"
	}
	return f
}

// names makes options of names.
func names(all []string) (out []option) {
	for _, name := range all {
		out = append(out, option{Value: name, Text: name})
	}
	return out
}
