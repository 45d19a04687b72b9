package trio

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// backupBench is a cluster with a target, whose VMs stay off.
type backupBench struct {
	*Cluster
	api     apipbconnect.ClusterServiceClient
	target  string
	minutes int
}

func newBackupBench(t *testing.T) *backupBench {
	program, err := exec.LookPath("qemu-system-x86_64")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("it needs QEMU, and root to read a machine that is off")
	}
	// This QEMU only reads disks, and appears after the validation: probing a real one takes most of a minute.
	dir, err := os.MkdirTemp("", "qemu")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	reader, script := filepath.Join(dir, "qemu"), "#!/bin/sh\ncase \"$*\" in *quorate-backup*) exec "+program+" \"$@\";; esac\nexit 1\n"
	syscall.ForkLock.RLock() // a child that inherits the open script would make it busy (ETXTBSY)
	err = errors.Join(os.Chmod(dir, 0o755), os.WriteFile(reader+".new", []byte(script), 0o755))
	syscall.ForkLock.RUnlock()
	b := &backupBench{Cluster: StartWithQEMU(t, reader), target: filepath.Join(t.TempDir(), "nas"), minutes: 10}
	b.must(nil, errors.Join(err, os.Rename(reader+".new", reader)))
	b.api = b.Nodes[0].Root().Cluster
	b.must(nil, os.Mkdir(b.target, 0o700))
	b.must(b.api.BackupTargetAdd(t.Context(), connect.NewRequest(&apipb.BackupTargetAddRequest{Directory: b.target})))
	return b
}

func (b *backupBench) must(_ any, err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *backupBench) disk(vm string) string { return filepath.Join(b.dir, Volume, vm, "disk0.raw") }

func (b *backupBench) create(vm, content string) {
	b.t.Helper()
	b.must(b.api.VmCreate(b.t.Context(), connect.NewRequest(&apipb.VmCreateRequest{Name: vm, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})))
	b.must(b.api.VmAdd(b.t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: vm})))
	b.must(nil, os.WriteFile(b.disk(vm), []byte(strings.Repeat(content, 1<<20/len(content))), 0o600))
}

func (b *backupBench) points(vm string) []*apipb.BackupPointInfo {
	b.t.Helper()
	res, err := b.api.BackupList(b.t.Context(), connect.NewRequest(&apipb.BackupListRequest{Machine: vm}))
	b.must(nil, err)
	return res.Msg.Points
}

// night creates a scheduled restore point, of which two are kept. A schedule with a new interval is due
// immediately.
func (b *backupBench) night(vm string) *apipb.BackupPointInfo {
	b.t.Helper()
	before := b.points(vm)
	b.minutes++
	schedule := &apipb.BackupScheduleSetRequest{Machines: []string{vm}, Every: new(fmt.Sprint(b.minutes, "min")), Keep: new("2")}
	b.must(b.api.BackupScheduleSet(b.t.Context(), connect.NewRequest(schedule)))
	var made *apipb.BackupPointInfo
	b.Until("the schedule has backed up "+vm, func() bool {
		status, err := b.api.BackupStatus(b.t.Context(), connect.NewRequest(&apipb.BackupStatusRequest{}))
		b.must(nil, err)
		for _, p := range b.points(vm) {
			isNew := !slices.ContainsFunc(before, func(old *apipb.BackupPointInfo) bool { return old.Id == p.Id })
			if isNew && slices.ContainsFunc(status.Msg.Machines, func(s *apipb.BackupStanding) bool { return s.Point == p.Id }) {
				made = p
			}
		}
		return made != nil
	})
	return made
}

func (b *backupBench) awaitPoints(vm string, want ...*apipb.BackupPointInfo) {
	b.t.Helper()
	b.Until(fmt.Sprintf("%s has exactly the points %v", vm, want), func() bool {
		return slices.EqualFunc(b.points(vm), want, func(a, b *apipb.BackupPointInfo) bool { return a.Id == b.Id })
	})
}

func (b *backupBench) restore(vm, point string, r *apipb.BackupRestoreRequest) error {
	r.Point = &apipb.BackupChoice{Machine: vm, Point: point}
	updates, err := b.api.BackupRestore(b.t.Context(), connect.NewRequest(r))
	for b.must(nil, err); updates.Receive(); {
	}
	return updates.Err()
}

func (b *backupBench) wantContent(vm, want string) {
	b.t.Helper()
	if got, err := os.ReadFile(b.disk(vm)); err != nil || !strings.HasPrefix(string(got), want) {
		b.t.Errorf("the disk of %s begins with %.8q (%v), want %q", vm, got, err, want)
	}
}

func TestNamesakeNeitherExpiresNorGetsThePointsOfADeletedVM(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("db", "old.")
	old := b.night("db")
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "db"})))
	b.create("db", "new.")
	for _, point := range []string{"", old.Id} {
		if err := b.restore("db", point, &apipb.BackupRestoreRequest{Replace: true}); err == nil || !strings.Contains(err.Error(), "another VM") {
			t.Errorf("replacing the new db by db@%s: got %v, want a refusal", point, err)
		}
	}
	b.wantContent("db", "new.")
	b.night("db")
	b.awaitPoints("db", old, b.night("db"), b.night("db"))
	b.must(nil, b.restore("db", old.Id, &apipb.BackupRestoreRequest{NewName: "before"}))
	b.wantContent("before", "old.")
}

