package trio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
	"quorate/test/kit/fullfs"
)

// drainBench has the volumes Old and New beside the usual one.
type drainBench struct {
	*backupBench
	t *testing.T
}

func newDrainBench(t *testing.T) drainBench {
	b := drainBench{newBackupBench(t), t}
	b.addVolume("Old")
	b.addVolume("New")
	return b
}

// createOn makes a VM that is not highly available. With a second volume, it has a disk there that begins with the VM's name.
func (b drainBench) createOn(name, volume, iso string, second ...string) {
	n := b.Nodes[0]
	mustCall(b.t, n, &apipb.VmCreateRequest{Name: name, Volume: volume, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Iso: iso})
	for _, other := range second {
		add := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20, Volume: other}}
		mustCall(b.t, n, &apipb.VmChangeRequest{Name: name, Change: add})
		b.must(nil, os.WriteFile(b.settings(volume, name).Disks[1].Path, []byte(name+strings.Repeat("\x00", 1<<20-len(name))), 0))
	}
}

func (b drainBench) settings(volume, name string) vm.Settings {
	b.t.Helper()
	settings, err := vm.Load(filepath.Join(b.dir, volume, name))
	b.must(nil, err)
	return settings
}

func (b drainBench) wantSecondDisk(home, name, volume string) {
	b.t.Helper()
	path := b.settings(home, name).Disks[1].Path
	if !filepath.IsAbs(path) {
		path = filepath.Join(b.dir, home, name, path)
	}
	if data, err := os.ReadFile(path); vm.VolumeOf(b.dir, path) != volume || !strings.HasPrefix(string(data), name) {
		b.t.Errorf("the second disk of %s is %s, with %.8q (%v); want its data on %s", name, path, data, err, volume)
	}
}

func (b drainBench) writeImage(volume, name, content string) string {
	path := filepath.Join(b.dir, volume, ".media", name)
	b.must(nil, os.MkdirAll(filepath.Dir(path), 0o755))
	b.must(nil, os.WriteFile(path, []byte(strings.Repeat("\x00", 32768)+"\x01CD001"+strings.Repeat(content, 1<<18)), 0o644))
	return path
}

// drain returns the items of the last update as "kind name state", sorted.
func (b drainBench) drain(r *apipb.CsvDrainRequest, during func(*apipb.VolumeDrainUpdate)) (items []string, err error) {
	stream, err := b.Nodes[0].Root().Removals.CsvDrain(b.t.Context(), connect.NewRequest(r))
	b.must(nil, err)
	defer stream.Close()
	for stream.Receive() {
		if during != nil {
			during(stream.Msg())
		}
		items = nil
		for _, it := range stream.Msg().Items {
			name := it.Name
			if it.Kind == "trash" {
				_, name, _ = strings.Cut(name, " ")
			}
			items = append(items, it.Kind+" "+name+" "+it.State)
		}
	}
	slices.Sort(items)
	return items, stream.Err()
}

func TestDrainMovesEverything(t *testing.T) {
	t.Parallel()
	b := newDrainBench(t)
	n, iso := b.Nodes[0], b.writeImage("Old", "setup.iso", "iso.")
	b.createOn("db", "Old", "", Volume)
	b.createOn("web", Volume, iso)
	b.createOn("files", Volume, "", "Old")
	b.createOn("archive", Volume, "", "Old")
	b.createOn("gold", "Old", iso)
	b.createOn("deleted", Volume, iso, "Old")
	for _, name := range []string{"db", "files"} {
		mustCall(t, n, &apipb.VmAddRequest{Name: name})
	}
	mustCall(t, b.Nodes[1], &apipb.VmAddRequest{Name: "web"}) // it runs on another node than the drain
	mustCall(t, b.Nodes[1], &apipb.VmStartRequest{Name: "web", Wait: true})
	mustCall(t, n, &apipb.CheckpointCreateRequest{Name: "files", Checkpoint: "first"})
	mustCall(t, n, &apipb.CheckpointRenameRequest{Name: "files", Checkpoint: "FIRST", NewName: " before "})
	mustCall(t, n, &apipb.VmTemplateRequest{Name: "gold"})
	mustCall(t, n, &apipb.VmDeleteRequest{Name: "deleted"})
	notes := filepath.Join(b.dir, "Old", "notes.txt")
	b.must(nil, os.WriteFile(notes, []byte("mine"), 0o600))

	want := func(state string) []string {
		return []string{
			"disk archive/disk1.raw " + state, "disk files/disk1.raw " + state, "file notes.txt stays", "image setup.iso " + state,
			"template gold " + state, "trash (deleted) " + state, "vm db " + state,
		}
	}
	b.Until("the check finds all items", func() bool { // the rename keeps files busy for a moment
		items, err := b.drain(&apipb.CsvDrainRequest{Volume: "old", To: "new", Check: true}, nil)
		return err == nil && slices.Equal(items, want("waiting"))
	})
	items, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New"}, nil)
	if err == nil || !strings.Contains(err.Error(), notes) || !slices.Equal(items, want("moved")) {
		t.Fatalf("the drain ended with %q, %v; want %q, and an error that names the file", items, err, want("moved"))
	}
	b.must(nil, os.Remove(notes))
	if items, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New"}, nil); err != nil || len(items) > 0 {
		t.Errorf("the second drain ended with %q, %v; want nothing left", items, err)
	}
	if res := mustCall(t, n, &apipb.CsvRemoveRequest{Volume: "Old"})[0].(*apipb.CsvRemoveResponse); len(res.Contents) > 0 {
		t.Errorf("the volume has left with %v, want nothing", res.Contents)
	}
	b.must(nil, os.RemoveAll(filepath.Join(b.dir, "Old")))

	mustCall(t, n, &apipb.TrashRestoreRequest{Entry: "deleted"})
	mustCall(t, n, &apipb.CheckpointRevertRequest{Name: "files", Checkpoint: "before"})
	mustCall(t, n, &apipb.CheckpointDeleteRequest{Name: "files", All: true})
	b.wantSecondDisk("New", "db", Volume)
	for _, name := range []string{"files", "archive", "deleted"} {
		b.wantSecondDisk(Volume, name, "New")
	}
	for name, volume := range map[string]string{"web": Volume, "gold": "New", "deleted": Volume} {
		if got := b.settings(volume, name).ISO; got != filepath.Join(b.dir, "New", ".media", "setup.iso") {
			t.Errorf("%s has the image %s, want its copy", name, got)
		}
	}
	if !b.hasEvent("volume-drained", "Old") {
		t.Error("no event says that the volume was drained")
	}
}

