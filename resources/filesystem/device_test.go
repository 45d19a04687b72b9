//quorate:tier test

package filesystem

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/host/mounts/mounttable"
)

// mountAt returns the entry of the mount table for a mount point. The test's end unmounts it.
func mountAt(t *testing.T, point string) (mounttable.Mount, bool) {
	t.Helper()
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) })
	table, err := mounttable.Read()
	must(t, err)
	m, _ := mounttable.Containing(table, point)
	return m, m.Point == point
}

func TestMountBehindRootsLinksIsFoundByItsDevice(t *testing.T) {
	for _, how := range []string{"Stop", "Force", "EndAll"} {
		t.Run(how, func(t *testing.T) {
			f, ctx := made(t)
			dir := filepath.Dir(f.Mount)
			must(t, os.Mkdir(dir+"/real", 0o755))
			must(t, os.Symlink("real", dir+"/data"))
			must(t, os.Symlink(dir+"/volume", dir+"/storage"))
			f = Filesystem{Image: dir + "/storage/shop/db.img", Mount: dir + "/data/db"}
			must(t, f.Start(ctx))
			if _, mounted := mountAt(t, dir+"/real/db"); !mounted {
				t.Fatal("Start did not mount the disk where the link leads")
			}
			runs(t, f, true)
			must(t, os.Remove(dir+"/data"))
			runs(t, f, true)
			switch how {
			case "Stop":
				must(t, f.Stop(ctx))
			case "Force":
				must(t, f.Force(ctx))
			default:
				must(t, EndAll(dir+"/storage"))
			}
			if _, mounted := mountAt(t, dir+"/real/db"); mounted {
				t.Errorf("the disk is still mounted after %s", how)
			}
		})
	}
}

func TestMountPointFollowsNoLinkOfAUser(t *testing.T) {
	outer, ctx := made(t)
	must(t, outer.Start(ctx))
	dir := filepath.Dir(outer.Mount)
	own := filepath.Join(dir, "own")
	must(t, os.Mkdir(own, 0o700))
	must(t, os.Symlink(own, outer.Mount+"/absolute"))
	must(t, os.Symlink("../own", outer.Mount+"/relative"))
	must(t, os.Symlink(own, dir+"/users"))
	must(t, os.Lchown(dir+"/users", 65534, 65534))
	inner := Filesystem{Image: outer.Image + "2"}
	must(t, Create(ctx, inner.Image, 32<<20))
	for _, inner.Mount = range []string{outer.Mount + "/absolute", outer.Mount + "/relative/new", dir + "/users", dir + "/users/new"} {
		if err := inner.Start(ctx); err == nil || !strings.Contains(err.Error(), "is a link") {
			t.Errorf("Start at %s = %v, want a refusal of the link", inner.Mount, err)
			_ = unix.Unmount(inner.Mount, unix.MNT_DETACH)
		}
		if entries, _ := os.ReadDir(own); len(entries) > 0 {
			t.Fatalf("Start at %s created %v in the node's directory", inner.Mount, entries)
		}
	}
	must(t, os.Symlink("lost+found", outer.Mount+"/within"))
	inner.Mount = outer.Mount + "/within/new"
	must(t, inner.Start(ctx))
	must(t, inner.Stop(ctx))
}

func TestImageIsNotALink(t *testing.T) {
	f, ctx := made(t)
	linked := Filesystem{Image: f.Image + ".link", Mount: f.Mount}
	must(t, os.Symlink(f.Image, linked.Image))
	if err := linked.Start(ctx); err == nil {
		t.Error("Start mounted the file to which a link leads")
	}
	private := filepath.Join(t.TempDir(), "private")
	must(t, os.WriteFile(private, []byte("kept"), 0o600))
	must(t, os.Symlink(private, f.Image+"2.new"))
	must(t, Create(ctx, f.Image+"2", 16<<20))
	if text, _ := os.ReadFile(private); string(text) != "kept" {
		t.Error("Create formatted the file to which a link leads")
	}
}

