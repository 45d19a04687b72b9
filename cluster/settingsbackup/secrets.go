package settingsbackup

import (
	"fmt"
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
)

// MissingParameters describes the secret parameters that a backup without secrets has omitted from a group's resources, and that the
// cluster's group lacks too.
func MissingParameters(saved, now *pb.Group) (out []string) {
	for _, r := range saved.GetResources() {
		var have map[string]string
		if i := slices.IndexFunc(now.GetResources(), func(is *pb.Resource) bool { return is.Name == r.Name }); i >= 0 {
			have = now.Resources[i].Settings
		}
		for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
			if r.Settings[name] == "" && have[name] == "" { // the database has no empty values
				out = append(out, fmt.Sprintf("the backup has no %s for %s of %s, so the group is not started: "+
					"set it with `clusterctl resource set %s %s %[1]s=SECRET`", name, r.Name, saved.Name, shell.Quote(saved.Name), shell.Quote(r.Name)))
			}
		}
	}
	return out
}
