package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestNodeExpectsItsOwnDirectoryAndTheSharesOfOthers(t *testing.T) {
	d := newDB(t)
	one, two := d.State().Nodes[1].Name, d.State().Nodes[2].Name
	seen := func(node, path, id string, remote bool) {
		d.must(&pb.Command{Kind: &pb.Command_DirectorySeen{DirectorySeen: &pb.KnownDirectory{Node: node, Path: path, Id: id, Remote: remote}}})
	}
	want := func(node, path string, ids ...string) {
		t.Helper()
		var got []string
		for _, k := range ExpectedDirectories(d.State(), node, path) {
			got = append(got, k.Id)
		}
		if !slices.Equal(got, ids) {
			t.Errorf("%s expects %q at %s, want %q", node, got, path, ids)
		}
	}
	seen(one, "/iso", "own disk", false)
	seen("evicted", "/iso", "old share", true)
	want("new", "/iso")
	want(one, "/iso", "own disk")
	want("evicted", "/iso", "old share")
	seen(one, "/iso", "share", true)
	want("new", "/iso", "share")
	want("new", "/backups")
	seen(one, "/backups", "common", false)
	seen(two, "/backups", "common", false)
	want("new", "/backups", "common", "common")
}
