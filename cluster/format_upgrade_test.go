package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func TestLeaderUpgradesAnOlderDatabaseUnlessAnEarlierReleaseRuns(t *testing.T) {
	const waits, plain, despite = "waits", "upgrades", "upgrades despite absent nodes"
	now := time.Unix(1e9, 0)
	justNow, longAgo := now.Add(-absentAfter+time.Second), now.Add(-absentAfter)
	runs := Heard{Raft: now}
	for _, c := range []struct {
		name    string
		formats [3]uint32 // of the leader, of a node that runs, and of a third node
		third   Heard
		elected time.Time
		want    string
	}{
		{"all nodes have this version", [3]uint32{Format, Format, Format}, runs, now, plain},
		{"one has the previous release", [3]uint32{Format, Format, PreviousFormat}, runs, now, plain},
		{"one with the previous release is off", [3]uint32{Format, Format, PreviousFormat}, Heard{}, longAgo, plain},
		{"an older one runs", [3]uint32{Format, Format, 16}, Heard{Raft: justNow}, longAgo, waits},
		{"only the noded of an older one runs", [3]uint32{Format, Format, 16}, Heard{Renewed: justNow}, longAgo, waits},
		{"an older one has not found the new leader", [3]uint32{Format, Format, 16}, Heard{}, justNow, waits},
		{"an older one is off", [3]uint32{Format, Format, 16}, Heard{}, longAgo, despite},
		{"one that never reported a format was stopped", [3]uint32{Format, Format, 0}, Heard{Raft: longAgo}, longAgo, despite},
		{"an older one is off, and the previous release runs", [3]uint32{Format, PreviousFormat, 16}, Heard{}, longAgo, waits},
		{"the leader has not reported its version", [3]uint32{16, Format, Format}, runs, longAgo, waits},
	} {
		d := Found(&pb.Cluster{Id: "c", Name: "c"}, &pb.Node{Id: 1})
		for i, format := range c.formats {
			id := uint64(i + 1)
			d.s.Nodes[id] = &pb.Node{Id: id, Facts: &pb.NodeFacts{Format: format}}
		}
		cmd := UpgradeToPrevious(Input{
			Now: now, Self: 1, State: d.s, Term: 7, LeaderSince: c.elected, Heard: map[uint64]Heard{2: runs, 3: c.third},
		})
		got := plain
		if cmd == nil {
			got = waits
		} else if cmd.GetClusterUpgrade().DespiteAbsentNodes {
			got = despite
		}
		if got != c.want {
			t.Errorf("%s: the leader %s, want that it %s", c.name, got, c.want)
		}
		if cmd == nil {
			continue
		}
		if res, err := d.Apply(cmd, 7); err != nil || AwaitsUpgrade(d.s) || FormatOf(d.s) != PreviousFormat {
			t.Errorf("%s: Apply = %v, %v, and the format is %d, want %d", c.name, res, err, FormatOf(d.s), PreviousFormat)
		}
	}
}
