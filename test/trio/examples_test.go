package trio

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// examplesRun runs the programs in contrib/examples against a cluster with a running VM.
func examplesRun(t *testing.T, n *Node, machine string) {
	run := func(dir string, env []string, name string, args ...string) (out string, err error) {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	const examples = "../../contrib/examples"
	socket := n.opt.SocketPath()
	if out, err := run(examples, []string{"SOCKET=" + socket}, "sh", "problems.sh"); err != nil {
		t.Errorf("problems.sh finds the cluster not well: %v: %s", err, out)
	}
	if out, err := run(examples, []string{"SOCKET=" + socket + "x"}, "sh", "problems.sh"); err == nil || !strings.Contains(out, "curl") {
		t.Errorf("problems.sh without clusterd = %v, want a failure from curl: %s", err, out)
	}
	if out, err := run(examples, nil, "python3", "machines.py", socket); err != nil ||
		!regexp.MustCompile(`(?m)^`+machine+`,online,s\d$`).MatchString(out) {
		t.Errorf("machines.py = %q, %v, want %s listed as online", out, err, machine)
	}
	out, err := run(copyOutOfCheckout(t, examples+"/note"), []string{"GOFLAGS=-mod=mod"}, "go", "run", ".", "-socket", socket,
		"an example's note")
	if err != nil || !strings.Contains(out, "info: an example's note") {
		t.Errorf("the note example = %q, %v, want its event printed", out, err)
	}
}

// copyOutOfCheckout copies the Go program out of the checkout, as docs/reference/scripting.md says.
func copyOutOfCheckout(t *testing.T, program string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err := errors.Join(err, os.CopyFS(dir, os.DirFS(program)), os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600)); err != nil {
		t.Fatal(err)
	}
	edit := exec.CommandContext(t.Context(), "go", "mod", "edit", "-replace=quorate="+root)
	edit.Dir = dir
	if out, err := edit.CombinedOutput(); err != nil {
		t.Fatalf("prepare the example outside the checkout: %v: %s", err, out)
	}
	return dir
}
