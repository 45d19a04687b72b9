package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/ui/cli/kit"
)

// TestNoFlagIsOctal gives a number with leading zeros to every flag, whatever its type.
func TestNoFlagIsOctal(t *testing.T) {
	integers := 0
	eachFlag(rootCommand(kit.NewApp(nil, nil, nil)), func(cmd *cobra.Command, f *pflag.Flag) {
		if f.Value.Set("042") == nil && strings.Contains(f.Value.String(), "34") {
			t.Errorf("%s --%s 042 = %s, want 42", cmd.CommandPath(), f.Name, f.Value)
		}
		if !strings.Contains(f.Value.Type(), "int") {
			return
		}
		integers++
		for text, want := range map[string]string{"042": "42", "089": "89", "00": "0", "0x2a": "42", "0o52": "42", "1_000": "1000"} {
			if err := f.Value.Set(text); err != nil || f.Value.String() != want {
				t.Errorf("%s --%s %s = %s, %v; want %s", cmd.CommandPath(), f.Name, text, f.Value, err, want)
			}
		}
	})
	if integers < 15 {
		t.Errorf("found %d integer flags, want at least 15", integers)
	}
}

func TestPaddedVLANReachesTheRequest(t *testing.T) {
	f := newFake(t)
	r := f.run(t, "vm", "nic", "add", "web", "--network", "br0", "--vlan", "042")
	if asked := strings.Join(f.asked, "\n"); !strings.Contains(asked, "vlan:42") {
		t.Errorf("vm nic add --vlan 042 asks %s (%+v), want VLAN 42", asked, r)
	}
}
