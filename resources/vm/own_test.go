package vm_test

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

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/guest"
)

// plain creates VMs without an OS in a world-accessible directory, so that only their own permissions protect
// them.
func plain(t *testing.T, names ...string) (open string, labs []lab) {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	open = runDir(t)
	if err := errors.Join(os.Chmod(open, 0o755), os.MkdirAll(filepath.Join(open, "volume", "moved"), 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		s, err := vm.Create(t.Context(), filepath.Join(open, "volume"), vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		s.Revision = s.ForBoot().Revision
		labs = append(labs, lab{settings: s, folder: filepath.Join(open, "volume", name)})
	}
	return open, labs
}

// identity is the user, the group and the further groups of a process.
func identity(t *testing.T, pid int) (user, group uint32, further []string) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	var effective uint32
	for line := range strings.Lines(string(status)) {
		fields := strings.Fields(line)
		switch fields[0] {
		case "Uid:":
			_, err = fmt.Sscan(strings.Join(fields[1:], " "), &user, &effective)
		case "Gid:":
			_, err = fmt.Sscan(fields[1], &group)
		case "Groups:":
			further = fields[1:]
		case "CapPrm:":
			if user != 0 && strings.Trim(fields[1], "0") != "" {
				t.Errorf("process %d has the capabilities %s, want none", pid, fields[1])
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if user != effective {
		t.Errorf("process %d has real user %d and effective user %d, want the same", pid, user, effective)
	}
	return user, group, further
}

// within lists a directory recursively.
func within(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, filepath.Join(dir, e.Name()))
	}
	return all
}

// TestGuestReachesNothingButItsOwn checks that each VM runs as its own user. That user can reach neither
// another VM's disks, settings, monitor, console and logs nor the node's keys, and cannot write to its own
// run directory.
func TestGuestReachesNothingButItsOwn(t *testing.T) {
	open, labs := plain(t, "web", "sql")
	run := filepath.Join(open, "run")
	keys := filepath.Join(open, "identity")
	if err := errors.Join(os.Mkdir(run, 0o755), os.Mkdir(keys, 0o700),
		os.WriteFile(filepath.Join(keys, "node.key"), []byte("secret"), 0o600)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = vm.KillAll(t.Context(), run) })
	// made world-accessible by hand
	copied := filepath.Join(open, "volume", "copied.raw")
	if err := errors.Join(os.WriteFile(copied, make([]byte, 1<<20), 0o644),
		os.Chmod(copied, 0o666)); err != nil { //nolint:gosec // as somebody does
		t.Fatal(err)
	}
	labs[1].settings.Disks = append(labs[1].settings.Disks, vm.Disk{Path: copied, Format: "raw", Size: 1 << 20})
	h := newHost(t, run)
	web, sql := start(t, h, labs[0]), start(t, h, labs[1])
	if _, err := sql.Save(t.Context(), vm.StatePath(labs[1].folder, 3)); err != nil {
		t.Fatal(err)
	}
	user, group, further := identity(t, web.PID())
	other, _, _ := identity(t, sql.PID())
	if user == 0 || user != group || len(further) > 0 || user == other {
		t.Fatalf("one VM runs as user %d, group %d and groups %q, the other as user %d; want distinct non-root users, "+
			"each with only its own group", user, group, further, other)
	}

	if cards, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", web.PID())); err != nil || strings.Count(string(cards), ":") != 1 {
		t.Errorf("QEMU has interfaces besides lo, and could reach the SAN: %s %v", cards, err)
	}
	// An earlier version of clusterd, after a downgrade, recognises the VM by this option.
	if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", web.PID())); err != nil ||
		!strings.Contains(string(line), "\x00-pidfile\x00"+filepath.Join(run, "web", "qemu.pid")+"\x00") {
		t.Errorf("QEMU's command line = %q, %v; want -pidfile", line, err)
	}

	// A description of that user's permissions.
	const script = `for f; do [ -e "$f" ] && echo "finds $f"; done
cat "$COPIED" 2>/dev/null | head -c 1 | tr '\\0' '?'
cd "$OWN" && for f in qemu.pid machine.yaml lock console.log new; do (: >>"$f") 2>/dev/null && echo "writes $f"; ` +
		`rm -f "$f" 2>/dev/null && [ "$f" != new ] && echo "removes $f"; done
true`
	secret := slices.Concat(within(t, filepath.Join(run, "sql")), within(t, labs[1].folder), within(t, keys))
	cmd := exec.Command("/bin/sh", append([]string{"-c", script, "sh"}, secret...)...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "OWN=" + filepath.Join(run, "web"), "COPIED=" + copied}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: group}}
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("the script as the VM's user = %v: %s; want no access", err, out)
	}
	if s, err := web.Status(t.Context()); err != nil || s.Status != qmp.RunStateRunning {
		t.Errorf("Status = %+v, %v; want running", s, err)
	}
}

