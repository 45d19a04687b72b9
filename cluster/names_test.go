package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func newRole(name string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: TypeRole, Owner: 1}}}}
}

func TestNamesOfAnyScript(t *testing.T) {
	d := newDB(t)
	for _, good := range []string{"Бухгалтерия 1", "数据库", "Web (2)", "_old", "Größe+1", strings.Repeat("ы", 64)} {
		d.must(newRole(good))
	}
	for bad, why := range map[string]string{
		"": "empty", " a": "begin", "a ": "ends with a space", "a  b": "two spaces in a row", "-a": "begin", "../x": "begin",
		"a/b": "'/'", "a,b": "','", "a|b": "'|'", "a:b": "':'", "a\nb": "'\\n'", "a\u202eb": "contains", "a\u00a0b": "contains",
		"a\xffb":                "UTF-8",
		strings.Repeat("ы", 65): "65 characters", strings.Repeat("数", 43): "129 bytes",
	} {
		d.refused(newRole(bad), why)
	}
	d.refused(newRole("бухгалтерия 1"), "a group named Бухгалтерия 1 already exists")
}

// TestNamesOfAnyScriptWaitForTheFormat checks that non-ASCII names are refused before formatNames.
func TestNamesOfAnyScriptWaitForTheFormat(t *testing.T) {
	d := newDB(t)
	d.State().Cluster.Format = formatNames - 1
	d.must(newRole("web"))
	d.must(newRole("WEB"))
	d.refused(newRole("Бухгалтерия"), "cluster upgrade")
	d.State().Cluster.Format = formatNames
	d.refused(newRole("Web"), "already")
	d.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "WEB"}}})
}

// TestOldNamesMayDifferInCase checks that names from before formatNames that differ only in case block
// neither changes nor new volumes.
func TestOldNamesMayDifferInCase(t *testing.T) {
	d := newDB(t)
	d.State().Cluster.Format = formatNames - 1
	d.must(newRole("web"))
	rule := func(name string, hard bool) *pb.Command {
		return &pb.Command{Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: &pb.Affinity{
			Name: name, Kind: pb.AffinityKind_AFFINITY_KIND_APART, Hard: hard, Groups: []string{"sql", "web"},
		}}}}
	}
	d.must(rule("apart", false))
	d.must(rule("Apart", false))
	d.State().Cluster.Format = formatNames
	d.must(rule("apart", true))
	d.refused(rule("APART", true), "a rule named Apart already exists")

	volume := func(disk, name string) *pb.Command {
		d.must(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: disk, Size: 1 << 30}}}})
		return &pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: disk, Name: name, Coordinator: 1}}}
	}
	d.must(volume("w", "volume2"))
	d.must(volume("x", ""))
	if d.State().Volumes["Volume3"] == nil {
		t.Errorf("volumes after adding volume2 and an unnamed one = %v, want the last one named Volume3", d.State().Volumes)
	}
}
