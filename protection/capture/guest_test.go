//quorate:tier test

package capture_test

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"quorate/host/qemu/qga"
	"quorate/protection"
	"quorate/protection/capture"
	"quorate/resources/vm"
	"quorate/resources/vm/swtpm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

// guestScript writes numbered records to three disks, and a file that it never syncs to a fourth.
const guestScript = `
until [ -b /dev/sdb -a -b /dev/vdb ]; do sleep 0.1; done
mkdir -p /mnt /state
mount -t ext4 /dev/vdb /mnt
echo "only in the cache" > /mnt/note
/bin/qemu-ga -t /state -f /state/pid -p /dev/vport*p1 &
/bin/writer records /dev/vda /dev/sda /dev/sdb
`

// newGuest boots Linux with the QEMU guest agent.
func newGuest(t *testing.T) *lab {
	_, cache := minivm.ForTest(t.Context(), t)
	k, err := minivm.FetchUsual(t.Context(), cache)
	must(t, err)
	agent, err := exec.LookPath("qemu-ga")
	if err != nil {
		t.Skip("qemu-ga is not here; install Debian's qemu-guest-agent")
	}
	var files minivm.Files
	must(t, errors.Join(files.Put("bin/qemu-ga", agent), files.Build(t.Context(), "bin/writer", "build", "quorate/test/bench/backup/writer")))
	l := newLab(t, t.TempDir(), vm.Hardware{TPM: new(true)})
	l.addDisk("scsi.raw", "raw", vm.SCSI, 16<<20)
	l.addDisk("sata.qcow2", "qcow2", vm.SATA, 16<<20)
	l.addDisk("files.raw", "raw", vm.VirtIO, 16<<20)
	run(t, "mkfs.ext4", "-q", filepath.Join(l.folder, "files.raw"))
	l.settings.Kernel = k.Image
	l.settings.Initrd = filepath.Join(l.folder, "initrd")
	l.settings.Append = minivm.BootParameters
	l.settings.GuestAgent = true
	modules := []string{"virtio_pci", "virtio_blk", "virtio_scsi", "virtio_console", "ahci", "sd_mod", "crc32c_generic", "ext4"}
	must(t, k.Write(l.settings.Initrd, minivm.Initrd{Modules: modules, Files: files.All, Script: guestScript}))
	l.start()
	t.Cleanup(func() {
		text, _ := os.ReadFile(l.m.ConsoleLog())
		if t.Failed() {
			t.Logf("the guest said:\n%.2000s", text)
		}
	})
	wait.For(t, "the guest writes, and has its agent", func() bool {
		there, _ := l.m.AgentThere(t.Context())
		return there && l.acknowledged() > 0
	})
	return l
}

var wrote = regexp.MustCompile(`wrote (\d+)\r?\n`)

// acknowledged returns a record number that has been written to all disks.
func (l *lab) acknowledged() (n uint64) {
	text, _ := os.ReadFile(l.m.ConsoleLog())
	if all := wrote.FindAllSubmatch(text, -1); len(all) > 0 {
		n, _ = strconv.ParseUint(string(all[len(all)-1][1]), 10, 64)
	}
	return n
}

func (l *lab) writesOn() {
	from := l.acknowledged()
	wait.For(l.t, "the guest writes on", func() bool { return l.acknowledged() >= from+30 })
}

// newest returns the last number on a disk, which must have all earlier ones that its slots can hold.
func newest(t *testing.T, file string) (last uint64) {
	const slots = 256
	b, err := os.ReadFile(file)
	must(t, err)
	for slot := range slots {
		last = max(last, binary.BigEndian.Uint64(b[slot*block:]))
	}
	for n := last; n > 0 && n+slots > last; n-- {
		if got := binary.BigEndian.Uint64(b[n%slots*block:]); got != n {
			t.Fatalf("%s has writes up to number %d, but a slot has %d, want %d", file, last, got, n)
		}
	}
	return last
}

func (l *lab) frozen() bool {
	c, err := qga.Dial(l.t.Context(), l.m.AgentPath())
	must(l.t, err)
	defer c.Close()
	is, err := c.Frozen(l.t.Context())
	must(l.t, err)
	return is
}