// TestProcessWithoutPIDFileIsFound covers a starter that was killed before it recorded the PID.
func TestProcessWithoutPIDFileIsFound(t *testing.T) {
	open, labs := plain(t, "web")
	m := start(t, newHost(t, open), labs[0])
	note := filepath.Join(open, "web", "qemu.pid")
	if err := os.Remove(note); err != nil {
		t.Fatal(err)
	}
	if found, _, err := newHost(t, open).Find(nil); err != nil || len(found) != 1 || found[0].PID() != m.PID() {
		t.Fatalf("Find = %v, %v; want process %d", found, err, m.PID())
	}
	if text, err := os.ReadFile(note); err != nil || strings.TrimSpace(string(text)) != fmt.Sprint(m.PID()) {
		t.Errorf("the pid file contains %q, %v; want the VM's PID", text, err)
	}
}

// startByFirstRelease runs a VM as root, with the record and the arguments of the first release.
func startByFirstRelease(t *testing.T, l lab, dir string) {
	t.Helper()
	text, err := l.settings.Encode()
	if err != nil {
		t.Fatal(err)
	}
	record := "settings:\n  " + strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", "\n  ") + "\nfolder: " + l.folder +
		"\nincoming: false\n"
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "machine.yaml"), []byte(record), 0o600)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("qemu-system-x86_64", "-name", "guest=web,debug-threads=on", "-uuid", l.settings.UUID,
		"-nodefaults", "-no-user-config", "-S",
		"-pidfile", dir+"/qemu.pid", "-machine", l.settings.MachineType,
		"-accel", "tcg,thread=multi", "-cpu", "qemu64,+aes,+cx16,+lahf-lm,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3",
		"-m", "size=64M", "-smp", "cpus=1", "-rtc", "base=utc", "-boot", "menu=off,strict=on",
		"-chardev", "socket,id=qmp,server=on,wait=off,path="+dir+"/qmp.sock", "-mon", "chardev=qmp,mode=control",
		"-chardev", "socket,id=console,server=on,wait=off,logappend=on,path="+dir+"/console.sock,logfile="+dir+"/console.log",
		"-device", "isa-serial,chardev=console",
		"-display", "none", "-vga", "std", "-vnc", "unix:"+dir+"/vnc.sock", "-object", "rng-random,id=rng,filename=/dev/urandom", "-device",
		"virtio-rng-pci,rng=rng",
		"-blockdev", "driver=file,node-name=disk0-file,aio=threads,locking=on,cache.direct=on,discard=unmap,filename="+l.disk(),
		"-blockdev", "driver=raw,node-name=disk0,file=disk0-file,cache.direct=on,discard=unmap",
		"-device", "virtio-blk-pci,drive=disk0,bootindex=1,werror=stop,rerror=stop,discard_granularity=65536", "-device",
		"ide-cd,bus=ide.0,bootindex=17")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = cmd.Wait() }()
	wait.For(t, "it has noted its number", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "qemu.pid"))
		return len(text) > 0
	})
}

// TestVMOfAnEarlierVersionKeepsWorking checks that a VM that runs as root, as the first release started it, is
// found, gets an ISO image, is moved to another directory, is saved, and resumes as its own user.
func TestVMOfAnEarlierVersionKeepsWorking(t *testing.T) {
	open, labs := plain(t, "web")
	l, dir := labs[0], filepath.Join(open, "web")
	l.settings.CDDrive = true
	l.settings.Disks[0].Bus, l.settings.Disks[0].Slot = "", 0
	startByFirstRelease(t, l, dir)
	h := newHost(t, open)
	var m *vm.Machine
	wait.For(t, "it is found and answers", func() bool {
		found, _, err := h.Find(nil)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) == 1 {
			m = found[0]
			_, err = m.Status(t.Context())
		}
		return m != nil && err == nil
	})
	defer m.Close()
	iso := medium(t, "drivers.iso")
	if err := errors.Join(m.Cont(t.Context()), m.ChangeMedium(t.Context(), iso, false)); err != nil {
		t.Fatal(err)
	}
	if s, err := m.Now(t.Context()); err != nil || s.ISO != iso {
		t.Errorf("ISO image in the drive = %q, %v; want %q", s.ISO, err, iso)
	}
	l = goOver(t, m, l, filepath.Join(open, "volume", "moved", "web"), 5)
	path := vm.StatePath(l.folder, 7)
	info, err := m.Save(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if user, _, _ := identity(t, m.PID()); user != 0 {
		t.Errorf("the VM was started as user %d, want root", user)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	again, err := h.Restore(t.Context(), l.folder, path, info)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if user, _, _ := identity(t, again.PID()); user == 0 {
		t.Error("the VM resumed as root")
	}
	if s, err := again.Now(t.Context()); err != nil || s.ISO != iso {
		t.Errorf("ISO image in the drive after Restore = %q, %v; want %q", s.ISO, err, iso)
	}
	if err := again.Cont(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestKernelThatOnlyRootMayRead checks that a kernel that only root may read boots without a boot loader.
func TestKernelThatOnlyRootMayRead(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	img, err := guest.Build(t.Context(), guest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for name, from := range map[string]string{"vmlinuz": img.Kernel, "initrd": img.Initrd} {
		text, err := os.ReadFile(from)
		if err := errors.Join(err, os.WriteFile(filepath.Join(l.folder, name), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	l.settings.Kernel = "vmlinuz"
	l.settings.Initrd = "initrd"
	l.settings.Append = img.Append
	ticks(t, start(t, newHost(t, runDir(t)), l), 5)
}