func TestMoveOfADirectoryNamesTheDisksThatStay(t *testing.T) {
	t.Parallel()
	b := newDrainBench(t)
	n := b.Nodes[0]
	b.createOn("db", Volume, "", "Old")
	mustCall(t, n, &apipb.VmAddRequest{Name: "db"})
	disk := b.settings(Volume, "db").Disks[1].Path
	updates := mustCall(t, n, &apipb.VmMoveStorageRequest{Name: "db", To: "New"})
	if last := updates[len(updates)-1].(*apipb.StorageUpdate); !slices.Equal(last.DisksElsewhere, []string{disk}) {
		t.Errorf("the move ended with %v, want it to name %s", last, disk)
	}
	for _, volume := range []string{"New", Volume, "New"} {
		mustCall(t, n, &apipb.VmDiskMoveRequest{Name: "db", Disk: "DISK1", To: volume})
		b.wantSecondDisk("New", "db", volume)
	}
	for _, volume := range []string{"Old", Volume} {
		if left, _ := filepath.Glob(filepath.Join(b.dir, volume, "db*")); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
	}
	mustCall(t, n, &apipb.CsvRemoveRequest{Volume: "Old"})
}

// TestDrainRemovesAnOriginalOnlyForAnEqualCopy begins with what a crash leaves between a copy and the removal of its original.
func TestDrainRemovesAnOriginalOnlyForAnEqualCopy(t *testing.T) {
	t.Parallel()
	b := newDrainBench(t)
	for _, name := range []string{"equal", "changed"} {
		b.createOn(name, "Old", "")
		b.must(nil, os.CopyFS(filepath.Join(b.dir, "New", name), os.DirFS(filepath.Join(b.dir, "Old", name))))
		b.writeImage("New", name+".iso", "equal")
		b.writeImage("Old", name+".iso", name[:5])
	}
	disk := filepath.Join(b.dir, "Old", "changed", "disk0.raw")
	b.must(nil, os.WriteFile(disk, []byte(strings.Repeat("data", 1<<18)), 0))
	items, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New"}, nil)
	want := []string{"image changed.iso stays", "image equal.iso moved", "vm changed stays", "vm equal moved"}
	if data, _ := os.ReadFile(disk); err == nil || !slices.Equal(items, want) || !strings.HasPrefix(string(data), "data") {
		t.Errorf("the drain ended with %q, %v; want %q, an error, and the changed disk in its place", items, err, want)
	}
}

func TestDrainIsCancelledAndRunAgain(t *testing.T) {
	t.Parallel()
	b := newDrainBench(t)
	n := b.Nodes[0]
	b.createOn("db", Volume, "", "Old")
	mustCall(t, n, &apipb.VmAddRequest{Name: "db"})
	cancelled := false
	_, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New", Bandwidth: 4096}, func(u *apipb.VolumeDrainUpdate) {
		if u.Copied == 0 || cancelled {
			return
		}
		if _, err := b.drain(&apipb.CsvDrainRequest{Volume: "New", To: "Old"}, nil); err == nil || !strings.Contains(err.Error(), "Old to New") {
			t.Errorf("a second drain = %v, want a refusal that names the first", err)
		}
		cancelled = true
		b.must(b.Nodes[1].Root().Cluster.TaskCancel(t.Context(), connect.NewRequest(&apipb.TaskRequest{Id: u.Task})))
	})
	if connect.CodeOf(err) != connect.CodeAborted {
		t.Fatalf("the cancelled drain = %v, want it aborted", err)
	}
	b.Until("the copy is removed", func() bool {
		left, _ := filepath.Glob(filepath.Join(b.dir, "New", "db*"))
		return len(left) == 0
	})
	b.wantSecondDisk(Volume, "db", "Old")
	if items, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New"}, nil); err != nil {
		t.Fatalf("the next drain ended with %q, %v", items, err)
	}
	b.wantSecondDisk(Volume, "db", "New")
}

