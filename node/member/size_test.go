package member

import (
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// TestSizesAreChecked checks that a disk or volume that is too large, for good or for the database's format,
// is refused with the limit or the remedy.
func TestSizesAreChecked(t *testing.T) {
	own, share := &pb.Volume{Name: "Volume1", Disk: "d"}, &pb.Volume{Name: "nfs", Directory: "/srv"}
	old := &pb.State{Cluster: &pb.Cluster{Format: cluster.LargeVolumeFormat - 1}}
	upgraded := &pb.State{Cluster: &pb.Cluster{Format: cluster.LargeVolumeFormat}}
	for name, c := range map[string]struct {
		got  error
		want string
	}{
		"disk of 8 TiB, old format":    {CheckDiskSize(old, own, 8<<40), ""},
		"larger disk, old format":      {CheckDiskSize(old, own, 8<<40+1), "cluster upgrade"},
		"disk of 62 TiB":               {CheckDiskSize(upgraded, own, 62<<40), ""},
		"larger disk":                  {CheckDiskSize(upgraded, own, 62<<40+1), "62 TiB"},
		"disk that no format allows":   {CheckDiskSize(old, own, 100<<40), "62 TiB"},
		"disk in a directory":          {CheckDiskSize(old, share, 100<<40), ""},
		"volume of 16 TiB, old format": {CheckVolumeSize(old, "V", 16<<40), ""},
		"larger volume, old format":    {CheckVolumeSize(old, "V", 17<<40), "cluster upgrade"},
		"volume of 64 TiB":             {CheckVolumeSize(upgraded, "V", 64<<40), ""},
		"larger volume":                {CheckVolumeSize(upgraded, "V", 65<<40), "64 TiB"},
	} {
		if (c.got == nil) != (c.want == "") || c.got != nil && !strings.Contains(c.got.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, c.got, c.want)
		}
	}
}
