package capture_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/protection"
	"quorate/protection/capture"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

// TestRestorePointMatchesSnapshotTime checks that a restore point has the data as of its snapshot, while disks of all kinds
// are being written.
func TestRestorePointMatchesSnapshotTime(t *testing.T) {
	skip.IfShort(t)
	withEachQEMU(t, restorePointMatchesSnapshotTime)
}

func restorePointMatchesSnapshotTime(t *testing.T, restricted bool) {
	l := newLab(t, t.TempDir(), vm.Hardware{Firmware: vm.UEFI})
	l.restricted = restricted
	l.addDisk("scsi.qcow2", "qcow2", vm.SCSI, 40<<30)
	l.addDisk("sata.raw", "raw", vm.SATA, 8<<20+4096)
	l.start()
	must(t, l.m.Pause(t.Context())) // the firmware writes its variables
	check := func(source protection.Source, want protection.Method) protection.Point {
		t.Helper()
		l.scribble()
		moment := l.now()
		p := l.backUp(then(source, l.scribble), want)
		l.equal(p, moment)
		return p
	}
	if p := check(l.source(), protection.Full); p.Disks[0].Read > 5<<20 || p.Disks[2].Read > 5<<20 {
		t.Errorf("full backup = %+v, want at most 5 MiB read of disks 0 and 2, and their holes skipped", p.Disks)
	}
	check(l.source(), protection.Bitmap)

	l.scribble()
	broken := func(ctx context.Context, base protection.Base) (protection.Snapshot, error) {
		o := l.options()
		o.Files = func(context.Context) (map[string][]byte, error) { return nil, os.ErrPermission }
		return capture.Running(l.machine(), o)(ctx, base)
	}
	if _, err := l.write(broken); !errors.Is(err, os.ErrPermission) {
		t.Fatalf("backup with unreadable files = %v, want ErrPermission", err)
	}
	check(l.source(), protection.Bitmap)
	if n := l.bitmaps(); n != len(l.settings.Disks) {
		t.Errorf("QEMU has %d bitmaps, want %d", n, len(l.settings.Disks))
	}

	other := l.options()
	other.Series = "another target"
	check(capture.Running(l.machine(), other), protection.Compare)
	check(l.source(), protection.Compare) // the VM's bitmap does not match the newest restore point
	must(t, capture.Forget(t.Context(), l.m, other.Series))
	check(l.source(), protection.Bitmap)
	if status, err := l.m.Status(t.Context()); err != nil || status.Running || l.bitmaps() != len(l.settings.Disks) {
		t.Errorf("after the backups, Status = %+v with %d bitmaps, %v; want paused with one bitmap per disk", status, l.bitmaps(), err)
	}

	must(t, l.m.Quit(t.Context()))
	l.start()
	must(t, l.m.Pause(t.Context()))
	check(l.source(), protection.Compare)
}

// TestChangesAtTheBeginningOfARequest covers the cases that QEMU 7.2 gets wrong without our workaround.
func TestChangesAtTheBeginningOfARequest(t *testing.T) {
	for _, meanwhile := range []string{"write -q -P 2 0 128k", "discard -q 0 128k"} {
		l := newLab(t, t.TempDir(), vm.Hardware{})
		l.start()
		l.io(0, "write -q -P 1 0 1M")
		moment := l.now()
		l.equal(l.backUp(then(l.source(), func() { l.io(0, "%s", meanwhile) }), protection.Full), moment)
	}
}

func TestReadBlocksAreNotPreserved(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.start()
	l.io(0, "write -q -P 1 0 8M")
	s, err := l.source()(t.Context(), protection.Base{})
	must(t, err)
	defer s.Close(t.Context(), false)
	scratch := func() int64 {
		var st unix.Stat_t
		must(t, unix.Stat(filepath.Join(l.folder, ".backup-scratch-0"), &st))
		return st.Blocks * 512
	}
	l.io(0, "write -q -P 2 0 4M")
	if scratch() < 4<<20 {
		t.Fatalf("the scratch file has %d bytes after a write of 4 MiB, want at least 4 MiB", scratch())
	}
	_, _, err = s.Disks()[0].Extents(t.Context())
	must(t, errors.Join(err, s.Disks()[0].Read(t.Context(), make([]byte, 8<<20), 0)))
	before := scratch()
	l.io(0, "write -q -P 3 0 8M")
	if scratch() > before+block {
		t.Errorf("a write to blocks already read grew the scratch file from %d to %d bytes, want at most one block more", before, scratch())
	}
}

