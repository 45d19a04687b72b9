package capture_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/protection"
	"quorate/protection/capture"
	"quorate/resources/vm"
	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

func TestBackupFailsIfAJobEnds(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.restricted = true
	l.start()
	for _, method := range []protection.Method{protection.Full, protection.Bitmap} {
		l.scribble()
		_, err := l.write(then(l.source(), func() {
			must(t, l.monitor().JobCancel(t.Context(), "backup-job-0"))
			wait.For(t, "the job is gone", func() bool {
				jobs, err := l.monitor().QueryJobs(t.Context())
				return err == nil && len(jobs) == 0
			})
			l.scribble()
		}))
		if err == nil || !strings.Contains(err.Error(), "job of QEMU has ended") {
			t.Errorf("%s backup with an ended job = %v, want an error about the job", method, err)
		}
		l.equal(l.backUp(l.source(), method), l.now())
	}
}

// overwriter is a boot sector that writes its own content to the disk at 1 MiB without end (INT 13h, AH=43h).
var overwriter = []byte{
	0x31, 0xc0, 0x8e, 0xd8, // xor ax, ax; mov ds, ax
	0xbe, 0x10, 0x7c, 0xb8, 0x00, 0x43, 0xcd, 0x13, // mov si, packet; mov ax, 4300h; int 13h
	0xeb, 0xf2, 0, 0, // jmp to the start
	16, 0, 1, 0, 0x00, 0x7c, 0, 0, 0x00, 0x08, 0, 0, 0, 0, 0, 0, // packet: one sector from 0:7c00 to sector 2048
	510: 0x55, 0xaa,
}

func TestGuestResumesAfterAJobFailedItsWrite(t *testing.T) {
	l := newLab(t, smallVolume(t), vm.Hardware{})
	l.restricted = true
	disk, err := os.OpenFile(filepath.Join(l.folder, l.settings.Disks[0].Path), os.O_WRONLY, 0)
	must(t, err)
	_, err = disk.Write(overwriter)
	must(t, err)
	must(t, disk.Close())
	l.start()
	writes := func() uint64 {
		stats, err := l.monitor().QueryBlockStats(t.Context())
		must(t, err)
		return stats[0].Stats.Writes
	}
	wait.For(t, "the guest writes", func() bool { return writes() > 0 })
	before := l.inside()

	// An immutable scratch file fails every copy.
	setFlags := func(flags int) {
		if f, err := os.Open(filepath.Join(l.folder, ".backup-scratch-0")); err == nil {
			defer f.Close()
			if err := unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags); err != nil {
				t.Error(err)
			}
		}
	}
	const extents, immutable = 0x80000, 0x10 // FS_EXTENT_FL and FS_IMMUTABLE_FL of linux/fs.h
	m := l.dyingAfter(func(command string) bool {
		if strings.Contains(command, `"blockdev-backup"`) {
			setFlags(extents | immutable)
		}
		return false
	})
	_, err = l.write(then(capture.Running(m, l.options()), func() {
		paused := writes()
		wait.For(t, "the guest writes again", func() bool { return writes() > paused })
		setFlags(extents)
	}))
	if err == nil || !strings.Contains(err.Error(), "a write of the guest failed") {
		t.Errorf("backup with a failing scratch file = %v, want \"a write of the guest failed\"", err)
	}
	if after := l.inside(); after != before {
		t.Errorf("the backup has left\n%s\nwant\n%s", after, before)
	}
}
