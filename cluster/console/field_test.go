package console

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

// TestFieldsAreFilledAndChecked submits forms to a wizard that has each kind of field.
func TestFieldsAreFilledAndChecked(t *testing.T) {
	z := wizard{
		fields: func(viewRequest, input) ([]field, error) {
			return []field{
				{Name: "count", Label: "Count", Kind: "number", Min: 1, Max: 5000},
				{Name: "days", Label: "Days", Kind: "several", Options: names([]string{"mon", "tue"}), Values: []string{"mon"}},
				tick(field{Name: "loud", Label: "Loud", Advanced: true}, true),
				{Name: "password", Label: "Password", Kind: "secret", Must: true},
			}, nil
		},
		prepare: func(viewRequest, input) (plan, error) { return plan{}, nil },
	}
	submit := func(query string) *wizardView {
		t.Helper()
		values, err := url.ParseQuery(query)
		v := &wizardView{}
		if err == nil {
			err = z.step(viewRequest{page: &page{}}, v, input(values), values.Has("step"))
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
