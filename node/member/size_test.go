package member

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestSizesAreChecked checks that a disk or volume that is too large, for good or for the database's format,
// is refused with the limit or the remedy.
func TestSizesAreChecked(t *testing.T) {
	own, share := &pb.Volume{Name: "Volume1", Disk: "d"}, &pb.Volume{Name: "nfs", Directory: "/srv"}
	for name, c := range map[string]struct {
		got  error
		want string
	}{
		"disk of 8 TiB":       {CheckDiskSize(own, 8<<40), ""},
		"disk of 62 TiB":      {CheckDiskSize(own, 62<<40), ""},
		"larger disk":         {CheckDiskSize(own, 62<<40+1), "62 TiB"},
		"disk in a directory": {CheckDiskSize(share, 100<<40), ""},
		"volume of 16 TiB":    {CheckVolumeSize("V", 16<<40), ""},
		"volume of 64 TiB":    {CheckVolumeSize("V", 64<<40), ""},
		"larger volume":       {CheckVolumeSize("V", 65<<40), "64 TiB"},
	} {
		if (c.got == nil) != (c.want == "") || c.got != nil && !strings.Contains(c.got.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, c.got, c.want)
		}
	}
}