func TestRealGuest(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newGuest(t)
	o := l.options()
	o.Files = func(context.Context) (map[string][]byte, error) {
		state, err := swtpm.State(l.folder)
		return map[string][]byte{"tpm": state}, err
	}
	if state, err := swtpm.State(l.folder); err != nil || len(state) == 0 {
		t.Errorf("swtpm.State = %d bytes, %v; want a nonempty state", len(state), err)
	}
	for i, want := 0, protection.Full; i < 4; i, want = i+1, protection.Bitmap {
		o.NoFreeze = i%2 == 1
		least := l.acknowledged()
		most := uint64(0)
		events := l.monitor().Subscribe("STOP", "RESUME")
		p := l.backUp(then(capture.Running(l.m, o), func() { most = l.acknowledged() + 20; l.writesOn() }), want)
		stopped, resumed := <-events.C(), <-events.C()
		events.Cancel()
		t.Logf("%s: paused for %v", p.ID, resumed.At.Sub(stopped.At))
		dir := l.restore(p)
		a := newest(t, filepath.Join(dir, "disk0.raw"))
		b := newest(t, filepath.Join(dir, "scsi.raw"))
		c := newest(t, filepath.Join(dir, "sata.qcow2"))
		if min(b, c) < least || a > most || a < max(b, c) || a > min(b, c)+1 {
			t.Fatalf("the disks of %s have writes up to %d, %d and %d; want all between %d and %d, the first highest and at most 1 ahead",
				p.ID, a, b, c, least, most)
		}
		if (p.Consistency == protection.Frozen) == o.NoFreeze || p.Warning != "" || l.frozen() {
			t.Fatalf("%s has consistency %s and warning %q, guest frozen = %v; want frozen consistency = %v, no warning and a thawed guest",
				p.ID, p.Consistency, p.Warning, l.frozen(), !o.NoFreeze)
		}
		files := filepath.Join(dir, "files.raw")
		if !o.NoFreeze {
			if has := run(t, "dumpe2fs", "-h", files) + run(t, "debugfs", "-R", "cat /note", files); strings.Contains(has, "needs_recovery") ||
				!strings.Contains(has, "only in the cache") {
				t.Fatalf("the file system of %s is not clean, or lacks its file:\n%s", p.ID, has)
			}
		}
	}

	d := l.dyingAfter(func(command string) bool { return strings.Contains(command, `"qom-set"`) })
	l.write(capture.Running(d, l.options()))
	must(t, l.m.Cont(t.Context()))
	if !l.frozen() {
		t.Fatal("the crash did not leave the guest frozen")
	}
	must(t, l.m.Pause(t.Context()))
	must(t, capture.Clean(t.Context(), l.m))
	if l.frozen() {
		t.Error("the guest is still frozen after Clean")
	}
	l.writesOn()

	crashed := make(chan struct{})
	go func() {
		defer close(crashed)
		_ = capture.WhileFrozen(t.Context(), l.m, func(context.Context) error { runtime.Goexit(); return nil })
	}()
	<-crashed
	if !l.frozen() {
		t.Fatal("the guest is not frozen within WhileFrozen")
	}
	must(t, capture.Thaw(t.Context(), l.m))
	if l.frozen() {
		t.Error("the guest is still frozen after Thaw")
	}

	// Another client holds the guest agent's port.
	c, err := qga.Dial(t.Context(), l.m.AgentPath())
	must(t, err)
	must(t, c.Ping(t.Context()))
	if p := l.backUp(l.source(), protection.Bitmap); p.Consistency != protection.Crash || p.Warning == "" {
		t.Errorf("without a response from the agent, consistency = %s, warning = %q; want crash consistency and a warning",
			p.Consistency, p.Warning)
	}
	c.Close()
	began := time.Now()
	s, err := l.source()(t.Context(), protection.Base{})
	must(t, err)
	t.Logf("a snapshot with freeze and thaw took %v", time.Since(began))
	must(t, s.Close(t.Context(), false))
	if l.frozen() {
		t.Error("the guest is still frozen after the snapshot was closed")
	}
}
