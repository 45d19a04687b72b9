package users

import "testing"

func TestLoginAddress(t *testing.T) {
	for typed, want := range map[string]string{
		" cl01 ": "cl01:7400", "cl01:17400": "cl01:17400", "https://cl01.example:7443/machines": "cl01.example:7400",
		"fd00::1": "[fd00::1]:7400", "[fd00::1]:17400": "[fd00::1]:17400", "": "", "anna:secret@cl01": "", "cl 01": "", "cl01:x": "",
	} {
		if got, err := loginAddress(typed); got != want || (err == nil) != (want != "") {
			t.Errorf("loginAddress(%q) = %q, %v, want %q", typed, got, err, want)
		}
	}
}
