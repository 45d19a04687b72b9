package e2e

import (
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestShareThatCannotGuardIsRefused checks that a share witness and a directory volume are rejected, with the
// reason and without leftovers, if the file system cannot fence them.
func TestShareThatCannotGuardIsRefused(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "--name", "Volume1")
	for dir, why := range map[string]string{
		"/var/lib/quorate": "local to one node", "/ClusterStorage/Volume1": "needs the quorum", "/proc": "local to one node",
		"/nowhere": "no such file",
	} {
		if _, errs, code := s.Ctl("s1", "quorum", "set", "node-and-share-majority", "--share", dir); code != 4 || !strings.Contains(errs, why) {
			t.Errorf("quorum set --share %s: status %d, stderr %q, want 4 and %q", dir, code, errs, why)
		} else {
			s.Tell("%s", strings.TrimSpace(errs))
		}
	}
	for dir, why := range map[string]string{
		"/var/lib/quorate": "local to one node", "/ClusterStorage/Volume1": "already a cluster shared volume", "/nowhere": "no such file",
	} {
		if _, errs, code := s.Ctl("s1", "csv", "add", "--path", dir); code != 4 || !strings.Contains(errs, why) {
			t.Errorf("csv add --path %s: status %d, stderr %q, want 4 and %q", dir, code, errs, why)
		} else {
			s.Tell("%s", strings.TrimSpace(errs))
		}
	}
	if q, err := s.QuorumOf("s2"); err != nil || q.Mode != "node-and-disk-majority" || q.Witness.State != "online" {
		t.Fatalf("quorum = %+v, %v, want node-and-disk-majority with an online witness", q, err)
	}
}
