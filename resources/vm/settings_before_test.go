package vm

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

// TestSettingsOfEarlierVersionsMeanTheSame checks that any YAML that the previous parser accepted still has
// the same meaning. Only numbers with leading zeros have changed: they are no longer octal.
func TestSettingsOfEarlierVersionsMeanTheSame(t *testing.T) {
	values := []string{
		"2048", "0x800", "0o4000", "2_048", "+2048", "-1", "2048.0", "2e3", "1e9", ".5", "0", "~", "null", "", "true", "yes", "off",
		"a b", "'2048'", `"a\tb"`, "!!int 5",
		"&a 2048", "[]", "{}", "2001-01-02", "52:54:00:12:34:56", "52:54:00:AB:34:56", "1:30", "!!str 12", "|\n    text",
		">-\n    more\n    text", "9223372036854775807", "1048576 # as before",
	}
	keys := []string{"name", "machine_type", "memory_mib", "cpus", "cpu_model", "guest_agent", "kernel", "append", "iso"}
	rapid.Check(t, func(t *rapid.T) {
		value := rapid.SampledFrom(values)
		var text strings.Builder
		for _, key := range rapid.SliceOfNDistinct(rapid.SampledFrom(keys), 0, 5, rapid.ID).Draw(t, "keys") {
			fmt.Fprintf(&text, "%s: %s\n", key, value.Draw(t, key))
		}
		for i := range rapid.IntRange(0, 2).Draw(t, "disks") {
			if i == 0 {
				text.WriteString("disks:\n")
			}
			fmt.Fprintf(&text, "- path: d%d\n  format: raw\n  size: %s\n", i, value.Draw(t, "size"))
		}
		if rapid.Bool().Draw(t, "card") {
			fmt.Fprintf(&text, "networks: [{name: x, mac: %s}]\n",
				rapid.SampledFrom([]string{"52:54:00:12:34:56", "52:54:00:AB:34:56"}).Draw(t, "mac"))
		}
		var want Settings
		d := yaml.NewDecoder(strings.NewReader(text.String()))
		d.KnownFields(true)
		if d.Decode(&want) != nil {
			return
		}
		for i, n := range want.Networks {
			want.Networks[i].MAC = strings.ToLower(n.MAC)
		}
		if got, err := parse([]byte(text.String())); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s\nis read as %+v, %v; before it was %+v", text.String(), got, err, want)
		}
	})
}
