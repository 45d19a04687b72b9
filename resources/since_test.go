package resources

import (
	"reflect"
	"testing"
	"time"
)

// TestSettingsAsOfAFormat checks that AsOf omits the fields that an older node would reject.
func TestSettingsAsOfAFormat(t *testing.T) {
	type disk struct {
		Path string
		Bus  string `since:"12"`
	}
	type settings struct {
		Name string
		Wait time.Duration `since:"11"`
		Fast bool          `since:"12"`

		Disks []disk
	}
	all := settings{"web", time.Minute, true, []disk{{"a", "nvme"}}}
	for format, want := range map[uint32]settings{
		8: {Name: "web", Disks: []disk{{Path: "a"}}}, 11: {Name: "web", Wait: time.Minute, Disks: []disk{{Path: "a"}}}, 12: all,
	} {
		if got := AsOf(all, format); !reflect.DeepEqual(got, want) {
			t.Errorf("as of format %d: %+v, want %+v", format, got, want)
		}
	}
	if all.Disks[0].Bus != "nvme" {
		t.Error("AsOf modified its argument")
	}
}
