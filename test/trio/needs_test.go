package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

func objectsText(objects []*apipb.ObjectInfo) string {
	var all []string
	for _, o := range objects {
		all = append(all, o.Kind+" "+o.Name)
	}
	return strings.Join(all, ", ")
}

func TestRemovalOfAVolumeNamesWhatNeedsIt(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	n := b.Nodes[0]
	b.create("web", "data")
	b.addVolume("Old")
	for _, name := range []string{"archive", "gold", "deleted"} {
		mustCall(t, n, &apipb.VmCreateRequest{Name: name, Volume: "Old", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})
	}
	mustCall(t, n, &apipb.VmTemplateRequest{Name: "gold"})
	mustCall(t, n, &apipb.VmDeleteRequest{Name: "deleted"})
	folder, iso := filepath.Join(b.dir, Volume, "web"), filepath.Join(b.dir, "Old", "setup.iso")
	b.must(nil, os.WriteFile(iso, nil, 0o644))
	insert := func(path string) {
		settings, err := vm.Load(folder)
		b.must(nil, err)
		settings.ISO = path
		text, err := settings.Encode()
		b.must(nil, err)
		b.must(nil, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
	}
	insert(iso)

	needs := func(kind, name string) *apipb.NeedsShowResponse {
		return mustCall(t, n, &apipb.NeedsShowRequest{Kind: kind, Name: name})[0].(*apipb.NeedsShowResponse)
	}
	if got, want := objectsText(needs("Volume", "old").NeededBy), "template gold, trash deleted, vm archive, vm web"; got != want {
		t.Errorf("the volume is needed by %q, want %q", got, want)
	}
	if got, want := objectsText(needs("vm", "web").Needs), "image "+iso+", node s1, volume Old, volume Volume1"; got != want {
		t.Errorf("web needs %q, want %q", got, want)
	}
	if image := needs("image", iso); objectsText(image.NeededBy) != "vm web" || objectsText(image.Needs) != "volume Old" {
		t.Errorf("the needs of the image are %v, want web and the volume", image)
	}
	remove := connect.NewRequest(&apipb.CsvRemoveRequest{Volume: "Old"})
	if _, err := b.api.CsvRemove(t.Context(), remove); err == nil || !strings.Contains(err.Error(), "web has a disk or an ISO image") {
		t.Fatalf("the removal of a volume with an ISO image in use = %v, want a refusal that names web", err)
	}
	insert("")
	res, err := b.api.CsvRemove(t.Context(), remove)
	b.must(nil, err)
	if got, want := objectsText(res.Msg.Contents), "template gold, trash deleted, vm archive"; got != want {
		t.Errorf("the volume has left with %q, want %q", got, want)
	}
	if !b.hasEvent("volume-removed", "archive") {
		t.Error("no event names the VMs that have left with the volume")
	}
}

func TestChangeOfTagsIsAnEvent(t *testing.T) {
	t.Parallel()
	c := withTeams(t, newBackupBench(t))
	c.create("web", "data")
	c.do(c.root, tagChange("web", "red"))
	if !c.hasEvent("group-tags", "web now has the tags red") {
		t.Error("no event says that the VM was given to another team")
	}
}

func TestPlannedFailoverCarriesExcludedDisks(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	scratch := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20, NoBackup: true}}
	a.must(a.api.VmChange(t.Context(), connect.NewRequest(&apipb.VmChangeRequest{Name: "m", Change: scratch})))
	content := strings.Repeat("kept", 1<<18)
	disk := func(site *backupBench) string { return filepath.Join(site.dir, Volume, "m", "disk1.raw") }
	a.must(nil, os.WriteFile(disk(a), []byte(content), 0o600))
	failOver := func(to *backupBench, force bool) (steps string) {
		request := &apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true, Force: force}
		for _, update := range mustCall(t, to.Nodes[0], request) {
			steps += update.(*apipb.ReplicaUpdate).Step + "\n"
		}
		return steps
	}
	for _, to := range []*backupBench{b, a} {
		steps := failOver(to, false)
		if got, err := os.ReadFile(disk(to)); err != nil || string(got) != content || strings.Contains(steps, "disk1.raw") {
			t.Fatalf("the excluded disk begins with %.8q (%v) after these steps, want its data:\n%s", got, err, steps)
		}
	}
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	if steps := failOver(b, true); !strings.Contains(steps, "disk1.raw") || !b.hasEvent("replica-disks-empty", "disk1.raw") {
		t.Errorf("no step or event of a forced failover names the disk that is empty:\n%s", steps)
	}
}

func TestVolumeOfAPeerIsNotRemoved(t *testing.T) {
	t.Parallel()
	_, b := twoSites(t)
	_, err := b.api.CsvRemove(t.Context(), connect.NewRequest(&apipb.CsvRemoveRequest{Volume: Volume}))
	if err == nil || !strings.Contains(err.Error(), "the replicas of the cluster trio") {
		t.Fatalf("the removal of the volume with the replicas = %v, want a refusal that names the peer", err)
	}
}
