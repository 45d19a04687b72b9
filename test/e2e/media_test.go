package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// TestMediaFromAnywhere checks that a remote administrator can upload an ISO image, that a VM keeps it after
// a failover, and that no file of a node can be imported that way.
func TestMediaFromAnywhere(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	const medium = "Драйверы 1.iso"
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	installClientConfig(s)
	ctl := func(args ...string) (string, int) {
		t.Helper()
		out, errs, code := exec(s, lab.Admin, append([]string{"clusterctl", "--cluster", stage.Cluster}, args...)...)
		return out + errs, code
	}
	must := func(args ...string) string {
		t.Helper()
		text, code := ctl(args...)
		if code != 0 {
			t.Fatalf("%v: exit status %d: %s", args, code, text)
		}
		return text
	}
	refused := func(want string, args ...string) {
		t.Helper()
		if text, code := ctl(args...); code != 4 || !strings.Contains(text, want) {
			t.Fatalf("%v: exit status %d, want 4 and %q: %s", args, code, want, text)
		}
	}
	if _, errs, code := exec(s, lab.Admin, "sh", "-c", "head -c 9000001 /dev/urandom > '/tmp/"+medium+"'"); code != 0 {
		t.Fatalf("creating the ISO file failed: %s", errs)
	}
	must("media", "add", "/tmp/"+medium)
	sent, _, _ := exec(s, lab.Admin, "sha256sum", "/tmp/"+medium)
	for _, node := range s.Lab.Nodes() {
		if have, _ := s.Sh(node, "sha256sum '/ClusterStorage/Volume1/.media/"+medium+"'"); strings.Fields(have)[0] != strings.Fields(sent)[0] {
			t.Fatalf("checksum of the ISO image on %s = %s, want %s", node, have, sent)
		}
	}
	refused("clusterctl media add FILE", "vm", "insert", stage.Machine, "/var/lib/quorate/identity/node.key")
	refused("clusterctl media add FILE", "vm", "create", "thief", "--image", "/etc/passwd")
	must("vm", "insert", stage.Machine, medium)
	refused("used by "+stage.Machine, "media", "remove", medium)
	refused("used by "+stage.Machine, "media", "add", "/tmp/"+medium, "--replace")
	var list []struct{ Machines []string }
	if err := json.Unmarshal([]byte(must("media", "list", "-o", "json")), &list); err != nil || len(list) != 1 || len(list[0].Machines) != 1 {
		t.Fatalf("media list = %+v, %v, want one ISO image that one VM uses", list, err)
	}
	s.Home("s2") // a live migration with the ISO image
	s.Home("s1")
	_, _, before := s.MustStatus("s2").Owner()
	s.Kill("s1")
	s.MovedTo("s2", before)
	if out, _ := s.Sh("s2", "ls -l /proc/$(cat /run/quorate/machines/"+stage.Machine+"/qemu.pid)/fd"); !strings.Contains(out, ".iso") {
		t.Errorf("after the failover the ISO image is not in its drive:\n%s", out)
	}
	s.Start("s1")
	s.Healthy()
	must("vm", "eject", stage.Machine)
	must("media", "remove", medium)
}
