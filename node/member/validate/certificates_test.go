package validate

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestValidationNamesSecureBootCertificates(t *testing.T) {
	for _, c := range []struct {
		has          *apipb.SecureBootCertificates
		result, text string
	}{
		{&apipb.SecureBootCertificates{Db: []string{"CA 2023"}, Kek: []string{"KEK 2023"}}, Passed, "on s2 has CA 2023, KEK 2023"},
		{&apipb.SecureBootCertificates{Db: []string{"CA 2011"}, Missing: []string{"CA 2023"}}, Warning, "on s2 lacks CA 2023; it has CA 2011"},
		{&apipb.SecureBootCertificates{Fault: "damaged"}, Warning, "on s2 cannot be read: damaged"},
	} {
		a, b := pair()
		b.finds.Certificates = c.has
		if !slices.ContainsFunc(validated(t, Options{}, a, b).Checks, func(got *apipb.Check) bool {
			return got.Name == "Secure Boot certificates" && got.Result == c.result && strings.Contains(got.Text, c.text)
		}) {
			t.Errorf("no check of the certificates has result %s and text %q", c.result, c.text)
		}
	}
}