func TestRenamedVMKeepsItsPointsAndItsIncrements(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("web", "one.")
	first := b.night("web")
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "web", NewName: "www"})))
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "www"})))
	b.must(nil, b.restore("www", "", &apipb.BackupRestoreRequest{}))
	b.wantContent("www", "one.")
	b.create("web", "two.")
	if err := b.restore("web", first.Id, &apipb.BackupRestoreRequest{Replace: true}); err == nil ||
		!strings.Contains(err.Error(), "now named www") {
		t.Errorf("replacing the new web by a point of www: got %v, want a refusal", err)
	}
	other := b.night("web")
	second := b.night("www")
	if second.Full {
		t.Errorf("the first point after the rename is full, want an increment of %s", first.Id)
	}
	b.must(b.api.ClusterSet(t.Context(), connect.NewRequest(&apipb.ClusterSetRequest{Name: "renamed"})))
	b.awaitPoints("www", second, b.night("www"))
	b.awaitPoints("web", other)
}

func TestRetentionContinuesBesideADamagedIndex(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("m", "data")
	bad, needsIt := b.night("m"), b.night("m")
	b.must(nil, os.Truncate(filepath.Join(b.target, "m", bad.Id, "index.json"), 0))
	if got := b.points("m"); len(got) != 2 || got[0].Damage == "" || got[1].Damage == "" {
		t.Fatalf("the list is %v, want %s and %s as damaged", got, bad.Id, needsIt.Id)
	}
	third, fourth := b.night("m"), b.night("m")
	b.awaitPoints("m", bad, third, fourth)
	list, err := b.api.BackupList(t.Context(), connect.NewRequest(&apipb.BackupListRequest{}))
	b.must(nil, err)
	if len(list.Msg.Faults) != 1 || !strings.Contains(list.Msg.Faults[0], "backup remove m@"+bad.Id) {
		t.Errorf("the list has the faults %q, want one for %s, by which `backup list` fails", list.Msg.Faults, bad.Id)
	}
	b.Until("the damaged point is removed", func() bool { // the removal of the expired restore point may still hold the lock
		_, err := b.api.BackupRemove(t.Context(),
			connect.NewRequest(&apipb.BackupRemoveRequest{Point: &apipb.BackupChoice{Machine: "m", Point: bad.Id}}))
		return err == nil
	})
	b.awaitPoints("m", third, fourth)
}

func TestBareMountPointDoesNotPassForTheTarget(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.must(nil, os.Rename(b.target, b.target+".unmounted"))
	b.must(nil, os.Mkdir(b.target, 0o700))
	again := &apipb.BackupTargetAddRequest{Name: "again", Directory: b.target}
	if _, err := b.api.BackupTargetAdd(t.Context(), connect.NewRequest(again)); err == nil {
		t.Error("the same directory was added twice")
	}
	if left, _ := os.ReadDir(b.target); len(left) > 0 {
		t.Errorf("a refused request has left %v in the mount point", left)
	}
	b.must(nil, os.WriteFile(filepath.Join(b.target, "quorate-backups.json"), []byte(`{"format": 1}`), 0o600)) // as earlier versions did
	res, err := b.api.BackupTargetList(t.Context(), connect.NewRequest(&apipb.BackupTargetListRequest{}))
	b.must(nil, err)
	if !strings.Contains(res.Msg.Targets[0].Fault, "is mounted") {
		t.Errorf("the target has the fault %q, want one about its mount", res.Msg.Targets[0].Fault)
	}
	b.create("web", "data")
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "web", NewName: "www"})))
	b.Until("an event says that the target has not learned the new name", func() bool { return b.hasEvent("job-failed", "only as web") })
}

// TestOldEncryptedPointsStayWithTheirVM uses restore points in the format of earlier versions, which do not
// reveal the UUID.
func TestOldEncryptedPointsStayWithTheirVM(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	key := &apipb.BackupTargetSettings{EncryptTo: []string{"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"}}
	b.must(b.api.BackupTargetSet(t.Context(), connect.NewRequest(&apipb.BackupTargetSetRequest{Settings: key})))
	b.create("next", "new.")
	b.create("db", "old.")
	old := b.night("db")
	index := filepath.Join(b.target, "db", old.Id, "index.json")
	text, err := os.ReadFile(index)
	b.must(nil, err)
	b.must(nil, os.WriteFile(index, []byte(strings.ReplaceAll(string(text), old.Uuid, "")), 0o600))
	b.must(nil, os.Remove(filepath.Join(b.target, "db", ".machine.json")))
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "db"})))
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "next", NewName: "db"})))
	if first := b.night("db"); first.Directory == old.Directory {
		t.Errorf("the VM renamed to db shares the restore points of the deleted VM in %s, and will expire them", first.Directory)
	}
}

func TestEventsOfAVMLeaveItsNamesakesOut(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	want := func(when, vm string, kinds ...string) {
		t.Helper()
		events, err := b.api.Events(t.Context(), connect.NewRequest(&apipb.EventsRequest{Group: vm}))
		b.must(nil, err)
		defer events.Close()
		var got []string
		for events.Receive() {
			if kind, is := strings.CutPrefix(events.Msg().Kind, "group-"); is {
				got = append(got, kind)
			}
		}
		if !slices.Equal(got, kinds) {
			t.Errorf("%s, %s has the events %q, want %q", when, vm, got, kinds)
		}
	}
	b.create("db", "old.")
	b.must(b.api.VmRemove(t.Context(), connect.NewRequest(&apipb.VmRemoveRequest{Name: "db"})))
	b.must(b.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "db"})))
	want("after it was removed and added again", "db", "added", "removed", "added")
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "db"})))
	want("after its deletion", "db", "added", "removed", "added", "removed")
	b.create("db", "new.")
	want("after its namesake was deleted", "db", "added")
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "db", NewName: "sql"})))
	b.create("db", "3rd.")
	want("after its namesake was renamed", "db", "added")
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "db"})))
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "sql", NewName: "db"})))
	want("after it got its first name back", "db", "added", "renamed", "renamed")
}
