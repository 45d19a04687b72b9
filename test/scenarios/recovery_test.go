package scenarios

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"quorate/test/lab"
	"quorate/test/stage"
)

// recoveryScenarios restores a lost cluster from its backup.
func recoveryScenarios() []scenario {
	return []scenario{{
		name: "nodes-lost", story: "the disks of all servers are erased; the SAN survives, and a backup restores every VM, group and policy",
		nodes: 2, fresh: true,
		play: nodesLost,
	}, {
		name: "cluster-destroyed", story: "a cluster is renamed and then destroyed; its servers form a new cluster, " +
			"which adopts the volume and its VM", nodes: 2, fresh: true,
		play: clusterDestroyed,
	}}
}

func nodesLost(s *stage.Stage) {
	s.Create()
	s.Furnish()
	for _, args := range [][]string{
		{"vnet", "add", "External", "--bridge", "br0"},
		{"vm", "create", "web", "--disk-size", "64MiB", "--memory", "64MiB"},
		{"vm", "add", "web"},
		{"group", "set", stage.Machine, "--priority", "high", "--preferred", "s2,s1"},
		{"group", "create", "files"},
		{"resource", "add", "files", "ip", "--type", "address", "ip=192.168.100.77"},
		{"rule", "set", "apart", "--apart", "web", stage.Machine},
		{"placement", "set", "--memory", "80%"},
		{"vm", "start", "web"},
		{"group", "start", "files"},
	} {
		s.Must("s1", args...)
	}
	dir, err := os.MkdirTemp("", "backup")
	s.Check(err)
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "cluster.json")
	s.Must("s2", "cluster", "backup", file)
	before := settingsOf(s, file)
	eraseAndRestore(s, file)
	s.Must("s1", "cluster", "backup", file)
	if after := settingsOf(s, file); after != before {
		s.Fatalf("the restored settings differ; before:\n%s\nafter:\n%s", before, after)
	}
	s.Verify()
}

// eraseAndRestore erases all nodes, and restores the cluster from a backup of its settings.
func eraseAndRestore(s *stage.Stage, file string) {
	s.Acknowledged()
	for _, n := range s.Lab.Nodes() {
		s.Tell("%s: its disks are erased", n)
		if out, code := s.Sh(n,
			"pkill -9 -x clusterd; find /var/lib/quorate -xdev -type f -delete; find /var/lib/quorate -xdev -type f"); out != "" || code != 0 {
			s.Fatalf("erasing %s: status %d, remaining files %q, want 0 and none", n, code, out)
		}
		s.Kill(n)
	}
	restore := []string{"cluster", "restore", file, "--force"}
	for _, n := range s.Lab.Nodes() {
		s.Start(n)
		s.Answers(n)
		restore = append(restore, "--node", n)
	}
	s.Must("s1", restore...)
	s.Healthy()
}

func clusterDestroyed(s *stage.Stage) {
	s.Create()
	s.Furnish()
	var disks []struct{ ID, Role string }
	s.Check(json.Unmarshal([]byte(s.Must("s1", "disk", "list", "-o", "json")), &disks))
	s.Must("s2", "cluster", "rename", "old")
	if _, errs, code := s.Ctl("s2", "cluster", "destroy", "--cluster-name", "old"); code == 0 ||
		!strings.Contains(errs, "not off: "+stage.Machine) {
		s.Fatalf("cluster destroy with a running VM: status %d, stderr %q, want a refusal that names the VM", code, errs)
	}
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s2", "cluster", "destroy", "--cluster-name", "OLD")
	line := strings.TrimSpace(s.Must("s2", "node", "enroll"))
	s.Must("s1", "create", "--name", "new", "--ip", stage.Address, "--portal", lab.Portal, "--node", "s1", "--node", line, "--force")
	s.Must("s1", "csv", "enable")
	for _, d := range disks {
		if d.Role == "volume" {
			s.Must("s1", "csv", "add", "--keep", "--force", d.ID)
		}
	}
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Healthy()
	s.Verify()
}

// settingsOf are the parts of a backup that must be the same after a restore.
func settingsOf(s *stage.Stage, file string) string {
	text, err := os.ReadFile(file)
	s.Check(err)
	var b struct {
		State struct {
			Cluster         struct{ Name, Address, Placement any }
			VirtualNetworks any
			Affinities      map[string]struct{ Kind, Groups any }
			Volumes         map[string]struct{ Disk any }
			Groups          map[string]struct{ Type, Volume, Desire, Policy, Resources any }
		}
	}
	s.Check(json.Unmarshal(text, &b))
	out, err := json.MarshalIndent(b.State, "", " ")
	s.Check(err)
	return strings.TrimSpace(string(out))
}
