//quorate:tier test

package ansible

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"quorate/test/lab"
	"quorate/test/lab/box"
)

const (
	// wantedEnv enables the test, which takes minutes.
	wantedEnv = "QUORATE_ANSIBLE"
	// labEnv is set to the lab's directory when this program runs as Ansible's ssh.
	labEnv = "QUORATE_ANSIBLE_LAB"
)

func TestMain(m *testing.M) {
	box.MaybeInit()
	if dir := os.Getenv(labEnv); dir != "" {
		os.Exit(ssh(dir, os.Args[1:]))
	}
	os.Exit(m.Run())
}

// ssh runs a command on a server of the lab. Ansible names both at the end, after the options.
func ssh(dir string, args []string) int {
	if len(args) == 2 && args[1] == "ControlPersist" { // Ansible probes whether ssh supports this option
		return 0
	}
	l, err := lab.Open(dir)
	if err == nil {
		var code int
		stdio := box.Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}
		if code, err = l.Exec(context.Background(), args[len(args)-2], []string{"sh", "-c", args[len(args)-1]}, stdio); err == nil {
			return code
		}
	}
	fmt.Fprintln(os.Stderr, err)
	return 255 // as ssh does (ssh(1), EXIT STATUS)
}

// play is a lab with an inventory.
type play struct {
	t    *testing.T
	lab  *lab.Lab
	dir  string
	vars map[string]any
}

// raise starts servers without Quorate.
func raise(t *testing.T) *play {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "qa")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(dir, "none"), 0o755)) // the servers have only the package's programs
	l, err := lab.Up(t.Context(), lab.Options{
		Name: filepath.Base(dir), Dir: filepath.Join(dir, "lab"), Nodes: 3, NoDaemons: true, Bin: filepath.Join(dir, "none"),
	})
	must(t, err)
	t.Cleanup(func() { must(t, l.Down()); must(t, os.RemoveAll(dir)) })
	here, err := filepath.Abs("server")
	must(t, err)
	p := &play{t: t, lab: l, dir: dir}
	for _, node := range l.Nodes() {
		p.on(node, filepath.Join(here, "prepare"), here)
	}
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// on runs a command on a server, and returns its output.
func (p *play) on(node string, argv ...string) string {
	p.t.Helper()
	var out, errs strings.Builder
	if code, err := p.lab.Exec(p.t.Context(), node, argv, box.Stdio{Out: &out, Err: &errs}); code != 0 || err != nil {
		p.t.Fatalf("%s: %q: exit status %d, %v: %s%s", node, argv, code, err, out.String(), errs.String())
	}
	return out.String()
}

// run runs the example playbook for the given servers, and returns Ansible's output.
func (p *play) run(hosts []string, args ...string) (string, error) {
	p.t.Helper()
	exe, err := os.Executable()
	must(p.t, err)
	named := map[string]any{}
	for _, h := range hosts {
		named[h] = nil
	}
	text, err := yaml.Marshal(map[string]any{"quorate": map[string]any{"hosts": named, "vars": p.vars}})
	must(p.t, err)
	inventory := filepath.Join(p.dir, "inventory.yml")
	must(p.t, os.WriteFile(inventory, text, 0o600))
	cmd := exec.CommandContext(p.t.Context(), "ansible-playbook", append([]string{"--inventory", inventory, "quorate.yml"}, args...)...)
	cmd.Dir = "../../contrib/ansible"
	cmd.Env = append(os.Environ(), labEnv+"="+p.lab.Dir(), "ANSIBLE_SSH_EXECUTABLE="+exe,
		"ANSIBLE_PIPELINING=1", "ANSIBLE_SSH_TRANSFER_METHOD=piped",
		"ANSIBLE_SSH_USETTY=0", "ANSIBLE_NOCOLOR=1", "ANSIBLE_DISPLAY_SKIPPED_HOSTS=0", "ANSIBLE_LOCAL_TEMP="+p.dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// changed runs the playbook, which must succeed, and returns the number of changes.
func (p *play) changed(hosts []string, args ...string) (changes int) {
	p.t.Helper()
	out, err := p.run(hosts, args...)
	if err != nil {
		p.t.Fatalf("ansible-playbook: %v: %s", err, out)
	}
	recap := regexp.MustCompile(`(?m)^s\d .* changed=(\d+) `).FindAllStringSubmatch(out, -1)
	if len(recap) != len(hosts) {
		p.t.Fatalf("%d servers took part, want %d: %s", len(recap), len(hosts), out)
	}
	for _, m := range recap {
		n := 0
		_, err := fmt.Sscan(m[1], &n)
		must(p.t, err)
		changes += n
	}
	p.t.Logf("%q, %q: %d changes", hosts, args, changes)
	if p.t.Failed() || testing.Verbose() {
		p.t.Log(out)
	}
	return changes
}
