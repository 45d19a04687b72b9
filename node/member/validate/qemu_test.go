package validate

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestValidationReportsWhatQEMULacks(t *testing.T) {
	for _, c := range []struct {
		build        *apipb.QemuBuild
		result, text string
	}{
		{&apipb.QemuBuild{Limits: []string{"zstd"}}, Passed, "QEMU on s2 lacks zstd"},
		{&apipb.QemuBuild{Missing: []string{"the device e1000e"}}, Warning, "QEMU on s2 lacks the device e1000e"},
	} {
		a, b := pair()
		b.finds.Qemu = c.build
		if !slices.ContainsFunc(validated(t, Options{}, a, b).Checks, func(got *apipb.Check) bool {
			return got.Name == "QEMU features" && got.Result == c.result && strings.Contains(got.Text, c.text)
		}) {
			t.Errorf("no \"QEMU features\" check has result %s and text %q", c.result, c.text)
		}
	}
}
