package storage

import (
	"slices"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestGroupsThatTheMeasureLacksAreListed(t *testing.T) {
	groups := []*apipb.GroupInfo{{Name: "sql", Volume: "V1"}, {Name: "files", Volume: "V1"}, {Name: "web", Volume: "V2"}}
	measured := []*apipb.VolumeContent{{Kind: "vm", Name: "sql"}, {Kind: "other", Name: "files"}}
	for _, c := range []struct {
		contents []*apipb.VolumeContent
		want     []string
	}{
		{measured, []string{"vm sql", "other files", "unmeasured files"}},
		{nil, []string{"unmeasured sql", "unmeasured files"}},
	} {
		var got []string
		for _, row := range withUnlistedGroups(c.contents, groups, "V1") {
			got = append(got, row.Kind+" "+row.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("rows = %q, want %q", got, c.want)
		}
	}
}
