//quorate:tier test

package clusterd

import (
	"strings"
	"testing"

	"quorate/node/options"
)

func TestOptionsListAllFaults(t *testing.T) {
	o := options.Node{Name: "-bad", StateDir: "relative", Listen: "nowhere", KeeperPort: 70000, Profile: "hasty"}
	o.EnsureDefaults()
	err := o.Validate()
	for _, want := range []string{"-bad", "relative", "nowhere", "70000", "hasty"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not named in %v", want, err)
		}
	}
	good := options.Node{Name: "s1"}
	good.EnsureDefaults()
	if err := good.Validate(); err != nil {
		t.Error(err)
	}
}
