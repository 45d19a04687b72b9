package trio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// twoSites returns two clusters that are peers. The first has the VM m, of which the second has a replica.
func twoSites(t *testing.T) (a, b *backupBench) {
	a, b = newBackupBench(t), newBackupBench(t)
	b.must(b.api.ClusterSet(t.Context(), connect.NewRequest(&apipb.ClusterSetRequest{Name: "far"})))
	invitation, err := b.api.PeerEnroll(t.Context(), connect.NewRequest(&apipb.PeerEnrollRequest{Addresses: []string{b.Nodes[0].opt.Listen}}))
	b.must(nil, err)
	a.must(a.api.PeerAdd(t.Context(),
		connect.NewRequest(&apipb.PeerAddRequest{Line: invitation.Msg.Line, Addresses: []string{a.Nodes[0].opt.Listen}})))
	a.create("m", "old.")
	a.must(nil, a.replicate("m"))
	return a, b
}

func (b *backupBench) replicate(vm string) error {
	b.must(b.api.ReplicaEnable(b.t.Context(), connect.NewRequest(&apipb.ReplicaEnableRequest{Machine: vm})))
	_, err := b.api.ReplicaSync(b.t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: vm}))
	return err
}

// hasEvent reports whether an event of a kind contains a text.
func (b *backupBench) hasEvent(kind, text string) bool {
	events, err := b.api.Events(b.t.Context(), connect.NewRequest(&apipb.EventsRequest{}))
	b.must(nil, err)
	defer events.Close()
	for events.Receive() {
		if e := events.Msg(); e.Kind == kind && strings.Contains(e.Text, text) {
			return true
		}
	}
	return false
}

func TestSiteFailoverLeavesTheRestorePointsAlone(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	a.create("other", "data")
	first, second := a.night("m"), a.night("m")
	updates, err := b.api.ReplicaFailover(t.Context(), connect.NewRequest(&apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}))
	for b.must(nil, err); updates.Receive(); {
	}
	b.must(nil, updates.Err())
	for _, site := range []*backupBench{a, b} {
		warns := slices.ContainsFunc(site.Status(site.Nodes[0]).Backups, func(s *apipb.BackupStanding) bool { return s.Machine == "m" })
		if event := site.hasEvent("backup-unscheduled", "far"); !warns || !event {
			t.Errorf("status warns that m has no backup: %v, and so does an event: %v; want both at both sites", warns, event)
		}
	}
	a.must(a.api.BackupScheduleSet(t.Context(), connect.NewRequest(&apipb.BackupScheduleSetRequest{All: true, Every: new("1h")})))
	a.Until("the schedule has backed up the other VM", func() bool { return len(a.points("other")) > 0 })
	jobs, err := a.api.BackupJobs(t.Context(), connect.NewRequest(&apipb.BackupJobsRequest{Machine: "m"}))
	a.must(nil, err)
	if len(jobs.Msg.Jobs) != 2 {
		t.Errorf("m has had the jobs %v, want only the two from before the failover", jobs.Msg.Jobs)
	}
	a.awaitPoints("m", first, second)
}

func TestNamesakeDoesNotOverwriteAReplica(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	a.must(a.api.ReplicaDisable(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	a.must(a.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "m"})))
	a.create("m", "new.")
	if err := a.replicate("m"); err == nil || !strings.Contains(err.Error(), "earlier VM") {
		t.Errorf("replicating a namesake over the replica of a deleted VM: got %v, want a refusal", err)
	}
	b.must(b.api.ReplicaDisable(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m", Force: true})))
	a.Until("the namesake is replicated", func() bool { return a.replicate("m") == nil })
}

func TestNameOfAStandbyReplicaIsTaken(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	b.must(b.api.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{Name: "m", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})))
	_, asVM := b.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "m"}))
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "m"})))
	_, asGroup := b.api.GroupCreate(t.Context(), connect.NewRequest(&apipb.GroupCreateRequest{Name: "M"}))
	for what, err := range map[string]error{"an unrelated VM": asVM, "a group": asGroup} {
		if err == nil || !strings.Contains(err.Error(), "taken by the replica") {
			t.Errorf("adding %s under the name of a replica: got %v, want a refusal", what, err)
		}
	}
	updates, err := b.api.ReplicaFailover(t.Context(), connect.NewRequest(&apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}))
	for b.must(nil, err); updates.Receive(); {
	}
	b.must(nil, updates.Err())
	b.must(b.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	a.must(a.api.VmRemove(t.Context(), connect.NewRequest(&apipb.VmRemoveRequest{Name: "m"})))
	a.must(a.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "m"}))) // the replica's own VM
}

func TestStaleCopyIsAddedAgainBeforeAPointHasArrived(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	// The second site cannot send its first restore point while this file blocks the path of the directory.
	replicas := filepath.Join(a.dir, Volume, ".replicas")
	a.must(nil, os.MkdirAll(filepath.Join(replicas, "far"), 0o700))
	a.must(nil, os.WriteFile(filepath.Join(replicas, "far", "m"), nil, 0o600))
	updates, err := b.api.ReplicaFailover(t.Context(), connect.NewRequest(&apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true}))
	for b.must(nil, err); updates.Receive(); {
	}
	b.must(nil, updates.Err())
	a.must(a.api.VmRemove(t.Context(), connect.NewRequest(&apipb.VmRemoveRequest{Name: "m"})))
	a.must(a.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "m"})))

	a.must(a.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "m"})))
	a.must(a.api.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{Name: "m", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})))
	_, err = a.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "m"}))
	if err == nil || !strings.Contains(err.Error(), "taken by the replica") {
		t.Errorf("adding an unrelated VM in the place of the deleted stale copy: got %v, want a refusal", err)
	}
}
