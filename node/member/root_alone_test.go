package member

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	pb "quorate/cluster/clusterpb"
)

// TestRemoteRequestsCannotExposeServerDirectories checks that a remote request can neither expose nor hide a
// server's directory.
func TestRemoteRequestsCannotExposeServerDirectories(t *testing.T) {
	disk := &pb.Resource{Name: "data", Type: "disk", Settings: map[string]string{"mount": "/srv/files"}}
	for _, c := range []struct {
		typ, set string
		refused  string
	}{
		{"disk", "mount=/srv/db", ""},
		{"disk", "mount=/mnt/db", ""},
		{"disk", "mount=/srv", "/srv may be a directory"},
		{"disk", "mount=/srvx", "/srvx may be a directory"},
		{"disk", "mount=/etc", "/etc may be a directory"},
		{"disk", "mount=/root/.ssh", "/root/.ssh may be a directory"},
		{"disk", "size=20GiB", ""},
		{"share", "path=/srv/files", ""},
		{"share", "path=/srv/files/pub", ""},
		{"share", "path=/srv/filesystem", "is not on a disk"},
		{"share", "path=/etc", "is not on a disk"},
	} {
		name, value, _ := strings.Cut(c.set, "=")
		set := map[string]string{name: value}
		err := placesOverNetwork(&pb.Resource{Type: c.typ, Settings: set}, set, []*pb.Resource{disk})
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s with %s: %v, want %q", c.typ, c.set, err, c.refused)
		}
		if err != nil && (connect.CodeOf(err) != connect.CodePermissionDenied || !strings.Contains(err.Error(), "as root on a node")) {
			t.Errorf("%s with %s: error = %v, want PermissionDenied that suggests running as root on a node", c.typ, c.set, err)
		}
	}
}
