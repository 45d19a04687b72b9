package e2e

import (
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// TestValidate checks that unclustered servers and a healthy cluster pass validation, that a probe VM
// migrates both ways and is deleted, that a switch that drops large packets is detected, and that
// CPU-intensive requests are rejected immediately.
func TestValidate(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	out, errs, code := s.Ctl("s1", "validate", "--node", "s1", "--node", "s2", "--portal", lab.SANAddress)
	for _, want := range []string{
		"a write of s2 is durable after", "finds the right address", "all nodes reserved the LUN at the same moment",
		"every node took the LUN over", "SYNCHRONIZE CACHE",
	} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("before the cluster: exit %d, %s, no %q in\n%s", code, errs, want, out)
		}
	}
	refused(s, "s1", "is not a kernel LUN", "validate", "--node", "s1", "--disk", "sda")
	s.Create()
	refused(s, "s1", "test kernel LUNs before you create the cluster", "validate", "--disk", "/dev/sda")
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "Cluster Disk 2")
	for _, more := range [][]string{nil, {"--node", "S1", "--node", "192.168.0.12"}} {
		if out, errs, code := s.Ctl("s1", append([]string{"validate"}, more...)...); code != 0 ||
			!strings.Contains(out, "the cluster uses the LUN as the witness") {
			t.Errorf("validate %v: status %d, want 0 and the witness LUN reported as in use: %s\n%s", more, code, errs, out)
		}
	}
	out, errs, code = s.Ctl("s1", "validate", "--probe-guest")
	if code != 0 || !strings.Contains(out, "nor gossip over UDP") || strings.Count(out, "the probe guest migrated in") != 2 {
		t.Errorf("validate --probe-guest: status %d, want 0, the gossip note and two migrations: %s\n%s", code, errs, out)
	}
	if strings.Contains(out, "for VMs with a TPM) does not work") {
		t.Errorf("swtpm fails on the volume:\n%s", out)
	}
	if left := s.Must("s1", "vm", "list"); strings.Contains(left, "validation-probe") {
		t.Errorf("the probe guest still exists after validation:\n%s", left)
	}
	for _, node := range []string{"s1", "s2"} {
		if out, code := s.Sh(node, "ip link set eth2 mtu 9000"); code != 0 {
			t.Fatalf("setting the MTU on %s failed: %s", node, out)
		}
	}
	if out, _, code := s.Ctl("s1", "validate"); code != 6 || !strings.Contains(out, "a packet of 9000 bytes does not arrive") {
		t.Errorf("validate with an unusable MTU: status %d, want 6 and a finding about 9000 bytes:\n%s", code, out)
	}
	refused(s, "s1", "s1 is named twice", "validate", "--node", "s1", "--node", "s1")
	refused(s, "s1", "one command accepts at most 64",
		append([]string{"validate"}, strings.Split(strings.Repeat("--node s1 ", 65), " ")[:130]...)...)
}
