package trio

import (
	"os"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// takeOver runs a planned failover of m, which stays off, and returns its steps.
func (b *backupBench) takeOver() (steps string, err error) {
	r := &apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}
	updates, err := b.api.ReplicaFailover(b.t.Context(), connect.NewRequest(r))
	if err != nil {
		return "", err
	}
	defer updates.Close()
	for updates.Receive() {
		steps += updates.Msg().Step + "\n"
	}
	return steps, updates.Err()
}

func (b *backupBench) checkpointsOfM() *apipb.CheckpointListResponse {
	res, err := b.api.CheckpointList(b.t.Context(), connect.NewRequest(&apipb.CheckpointListRequest{Name: "m"}))
	b.must(nil, err)
	return res.Msg
}

func TestFailbackReplacesACopyWithCheckpoints(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	create := func(name string) {
		a.must(a.api.CheckpointCreate(t.Context(), connect.NewRequest(&apipb.CheckpointCreateRequest{Name: "m", Checkpoint: name})))
		a.Until("the index is written", func() bool { return !a.checkpointsOfM().Merging })
	}
	create("before")
	b.must(b.takeOver())
	content := strings.Repeat("new.", 1<<18)
	b.must(nil, os.WriteFile(b.disk("m"), []byte(content), 0o600))
	steps, err := a.takeOver()
	if err != nil || !strings.Contains(steps, "to the trash with it: before") {
		t.Fatalf("the failback ended with %v after the steps\n%s\nwant it to name the checkpoint, and to succeed", err, steps)
	}
	if got, err := os.ReadFile(a.disk("m")); err != nil || string(got) != content {
		t.Errorf("the disk lacks what was written at the other site (read error: %v)", err)
	}
	if left := a.checkpointsOfM().Checkpoints; len(left) > 0 {
		t.Errorf("the VM has the checkpoints %v of its earlier copy, want none", left)
	}
	create("after")
	trashed, err := a.api.TrashList(t.Context(), connect.NewRequest(&apipb.TrashListRequest{}))
	a.must(nil, err)
	if len(trashed.Msg.Entries) != 1 {
		t.Errorf("the trash has %v, want the earlier copy", trashed.Msg.Entries)
	}
}

func TestPlannedFailoverAndFailbackRaiseNoAlarm(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	a.night("m") // only the first site has a schedule
	last := map[*backupBench]uint64{}
	for _, site := range []*backupBench{a, b} {
		events := eventsAfter(t, site.Nodes[0], 0)
		last[site] = events[len(events)-1].Id
	}
	b.must(b.takeOver())
	a.must(a.takeOver())
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	for site, after := range last {
		for _, e := range eventsAfter(t, site.Nodes[0], after) {
			if e.Level != "info" {
				t.Errorf("unexpected %s event %s: %s", e.Level, e.Kind, e.Text)
			}
		}
	}
}
