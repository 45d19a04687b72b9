package e2e

import (
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

const (
	largeDisk = 62 << 40
	lastWords = "the end of the disk"
)

// TestLargestVolumeAndDisk lets 31bb8fc5 make a volume. Today's daemons grow it to 64 TiB, and take a disk of
// 62 TiB through every operation that copies or layers it.
func TestLargestVolumeAndDisk(t *testing.T) {
	skip.Slow(t)
	dir := memoryDir(t)
	s := stage.RaiseWith(t, 1, release.Programs(t, release.Second))
	moveVolumeLUN(s, dir)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Must("s1", "vm", "create", "db", "--memory", "128MiB", "--disk-size", "16MiB")
	s.Must("s1", "vm", "add", "db")
	s.GrowLUN("V", 63<<40)

	upgradeSingleNode(s)
	refusedWith(s, "62 TiB", "vm", "create", "huge", "--disk-size", "63TiB")
	s.Must("s1", "vm", "disk", "grow", "db", "disk0.raw", "--size", "62TiB")
	s.Must("s1", "csv", "grow", "Volume1")
	// The filler puts all later data beyond 32 TiB of the LUN.
	mustSh(s, "fallocate -l 40T /ClusterStorage/Volume1/filler")
	mustSh(s, fmt.Sprintf("printf '%s' | dd of=/ClusterStorage/Volume1/db/disk0.raw bs=512 seek=%d conv=notrunc,fsync", lastWords,
		largeDisk/512-1))

	s.Must("s1", "vm", "start", "db")
	s.Must("s1", "checkpoint", "create", "db", "--name", "large")
	s.Must("s1", "vm", "clone", "db", "clone", "--from-checkpoint", "large")
	endsAsWritten(s, "clone")
	s.Must("s1", "checkpoint", "revert", "db", "large", "--yes")
	s.Must("s1", "checkpoint", "delete", "db", "--all")
	s.Must("s1", "vm", "stop", "db", "--hard")
	endsAsWritten(s, "db")

	target := filepath.Join(dir, "nas")
	s.Check(os.Mkdir(target, 0o700))
	s.Must("s1", "backup", "target", "add", target)
	s.Must("s1", "backup", "run", "db")
	s.Must("s1", "backup", "verify", "db")
	s.Must("s1", "backup", "restore", "db", "--as", "restored")
	endsAsWritten(s, "restored")

	image := filepath.Join(dir, "large.qcow2")
	mustSh(s, fmt.Sprintf("qemu-img convert -f raw -O qcow2 /ClusterStorage/Volume1/db/disk0.raw %s", image))
	s.Must("s1", "vm", "import", image, "--name", "imported", "--memory", "128MiB", "--cpus", "1")
	endsAsWritten(s, "imported")
	mustSh(s, "qemu-img resize "+image+" 63T")
	refusedWith(s, "62 TiB", "vm", "import", image, "--name", "huge", "--memory", "128MiB", "--cpus", "1")
	refusedWith(s, "62 TiB", "vm", "create", "huge", "--image", image)
	s.Must("s1", "csv", "check", "Volume1")
}

func mustSh(s *stage.Stage, line string) string {
	out, code := s.Sh("s1", line)
	if code != 0 {
		s.Fatalf("%s: exit status %d: %s", line, code, out)
	}
	return out
}

// refusedWith waits until a command fails with a message that contains want. It must never succeed.
func refusedWith(s *stage.Stage, want string, args ...string) {
	s.Eventually(fmt.Sprint(args, " is refused"), func() error {
		_, stderr, code := s.Ctl("s1", args...)
		if code == 0 {
			s.Fatalf("%v succeeded, want a refusal with %q", args, want)
		}
		if !strings.Contains(stderr, want) {
			return fmt.Errorf("the error is %q, want one with %q", stderr, want)
		}
		return nil
	})
}

func endsAsWritten(s *stage.Stage, machine string) {
	line := fmt.Sprintf("dd if=/ClusterStorage/Volume1/%s/disk0.raw bs=512 skip=%d status=none", machine, largeDisk/512-1)
	if out := mustSh(s, line); !strings.HasPrefix(out, lastWords) {
		s.Fatalf("the last sector of the disk of %s is %q, want %q", machine, out, lastWords)
	}
}

// memoryDir returns a new tmpfs for large files: ext4 limits them to 16 TiB. The nodes of a lab that is raised later see it.
func memoryDir(t *testing.T) string {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount")
	}
	dir := t.TempDir()
	if err := unix.Mount("", dir, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// moveVolumeLUN moves the file of the volume's LUN into a directory.
func moveVolumeLUN(s *stage.Stage, dir string) {
	s.StopSAN()
	lun := filepath.Join(dir, "lun")
	s.Check(osexec.Command("mv", s.Lab.LUNFile("V"), lun).Run())
	s.Check(os.Symlink(lun, s.Lab.LUNFile("V")))
	s.StartSAN()
}
