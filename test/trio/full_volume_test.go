package trio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/fullfs"
)

// fullTest is a cluster with a second volume, which is small enough to be filled.
type fullTest struct {
	trashTest
	small string // its directory
}

const smallVolume = "Small"

func TestFullVolume(t *testing.T) {
	c := Start(t)
	root, small := c.Nodes[0].Root().Cluster, filepath.Join(c.dir, smallVolume)
	trashTest{T: t}.must(nil, os.Mkdir(small, 0o755))
	fullfs.Mount(t, small, 80) // the trash leaves 64 MiB free
	trashTest{T: t}.must(root.CsvAdd(t.Context(), connect.NewRequest(&apipb.CsvAddRequest{Path: small, Name: smallVolume})))
	for _, n := range c.Nodes {
		c.Until(n.Name+" says that all nodes have both volumes", func() bool {
			volumes := c.Status(n).Volumes
			return len(volumes) == 2 && !slices.ContainsFunc(volumes, func(v *apipb.VolumeInfo) bool {
				lacks := func(on *apipb.VolumeOnNode) bool { return on.State != "direct" }
				return len(v.On) < len(c.Nodes) || slices.ContainsFunc(v.On, lacks)
			})
		})
	}
	for _, step := range []struct {
		name string
		play func(fullTest)
	}{
		{"ways out", waysOutOfAFullVolume},
		{"disk from another volume", diskComesBackFromAnotherVolume},
		{"VM whose other disk is lost", incompleteVMNeedsItsFlag},
	} {
		t.Run(step.name, func(t *testing.T) { step.play(fullTest{trashTest{t, c, root, c.Nodes[1].Root().Cluster}, small}) })
	}
}

func (t fullTest) move(name, to string) {
	t.Helper()
	updates, err := t.root.VmMoveStorage(t.Context(), connect.NewRequest(&apipb.VmMoveStorageRequest{Name: name, To: to}))
	t.must(updates, err)
	defer updates.Close()
	var last *apipb.StorageUpdate
	for updates.Receive() {
		last = updates.Msg()
	}
	if updates.Err() != nil || !last.GetMoved() {
		t.Fatalf("the storage move of %s to %s ended with %v, %v, want success", name, to, last, updates.Err())
	}
}

// createWithTwoDisks makes a VM on the large volume whose second disk begins with "second".
func (t fullTest) createWithTwoDisks(name string) {
	t.must(t.root.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{
		Name: name, Volume: Volume, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20,
	})))
	t.must(t.root.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: name})))
	add := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20}}
	t.must(t.root.VmChange(t.Context(), connect.NewRequest(&apipb.VmChangeRequest{Name: name, Change: add})))
	t.write(name+"/disk1.raw", "second")
}

func (t fullTest) deleteSecondDisk(name string) (entry string) {
	t.Helper()
	remove := &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: "disk1", Delete: true}}
	res, err := t.root.VmChange(t.Context(), connect.NewRequest(&apipb.VmChangeRequest{Name: name, Change: remove}))
	t.must(res, err)
	return res.Msg.Trash
}

func waysOutOfAFullVolume(t fullTest) {
	for _, name := range []string{"moved", "deleted", "shrunk"} {
		t.createWithTwoDisks(name)
		t.move(name, smallVolume)
		t.must(nil, os.Remove(filepath.Join(t.small, name, ".storage-move"))) // the next storage move would reuse its block
	}
	t.must(nil, os.MkdirAll(filepath.Join(t.small, ".media"), 0o755))
	t.must(nil, os.WriteFile(filepath.Join(t.small, ".media", "setup.iso"), []byte("image"), 0o644))
	for what, do := range map[string]func(fullTest){
		"move-storage": func(t fullTest) { t.move("moved", Volume); t.holds("moved/disk1.raw", "second") },
		"delete":       func(t fullTest) { t.delete("deleted") },
		"disk remove":  func(t fullTest) { t.deleteSecondDisk("shrunk") },
		"media remove": func(t fullTest) {
			t.must(t.root.MediaRemove(t.Context(), connect.NewRequest(&apipb.MediaRemoveRequest{Name: "setup.iso"})))
		},
	} {
		t.Run(what, func(sub *testing.T) {
			t := t
			t.T = sub
			filler := fullfs.Fill(t, t.small)
			defer os.Remove(filler)
			do(t)
			t.c.Until("the volume has free space", func() bool { return fullfs.Free(t, t.small) > 0 })
		})
	}
	t.must(t.root.VmStart(t.Context(), connect.NewRequest(&apipb.VmStartRequest{Name: "shrunk", Wait: true})))
}

func diskComesBackFromAnotherVolume(t fullTest) {
	t.createWithTwoDisks("app")
	t.write("app/disk1.raw", "second"+strings.Repeat(".", 1<<20)) // without holes, so that its copy takes exactly 1 MiB
	restore := &apipb.TrashRestoreRequest{Entry: t.deleteSecondDisk("app")}
	t.move("app", smallVolume)
	filler := fullfs.Fill(t, t.small)
	// The second attempt has space for the disk, but not for the settings.
	for range 2 {
		t.refused(smallVolume + " has no space for the 1 MiB of the disk, which stays in the trash")(t.restore(restore))
		if left, _ := filepath.Glob(filepath.Join(t.small, "*app*", "disk*")); len(left) != 1 || len(t.entries()) != 1 {
			t.Fatalf("after a refusal there are the files %v and the entries %v, want only disk0.raw and the entry", left, t.entries())
		}
		info, err := os.Stat(filler)
		t.must(info, err)
		t.must(nil, os.Truncate(filler, info.Size()-1<<20))
	}
	t.must(nil, os.Remove(filler))
	t.must(t.restore(restore))
	t.holds("../Small/app/disk1.raw", "second")
	settings, _ := os.ReadFile(filepath.Join(t.small, "app/app.yaml"))
	if !strings.Contains(string(settings), "disk1.raw") || len(t.entries()) > 0 {
		t.Errorf("after the restore, want an empty trash and disk1.raw in the settings; got %v and:\n%s", t.entries(), settings)
	}
}

// Regression: the VM came back highly available, and could never start.
func incompleteVMNeedsItsFlag(t fullTest) {
	ctx := t.Context()
	t.createWithTwoDisks("half")
	add := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20, Volume: smallVolume}}
	t.must(t.root.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: "half", Change: add})))
	disks, _ := filepath.Glob(filepath.Join(t.small, "*half*", "disk*"))
	if len(disks) != 1 {
		t.Fatalf("the second volume has the disks %v, want one", disks)
	}
	t.must(t.root.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: "half"})))
	t.must(t.root.TrashEmpty(ctx, connect.NewRequest(&apipb.TrashEmptyRequest{Volume: smallVolume})))

	t.refused("cannot start without its disks")(t.restore(&apipb.TrashRestoreRequest{Entry: "half"}))
	if entries := t.entries(); len(entries) != 1 {
		t.Fatalf("after the refusal the trash has %v, want the VM", entries)
	}
	t.must(t.restore(&apipb.TrashRestoreRequest{Entry: "half", Incomplete: true}))
	remove := &apipb.VmChangeRequest_RemoveDisk{RemoveDisk: &apipb.VmDiskRemove{Disk: filepath.Base(disks[0])}}
	t.must(t.root.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: "half", Change: remove})))
	t.must(t.root.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: "half"})))
}
