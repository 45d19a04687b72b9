package vm_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/resources/vm"
)

// TestLogsHaveMemoryOfTheirOwn checks that logs are on their own tmpfs, so that a guest cannot fill shared
// memory, and that the end of an earlier version's log is moved there.
func TestLogsHaveMemoryOfTheirOwn(t *testing.T) {
	dir, labs := plain(t, "web")
	logs := filepath.Join(t.TempDir(), "logs")
	for range 2 { // simulates two successive clusterd processes
		if err := vm.MountLogs(logs); errors.Is(err, unix.EPERM) {
			t.Skip("nothing can be mounted here")
		} else if err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if err := unix.Unmount(logs, 0); err != nil {
			t.Error(err)
		}
	})
	var fs unix.Statfs_t
	var info unix.Sysinfo_t
	if err := errors.Join(unix.Statfs(logs, &fs), unix.Sysinfo(&info)); err != nil {
		t.Fatal(err)
	}
	if size := fs.Blocks * uint64(fs.Bsize); fs.Type != unix.TMPFS_MAGIC || size == 0 || size > info.Totalram*uint64(info.Unit)/10 {
		t.Errorf("the logs have %d bytes on a file system of type %x, want a small tmpfs", size, fs.Type)
	}

	old := filepath.Join(dir, "web", "console.log")
	if err := errors.Join(os.Mkdir(filepath.Dir(old), 0o700),
		os.WriteFile(old, append(make([]byte, 3<<20), "old line\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	h, err := vm.NewHost(vm.Options{RunDir: dir, LogDir: logs, Accel: vm.AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	own := filepath.Join(logs, ".uuid-"+labs[0].settings.UUID)
	for range 2 { // the log continues when the VM starts again
		m := start(t, h, labs[0])
		for _, name := range []string{"console.log", "qemu.log"} {
			if !opened(t, m, filepath.Join(own, name)) || opened(t, m, filepath.Join(dir, "web", name)) {
				t.Errorf("%s is not in the log directory", name)
			}
		}
		if text, err := os.ReadFile(filepath.Join(own, "console.log.1")); err != nil || len(text) > 2<<20 ||
			!bytes.HasSuffix(text, []byte("old line\n")) {
			t.Errorf("rotated log = %d bytes, %v; want at most 2 MiB that end with \"old line\"", len(text), err)
		}
		if err := os.WriteFile(h.ConsoleLog("web"), []byte("of today\n"), 0); err != nil {
			t.Fatal(err)
		}
		if err := m.Kill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(h.ConsoleLog("web")); err != nil || string(text) != "of today\n" {
			t.Errorf("console log after Kill = %q, %v; want \"of today\"", text, err)
		}
	}
}

func TestLogsBelongToTheUUID(t *testing.T) {
	root, h := t.TempDir(), newHost(t, runDir(t))
	web, shop := filepath.Join(root, "web"), filepath.Join(root, "shop")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	create := func() {
		_, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
		check(err)
	}
	// run starts a VM, adds a word to its log, and kills it.
	run := func(folder, word string) {
		s, err := vm.Load(folder)
		check(err)
		m := start(t, h, lab{s, folder})
		check(m.Kill(t.Context()))
		log, err := os.OpenFile(m.ConsoleLog(), os.O_WRONLY|os.O_APPEND, 0)
		check(err)
		_, err = log.WriteString(word)
		check(errors.Join(err, log.Close()))
	}
	expect := func(folder string, want map[string]bool) {
		t.Helper()
		text, _ := os.ReadFile(h.ConsoleLogOf(folder))
		for word, has := range want {
			if bytes.Contains(text, []byte(word)) != has {
				t.Errorf("the log of %s is %q; want %q in it: %v", folder, text, word, has)
			}
		}
	}
	create()
	run(web, "first")
	check(errors.Join(vm.Rename(web, shop), vm.EndRename(shop, "web")))
	create()
	expect(shop, map[string]bool{"first": true})
	expect(web, map[string]bool{"first": false})
	run(web, "namesake")
	run(shop, "second")
	expect(shop, map[string]bool{"first": true, "second": true, "namesake": false})
	expect(web, map[string]bool{"first": false, "namesake": true})
}
