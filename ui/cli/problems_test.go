package cli

import (
	"bytes"
	"strings"
	"testing"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

// TestProblemsHaveRemedies checks that every problem is reported once and that the commands in its remedy
// exist.
func TestProblemsHaveRemedies(t *testing.T) {
	s := &apipb.StatusResponse{
		Quorum:    &apipb.QuorumInfo{State: "at-risk", Witness: &apipb.Witness{Disk: "Cluster Disk 1", State: "offline"}},
		Networks:  []*apipb.NetworkInfo{{Name: "LAN", State: "up"}, {Name: "SAN", State: "partitioned", Detail: "s2 is not reached"}},
		Shortages: []*apipb.ShortageInfo{{Text: "no room for web"}},
		Backups: []*apipb.BackupStanding{
			{Machine: "w", Overdue: "nightly"}, {Machine: "a b", Overdue: "nightly"}, {Machine: "off", Failed: "no space left"},
		},
		Disarmed: &apipb.DisarmInfo{Why: "a new switch"},
		Update:   &apipb.UpdateInfo{State: "stopped"},
		Nodes: []*apipb.NodeInfo{
			{Name: "s0", State: "up", Version: "0.9.1", KeeperVersion: "0.9.0", Watchdog: &apipb.WatchdogInfo{Fault: "no device"}},
		},
		Volumes: []*apipb.VolumeInfo{
			{Name: "V1", State: "online", Size: 100, Used: 95, On: []*apipb.VolumeOnNode{{Node: "s1", State: "redirected"}}},
			{Name: "V2", State: "offline"},
		},
		Groups: []*apipb.GroupInfo{
			{Name: "a b", Type: "vm", State: "failed"},
			{Name: "ip", Type: "role", State: "paused"},
			{Name: "w", Type: "vm", State: "offline", Desired: "started"},
			{Name: "off", Type: "vm", State: "offline", Desired: "stopped"},
		},
	}
	for _, state := range []string{"up", "drained", "down", "fencing", "silent", "unmonitored", "quarantined"} {
		s.Nodes = append(s.Nodes, &apipb.NodeInfo{Name: state, State: state})
	}
	root := rootCommand(kit.NewApp(strings.NewReader(""), &bytes.Buffer{}, &bytes.Buffer{}))
	all, seen := answer.Problems(s), map[string]bool{}
	for i, p := range all {
		if i > 0 && p.Severity == answer.Critical && all[i-1].Severity == answer.Weak {
			t.Errorf("critical problem %q is listed after a warning", p.Text)
		}
		if p.Text == "" || p.Means == "" || p.Remedy == "" || seen[p.Text] {
			t.Errorf("got problem %v, want a unique text, an explanation and a remedy", p)
		}
		seen[p.Text] = true
		if _, command, is := strings.Cut(p.Remedy, "clusterctl "); is {
			cmd := commandOf(root, strings.Fields(command))
			if cmd == nil {
				t.Errorf("a remedy names the unknown command %q", command)
				continue
			}
			checkFlags(t, "problems", command, cmd)
		}
	}
	if len(all) != 21 {
		t.Errorf("got %d problems, want 21: %v", len(all), all)
	}
	well := &apipb.StatusResponse{
		Quorum: &apipb.QuorumInfo{State: "ok"}, Nodes: []*apipb.NodeInfo{{Name: "s1", State: "up"}},
		Volumes: []*apipb.VolumeInfo{{Name: "V1", State: "online", Size: 100, Used: 10}},
	}
	if all := answer.Problems(well); len(all) != 0 {
		t.Errorf("problems of a healthy cluster = %v, want none", all)
	}
	if all := answer.Problems(&apipb.StatusResponse{Stale: true, Quorum: &apipb.QuorumInfo{Have: 1, Needed: 2, Total: 3}}); len(all) != 1 ||
		!strings.Contains(all[0].Text, "1 of 3 votes, and 2 are needed") {
		t.Errorf("problems without quorum = %v, want one that counts the votes", all)
	}
}
