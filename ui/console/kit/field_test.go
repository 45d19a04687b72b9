package kit

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

// TestFieldsAreFilledAndChecked submits forms to a wizard that has each kind of field.
func TestFieldsAreFilledAndChecked(t *testing.T) {
	z := Wizard{
		Fields: func(Request, Input) ([]Field, error) {
			return []Field{
				{Name: "count", Label: "Count", Kind: "number", Min: 1, Max: 5000},
				{Name: "days", Label: "Days", Kind: "several", Options: NameOptions([]string{"mon", "tue"}), Values: []string{"mon"}},
				Tick(Field{Name: "loud", Label: "Loud", Advanced: true}, true),
				{Name: "password", Label: "Password", Kind: "secret", Must: true},
			}, nil
		},
		Prepare: func(Request, Input) (Plan, error) { return Plan{}, nil },
	}
	submit := func(query string) *WizardView {
		t.Helper()
		values, err := url.ParseQuery(query)
		v := &WizardView{}
		if err == nil {
			err = z.Step(Request{Page: &Page{}}, v, Input(values), values.Has("step"))
		}
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for query, want := range map[string]string{
		"step=check&count=4+000&days=tue": "", "step=do&password=+": "",
		"step=check&count=0": "from 1 to 5000", "step=check&count=1.5": `not "1.5"`, "step=check&days=sun": "sun cannot be chosen",
		"step=do": "Password: this field is required.",
	} {
		if got := submit(query).Fault; !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: fault = %q, want %q", query, got, want)
		}
	}
	if v := submit(""); !v.Fields[1].Selected("mon") || v.Advanced[0].Value == "" || v.Unfolded {
		t.Errorf("new form = %+v, want the defaults and a folded advanced part", v)
	}
	v := submit("step=do&password=hunter2")
	if want := []given{{"days", ""}, {"loud", ""}}; !slices.Equal(v.Given, want) || v.Secrets[0].Value != "" || !v.Unfolded {
		t.Errorf("submitted form = %+v, want it to carry %v, no password, and an open advanced part", v, want)
	}
	if v := submit("days=&loud="); v.Fields[1].Selected("mon") || v.Advanced[0].Value != "" {
		t.Errorf("form from the link of a failed job = %+v, want no box ticked", v)
	}
}