func TestBitmapsFollowStorageMovesAndNotCheckpoints(t *testing.T) {
	withEachQEMU(t, bitmapsFollowStorageMovesAndNotCheckpoints)
}

func bitmapsFollowStorageMovesAndNotCheckpoints(t *testing.T, restricted bool) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.restricted = restricted
	l.addDisk("scsi.qcow2", "qcow2", vm.SCSI, 16<<20)
	l.start()
	l.backUp(l.source(), protection.Full)
	for move := range uint64(2) {
		l.scribble()
		to := filepath.Join(t.TempDir(), "mail")
		must(t, os.Mkdir(to, 0o700))
		for _, d := range l.settings.Disks {
			run(t, "qemu-img", "create", "-f", d.Format, filepath.Join(to, d.Path), fmt.Sprint(d.Size))
		}
		must(t, l.m.Mirror(t.Context(), to, move, 0))
		wait.For(t, "the disks are equal", func() bool {
			_, _, equal, err := l.m.Mirrored(t.Context())
			must(t, err)
			return equal
		})
		l.scribble()
		must(t, l.m.HoldMirror(t.Context()))
		must(t, l.m.EndMirror(t.Context(), move, to))
		l.folder = to
		l.scribble()
		l.equal(l.backUp(l.source(), protection.Bitmap), l.now())
	}

	// The top node is an overlay, as after a checkpoint.
	q, overlay := l.monitor(), filepath.Join(l.folder, "overlay.qcow2")
	run(t, "qemu-img", "create", "-u", "-f", "qcow2", "-b", l.settings.Disks[0].Path, "-F", "raw", overlay, "64M")
	f, err := os.OpenFile(overlay, os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	set, err := q.AddDescriptor(t.Context(), f, "overlay")
	must(t, err)
	top := "disk" + fmt.Sprint(l.settings.DiskNumber(0)) + "-m1"
	must(t, q.BlockdevAdd(t.Context(), map[string]any{
		"driver": "qcow2", "node-name": top + "-c1", "backing": nil,
		"file": map[string]string{"driver": "file", "filename": "/dev/fdset/" + fmt.Sprint(set)},
	}))
	must(t, q.Execute(t.Context(), "blockdev-snapshot", map[string]string{"node": top, "overlay": top + "-c1"}, nil))
	l.scribble()
	p, err := l.write(l.source())
	must(t, err)
	if p.Disks[0].Method != protection.Compare || p.Disks[1].Method != protection.Bitmap {
		t.Errorf("backup with an overlay on disk 0 = %+v, want method compare for disk 0 and bitmap for disk 1", p.Disks)
	}
	l.io(0, "flush")
	run(t, "qemu-img", "compare", "-U", "-F", "raw", overlay, filepath.Join(l.restore(p), l.settings.Disks[0].Path))
}

// dying is a VM as seen by a clusterd that dies after a number of QMP commands.
type dying struct {
	*vm.Machine
	q    *qmp.Monitor
	dead chan struct{}
}

func (d dying) Monitor(context.Context) (*qmp.Monitor, error) { return d.q, nil }

// Folder keeps a dead process from cleaning up.
func (d dying) Folder() string {
	select {
	case <-d.dead:
		return "/nonexistent"
	default:
		return d.Machine.Folder()
	}
}

// dyingAfter forwards commands, with their descriptors, until last returns true.
func (l *lab) dyingAfter(last func(command string) bool) dying {
	if l.proxy != nil { // the spare monitor serves one client
		l.proxy.q.Close()
		<-l.proxy.dead
	}
	path := filepath.Join(filepath.Dir(l.m.SpareMonitorPath()), "dying")
	listener, err := net.Listen("unix", path)
	must(l.t, err)
	defer listener.Close()
	qemu, err := net.Dial("unix", l.m.SpareMonitorPath())
	must(l.t, err)
	d := dying{Machine: l.m, dead: make(chan struct{})}
	go func() {
		defer qemu.Close()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		defer close(d.dead)
		answers := bufio.NewReader(qemu)
		b := make([]byte, 64<<10)
		rights := make([]byte, 64)
		for answer, _ := answers.ReadString('\n'); ; {
			io.WriteString(conn, answer)
			n, rightsN, _, _, err := conn.(*net.UnixConn).ReadMsgUnix(b, rights)
			if err != nil {
				return
			}
			command := string(b[:n])
			if l.restricted {
				command = strings.NewReplacer(`"copy-before-write"`, `"forbidden"`, `"snapshot-access"`, `"forbidden"`).Replace(command)
			}
			qemu.(*net.UnixConn).WriteMsgUnix([]byte(command), rights[:rightsN], nil)
			if messages, _ := unix.ParseSocketControlMessage(rights[:rightsN]); len(messages) > 0 {
				fds, _ := unix.ParseUnixRights(&messages[0])
				unix.Close(fds[0])
			}
			answer = ""
			for owed := strings.Count(command, "\n"); owed > 0; { // two goroutines may have sent a command each
				line, err := answers.ReadString('\n')
				if err != nil {
					return
				}
				if !strings.Contains(line, `"event"`) {
					answer, owed = answer+line, owed-1
				}
			}
			if last(command) {
				return
			}
		}
	}()
	d.q, err = qmp.Dial(l.t.Context(), path, qmp.Options{Timeout: 30 * time.Second})
	must(l.t, err)
	l.proxy = &d
	l.t.Cleanup(func() { d.q.Close() })
	return d
}