func TestDrainIsRunAgainAfterItsNodeHasLostPower(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(drainBench){
		"image": func(b drainBench) { b.createOn("db", Volume, b.writeImage("Old", "setup.iso", "iso."), "New") },
		"disk":  func(b drainBench) { b.createOn("db", Volume, "", "Old") },
		"trash": func(b drainBench) {
			b.createOn("db", Volume, "", "Old")
			mustCall(b.t, b.Nodes[0], &apipb.VmDeleteRequest{Name: "db"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newDrainBench(t)
			create(b)
			n, isOff := b.Nodes[0], false
			_, err := b.drain(&apipb.CsvDrainRequest{Volume: "Old", To: "New", Bandwidth: 4096}, func(u *apipb.VolumeDrainUpdate) {
				if u.Copied > 0 && !isOff {
					isOff = true
					n.PowerOff()
				}
			})
			if err == nil || !isOff {
				t.Fatalf("the drain ended with %v, want it interrupted", err)
			}
			n.Start()
			b.Until("the next drain succeeds", func() bool {
				stream, err := n.Root().Removals.CsvDrain(t.Context(), connect.NewRequest(&apipb.CsvDrainRequest{Volume: "Old", To: "New"}))
				if err != nil {
					return false
				}
				defer stream.Close()
				for stream.Receive() {
					t.Log(stream.Msg())
				}
				return stream.Err() == nil
			})
			mustCall(t, n, &apipb.CsvRemoveRequest{Volume: "Old"})
			b.must(nil, os.RemoveAll(filepath.Join(b.dir, "Old")))
			if name == "trash" {
				mustCall(t, n, &apipb.TrashRestoreRequest{Entry: "db"})
			}
			b.wantSecondDisk(Volume, "db", "New")
			if name == "image" {
				iso := b.settings(Volume, "db").ISO
				if data, err := os.ReadFile(iso); strings.Count(string(data), "iso.") != 1<<18 {
					t.Errorf("the image %s has %d bytes (%v), want all of it", iso, len(data), err)
				}
			}
		})
	}
}

func TestDrainChecksTheSpaceFirst(t *testing.T) {
	t.Parallel()
	b := drainBench{newBackupBench(t), t}
	b.addVolume("New", func(dir string) { fullfs.Mount(t, dir, 8) })
	b.createOn("small", Volume, "")
	b.writeImage(Volume, "large.iso", strings.Repeat("x", 40))
	_, err := b.drain(&apipb.CsvDrainRequest{Volume: Volume, To: "New"}, nil)
	if err == nil || !strings.Contains(err.Error(), "but needs") {
		t.Errorf("the drain to a volume that is too small = %v, want a refusal", err)
	}
	b.settings(Volume, "small") // it would have fitted
}

func TestReplicasMoveWithTheirRestorePoints(t *testing.T) {
	t.Parallel()
	a, far := twoSites(t)
	b, n := drainBench{far, t}, far.Nodes[0]
	b.addVolume("New")
	points := func() int {
		res, err := b.api.ReplicaPoints(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"}))
		b.must(nil, err)
		return len(res.Msg.Points)
	}
	send := func() {
		a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	}
	items, err := b.drain(&apipb.CsvDrainRequest{Volume: Volume, To: "New"}, nil)
	if err != nil || !slices.Equal(items, []string{"replicas trio moved"}) || points() == 0 {
		t.Fatalf("the drain ended with %q, %v, and %d restore points; want the replicas moved", items, err, points())
	}
	send()
	mustCall(t, n, &apipb.PeerMoveRequest{Name: "TRIO", To: Volume})
	mustCall(t, n, &apipb.PeerMoveRequest{Name: "trio", To: "New", WithoutPoints: true})
	if n := points(); n != 0 {
		t.Errorf("the replica has %d restore points after a move without them", n)
	}
	send()
	mustCall(t, n, &apipb.ReplicaFailoverRequest{Machine: "m", StayOff: true})
	if data, err := os.ReadFile(filepath.Join(b.dir, "New", "m", "disk0.raw")); !strings.HasPrefix(string(data), "old.") {
		t.Errorf("the disk begins with %.8q (%v) after the failover, want its data", data, err)
	}
}