func TestMountGivesNoPrivileges(t *testing.T) {
	f, ctx := made(t)
	must(t, f.Start(ctx))
	for _, when := range []string{"Start", "Check of an earlier version's mount"} {
		if m, _ := mountAt(t, f.Mount); !m.Has("nosuid") || !m.Has("nodev") {
			t.Errorf("options after %s = %v, want nosuid and nodev", when, m.Options)
		}
		must(t, unix.Mount("", f.Mount, "", unix.MS_REMOUNT|unix.MS_BIND, ""))
		runs(t, f, true)
	}
}

func TestMountHidesNoOther(t *testing.T) {
	f, ctx := made(t)
	share := filepath.Join(f.Mount, "backups")
	must(t, os.MkdirAll(share, 0o755))
	must(t, unix.Mount("backups", share, "tmpfs", 0, ""))
	defer func() { _ = unix.Unmount(share, 0) }()
	if err := f.Start(ctx); err == nil || !strings.Contains(err.Error(), "would hide") {
		t.Errorf("Start above another mount = %v, want a refusal", err)
		must(t, f.Stop(ctx))
	}
}

// TestNothingIsWrittenAfterAStopOutOfReach covers the ways in which a file system stays in use although its mount point
// no longer leads to it.
func TestNothingIsWrittenAfterAStopOutOfReach(t *testing.T) {
	for name, escape := range map[string]func(*testing.T, Filesystem){
		"unmounted lazily": func(t *testing.T, f Filesystem) { must(t, unix.Unmount(f.Mount, unix.MNT_DETACH)) },
		"hidden": func(t *testing.T, f Filesystem) {
			must(t, unix.Mount("cover", f.Mount, "tmpfs", 0, ""))
			t.Cleanup(func() { must(t, unix.Unmount(f.Mount, 0)) })
		},
		"bound elsewhere": func(t *testing.T, f Filesystem) {
			other := t.TempDir()
			must(t, unix.Mount(f.Mount, other, "", unix.MS_BIND, ""))
			must(t, unix.Unmount(f.Mount, unix.MNT_DETACH))
			t.Cleanup(func() { _ = unix.Unmount(other, unix.MNT_DETACH) })
		},
	} {
		for _, kind := range kinds {
			t.Run(name+" "+kind, func(t *testing.T) {
				f, ctx := madeOf(t, kind)
				must(t, f.Start(ctx))
				open, err := os.Create(filepath.Join(f.Mount, "x"))
				must(t, err)
				defer open.Close()
				escape(t, f)
				if running, _ := f.Check(ctx, true); !running {
					t.Error("Check reports that the file system is stopped")
				}
				over, cancel := context.WithCancel(ctx)
				cancel()
				if f.Stop(over) != nil {
					must(t, f.Force(ctx))
				}
				runs(t, f, false)
				checkCannotWrite(t, f, open)
			})
		}
	}
}

// checkCannotWrite checks that a write to an open file does not reach the image.
func checkCannotWrite(t *testing.T, f Filesystem, open *os.File) {
	t.Helper()
	const late = "written after the stop"
	_, err := open.WriteString(late)
	if err == nil && open.Sync() == nil {
		t.Error("a write after the stop succeeded")
	}
	if exec.Command("grep", "-qaF", late, f.Image).Run() == nil {
		t.Error("a write after the stop is in the image")
	}
}

func TestStopEndsACopyInAnotherNamespace(t *testing.T) {
	f, ctx := made(t)
	must(t, f.Start(ctx))
	must(t, os.WriteFile(filepath.Join(f.Mount, "before"), []byte("kept"), 0o600))
	cmd := exec.CommandContext(ctx, "sh", "-c", `read -r go; echo late >"$0/x" && sync "$0/x" && echo wrote`, f.Mount)
	cmd.SysProcAttr = &unix.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	var out bytes.Buffer
	cmd.Stdout = &out
	proceed, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	must(t, f.Stop(ctx))
	must(t, proceed.Close())
	if err := cmd.Wait(); err == nil || out.Len() > 0 {
		t.Errorf("a process in another mount namespace wrote after Stop: %q, %v", &out, err)
	}
	must(t, f.Start(ctx))
	if text, err := os.ReadFile(filepath.Join(f.Mount, "before")); string(text) != "kept" {
		t.Errorf("the file from before the stop has %q, %v; want \"kept\"", text, err)
	}
}