func TestCleanRemovesWhatAnyCrashLeaves(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	withEachQEMU(t, cleanRemovesWhatAnyCrashLeaves)
}

func cleanRemovesWhatAnyCrashLeaves(t *testing.T, restricted bool) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.restricted = restricted
	l.addDisk("sata.raw", "raw", vm.SATA, 8<<20)
	l.start()
	before, paused := l.inside(), 0
	l.backUp(l.source(), protection.Full)
	for at, commands := 2, 2; commands >= at-1; at++ {
		l.io(at%2, "write -q -P %d %d 4k", at, at*block)
		commands = 0
		d := l.dyingAfter(func(string) bool { commands++; return commands == at })
		l.write(capture.Running(d, l.options()))
		d.q.Close()
		<-d.dead
		if status, _ := l.m.Status(t.Context()); !status.Running {
			paused++
		}
		must(t, capture.Clean(t.Context(), l.m))
		if after := l.inside(); after != before || l.bitmaps() > 4 {
			t.Fatalf("after %d commands, %d bitmaps are left, and\n%s\nwant\n%s", at, l.bitmaps(), after, before)
		}
	}
	if paused < 5 {
		t.Errorf("%d crashes left the VM paused, want at least 5", paused)
	}
	l.equal(l.backUp(l.source(), protection.Bitmap), l.now())

	must(t, l.m.Pause(t.Context()))
	must(t, capture.Clean(t.Context(), l.m))
	if status, _ := l.m.Status(t.Context()); status.Running {
		t.Error("a VM that was paused for another reason was resumed")
	}
}

// smallVolume is a file system of 64 MiB.
func smallVolume(t *testing.T) string {
	dir, image := t.TempDir(), filepath.Join(t.TempDir(), "volume")
	run(t, "mkfs.ext4", "-q", "-m", "0", "-b", "4096", image, "64M")
	if err := exec.Command("mount", "-o", "loop", image, dir).Run(); err != nil {
		t.Skipf("cannot mount a small file system: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestFullVolumeBreaksOnlyTheBackup(t *testing.T) {
	l := newLab(t, smallVolume(t), vm.Hardware{})
	l.start()
	before := l.inside()
	l.io(0, "write -q -P 1 0 40M")
	// Write everything at once, faster than the free space is polled. io fails the test if the guest's write
	// fails.
	if _, err := l.write(then(l.source(), func() { l.io(0, "write -q -P 2 0 40M") })); err == nil || !strings.Contains(err.Error(), "space") {
		t.Errorf("backup on a full volume = %v, want an error about space", err)
	}
	_, err := l.write(then(l.source(), func() {
		l.io(0, "write -q -P 3 0 9M")
		wait.For(t, "the snapshot is gone", func() bool { return l.inside() == before })
	}))
	if !errors.Is(err, capture.ErrNoSpace) {
		t.Errorf("backup on an almost full volume = %v, want ErrNoSpace", err)
	}
	l.equal(l.backUp(l.source(), protection.Full), l.now())
}

func TestVMExitFailsTheBackup(t *testing.T) { withEachQEMU(t, endOfTheMachineFailsTheBackup) }

func endOfTheMachineFailsTheBackup(t *testing.T, restricted bool) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.restricted = restricted
	l.start()
	l.scribble()
	_, err := l.write(then(l.source(), func() { must(t, l.m.Kill(t.Context())) }))
	points, _ := l.store.List(t.Context(), name)
	if left, _ := filepath.Glob(filepath.Join(l.folder, ".backup*")); err == nil || len(points)+len(left) > 0 {
		t.Errorf("backup of a killed VM = %v, leaving restore points %v and files %v; want an error and nothing left", err, points, left)
	}
}
