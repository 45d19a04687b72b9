package ansible

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// TestRole creates a cluster of two servers, and then changes the inventory as an administrator would.
func TestRole(t *testing.T) {
	if os.Getenv(wantedEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=ansible) to run the Ansible role on the lab: it takes minutes", wantedEnv)
	}
	p := raise(t)
	old, newer := packages(t, p.dir)
	access := filepath.Join(p.dir, "access")
	p.vars = map[string]any{
		"ansible_become": false, "ansible_python_interpreter": "/usr/bin/python3", // the lab's servers have no sudo
		"quorate_package": old, "quorate_cluster": "ws08r2-cl01", "quorate_address": "192.168.100.200",
		"quorate_portals": []string{"192.168.0.1:3260"},
		"quorate_volumes": []any{map[string]any{"name": "Volume1"}}, "quorate_clusterd": map[string]any{"accel": "tcg"},
		"quorate_users": []any{map[string]any{"name": "anna", "role": "operator"}}, "quorate_users_dir": access,
		// as YAML reads `level: off`
		"quorate_placement": map[string]any{"memory": 90, "reserve": 1}, "quorate_balance": map[string]any{"level": false, "hours": "22-6"},
	}
	two, three := []string{"s1", "s2"}, []string{"s1", "s2", "s3"}

	if n := p.changed(two, "--check"); n == 0 {
		t.Error("--check on new servers reported no changes")
	}
	p.on("s1", "test", "!", "-e", "/usr/bin/clusterctl")
	if out, err := p.run(two, "--limit", "s1"); err == nil || !strings.Contains(out, "Missing: s2.") {
		t.Errorf("run limited to s1 = %v, want a failure that names s2 as missing: %s", err, out)
	}
	p.changed(two)
	p.stands(2)
	if info, err := os.Stat(filepath.Join(access, "anna.yaml")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("Stat of the access file = %v, %v, want mode 0600", info, err)
	}
	for _, args := range [][]string{{"--check"}, nil} {
		if n := p.changed(two, args...); n != 0 {
			t.Errorf("%q: %d changes, want none", args, n)
		}
	}

	p.vars["quorate_package"] = newer
	p.vars["quorate_clusterd"] = map[string]any{"accel": "tcg", "log-level": "debug"}
	p.vars["quorate_noded"] = map[string]any{"log-level": "debug"}
	p.changed(three)
	p.stands(3)
	p.oneAfterTheOther()
	if n := p.changed(three); n != 0 {
		t.Errorf("%d changes, want none", n)
	}

	p.vars["quorate_clusterd"] = map[string]any{"accel": "tcg", "log-level": "loud"}
	if out, err := p.run(three); err == nil || !strings.Contains(out, "loud") {
		t.Errorf("run with an invalid log level = %v, want a failure that names the value: %s", err, out)
	}
	for _, node := range two {
		if got := p.on(node, "cat", "/etc/quorate/clusterd.yaml"); !strings.Contains(got, "log-level: debug") {
			t.Errorf("clusterd.yaml on %s after the failed run = %q, want the previous log level", node, got)
		}
	}
	p.vars["quorate_clusterd"] = map[string]any{"accel": "tcg", "log-level": "debug"}

	p.vars["quorate_cluster"] = "other"
	if out, err := p.run(three); err == nil || !strings.Contains(out, "s1 is in the cluster ws08r2-cl01, and quorate_cluster is other") {
		t.Errorf("run on servers of another cluster = %v, want a failure that names both clusters: %s", err, out)
	}
}

// packages are the project's package, and the same with a higher version.
func packages(t *testing.T, dir string) (old, newer string) {
	t.Helper()
	sh := exec.CommandContext(t.Context(), "sh", "-ec", `
make -C ../.. package "BIN=$1/bin" CLIENTS=
mv "$1"/bin/quorate_*.deb "$1/old.deb"
dpkg-deb --raw-extract "$1/old.deb" "$1/tree"
sed -i 's/^Version: .*/&+1/' "$1/tree/DEBIAN/control"
dpkg-deb -Znone --build "$1/tree" "$1/newer.deb"`, "sh", dir)
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("build the packages: %v: %s", err, out)
	}
	return filepath.Join(dir, "old.deb"), filepath.Join(dir, "newer.deb")
}

// stands checks that the cluster matches the inventory and has the given number of nodes.
func (p *play) stands(nodes int) {
	p.t.Helper()
	var s struct {
		Cluster struct{ Name, Address string }
		Quorum  struct{ Witness struct{ State string } }
		Nodes   []struct{ State string }
		Volumes []struct{ Name, State string }
	}
	text := p.on("s1", "clusterctl", "status", "-o", "json")
	must(p.t, json.Unmarshal([]byte(text), &s))
	up := 0
	for _, n := range s.Nodes {
		if n.State == "up" {
			up++
		}
	}
	if got, want := fmt.Sprint(s.Cluster, up, s.Volumes), fmt.Sprintf("{ws08r2-cl01 192.168.100.200} %d [{Volume1 online}]",
		nodes); got != want {
		p.t.Errorf("the cluster is %s, want %s: %s", got, want, text)
	}
	if s.Quorum.Witness.State != "online" {
		p.t.Errorf("witness state = %q, want online: %s", s.Quorum.Witness.State, text)
	}
	if got := p.on("s1", "clusterctl", "placement", "show", "-o", "json"); !strings.Contains(got, `"memory_percent": 90`) ||
		strings.Contains(got, `"memory_is_auto": true`) || !strings.Contains(got, `"reserve": 1`) {
		p.t.Errorf("placement show = %s, want the inventory's memory limit 90 and reserve 1", got)
	}
}

// oneAfterTheOther checks that clusterd was never down on two nodes at once, and that noded kept running.
func (p *play) oneAfterTheOther() {
	p.t.Helper()
	type pause struct{ from, to int64 }
	pauses := map[string][]pause{}
	for _, node := range []string{"s1", "s2"} {
		var from int64
		for line := range strings.Lines(p.on(node, "cat", "/run/units/log")) {
			var what, unit string
			var at int64
			_, err := fmt.Sscan(line, &at, &what, &unit)
			must(p.t, err)
			switch {
			case unit == "clusterd" && what == "stop":
				from = at
			case unit == "clusterd" && what == "started" && from != 0:
				pauses[node] = append(pauses[node], pause{from, at})
			case unit == "noded" && what == "stop":
				p.t.Errorf("noded on %s was stopped, which kills the VMs there", node)
			}
		}
	}
	if len(pauses["s1"]) < 2 || len(pauses["s2"]) < 2 {
		p.t.Fatalf("clusterd was restarted %v, want for the upgrade and for the settings", pauses)
	}
	for _, a := range pauses["s1"] {
		for _, b := range pauses["s2"] {
			if a.from < b.to && b.from < a.to {
				p.t.Errorf("clusterd was down on s1 during %v and on s2 during %v, want no overlap", a, b)
			}
		}
	}
}
