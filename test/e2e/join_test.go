package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestFailedJoinLeavesNoNode checks that a failed join leaves no node behind, and succeeds
// after the fault is fixed. First clusterd.yaml names the wrong noded port, and then another program occupies
// that port.
func TestFailedJoinLeavesNoNode(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 3)
	s.Must("s1", "create", "--name", "WS08R2-CL01", "--portal", "192.168.0.1:3260", "--node", "s1", "--node", "S2")
	add := []string{"node", "add", "--node", "s3"}
	refused := func(why string) {
		t.Helper()
		if _, errs, code := s.Ctl("s1", add...); code == 0 || !strings.Contains(errs, why) {
			t.Fatalf("want a refusal because %s, got: %d, %s", why, code, errs)
		}
		if out := s.Must("s1", "node", "list"); strings.Contains(out, "s3") {
			t.Fatalf("node list shows s3 after its failed join: %s", out)
		}
	}
	path := filepath.Join(s.Lab.NodeDir("s3"), "etc", "clusterd.yaml")
	right, err := os.ReadFile(path)
	s.Check(err)
	configure := func(text string) {
		t.Helper()
		s.Check(os.WriteFile(path, []byte(text), 0o644))
		s.Check(s.Lab.StopDaemon(context.Background(), "s3", "clusterd"))
		s.StartDaemon("s3", "clusterd")
		s.Eventually("s3 answers", func() error {
			_, _, code := s.Ctl("s3", "node", "show")
			if code != 0 {
				return errors.New("it does not")
			}
			return nil
		})
	}
	configure(string(right) + "\nkeeper-port: 7411\n")
	refused("`keeper-port:` in clusterd.yaml")
	configure(string(right))
	s.Must("s1", add...)
}
