package servers

import (
	"strings"
	"testing"
)

func TestModeThatHasNoUseForTheWitness(t *testing.T) {
	for _, c := range []struct {
		wish       witnessWish
		mode, want string
	}{
		{witnessWish{Mode: "Node_And_Disk Majority", Disk: "Cluster Disk 1"}, "node-and-disk-majority", ""},
		{witnessWish{Mode: "node-majority"}, "node-majority", ""},
		{witnessWish{Mode: "node-majority", Disk: "Cluster Disk 1"}, "", "choose the mode node-and-disk-majority"},
		{witnessWish{Mode: "node-and-share-majority", Disk: "Cluster Disk 1"}, "", "choose the mode node-and-disk-majority"},
		{witnessWish{Mode: "disk-only", Share: "/mnt/w"}, "", "choose the mode node-and-share-majority"},
		{witnessWish{Mode: "node-mayority"}, "", "did you mean node-majority?"},
	} {
		if got, err := readMode(c.wish); string(got) != c.mode || (err == nil) != (c.want == "") ||
			err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %q, %v, want %q, %q", c.wish, got, err, c.mode, c.want)
		}
	}
}
