package test

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
)

// TestVariablesOfTheRoleAreExplained checks that each variable has a default and a description, and that the
// examples use no others.
func TestVariablesOfTheRoleAreExplained(t *testing.T) {
	read := func(path string, into any) string {
		text, err := os.ReadFile("../contrib/ansible/" + path)
		if err == nil {
			err = yaml.Unmarshal(text, into)
		}
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	var specs struct {
		Specs struct {
			Main struct{ Options map[string]any }
		} `yaml:"argument_specs"`
	}
	var inventory struct{ Quorate struct{ Vars map[string]any } }
	defaults := map[string]any{"quorate_cluster": nil} // which has no default
	read("roles/quorate/meta/argument_specs.yml", &specs)
	read("roles/quorate/defaults/main.yml", &defaults)
	example := read("inventory.yml", &inventory)

	explained := map[string]bool{}
	for name := range specs.Specs.Main.Options {
		explained[name] = true
	}
	has := map[string]bool{}
	for name := range defaults {
		has[name] = true
	}
	if diff := cmp.Diff(explained, has); diff != "" || len(has) < 10 {
		t.Errorf("meta/argument_specs.yml and defaults/main.yml differ (-explained +default):\n%s", diff)
	}
	for name := range inventory.Quorate.Vars {
		if strings.HasPrefix(name, "quorate_") && !has[name] {
			t.Errorf("inventory.yml has %s, which the role does not know", name)
		}
	}
	page, err := os.ReadFile("../docs/start/install.md")
	if _, inventory, found := strings.Cut(example, "\nquorate:"); err != nil || !found ||
		!strings.Contains(string(page), "```yaml\nquorate:"+inventory+"```") {
		t.Errorf("the inventory in docs/start/install.md differs from contrib/ansible/inventory.yml (read error: %v)", err)
	}
}
