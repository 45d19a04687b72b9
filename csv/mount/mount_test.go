package mount_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/host/disk"
)

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("needs %s", name)
	}
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("running %s %v failed: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestTwoMounts checks that each node sees the other node's changes immediately.
func TestTwoMounts(t *testing.T) {
	r := newRig(t, memoryLUN(256<<20))
	a, b := r.mount(1), r.mount(2)
	must(t, os.MkdirAll(filepath.Join(a.dir, "vm/one"), 0o755))
	must(t, os.WriteFile(filepath.Join(a.dir, "vm/one/x"), []byte("hello"), 0o600))
	got, err := os.ReadFile(filepath.Join(b.dir, "vm/one/x"))
	must(t, err)
	if string(got) != "hello" {
		t.Fatalf("the other node read %q, want \"hello\"", got)
	}
	f, err := os.OpenFile(filepath.Join(b.dir, "vm/one/x"), os.O_RDWR|os.O_APPEND, 0)
	must(t, err)
	_, err = f.WriteString(", world")
	must(t, err)
	must(t, f.Sync())
	must(t, f.Close())
	got, err = os.ReadFile(filepath.Join(a.dir, "vm/one/x"))
	must(t, err)
	if string(got) != "hello, world" {
		t.Fatalf("after the other node's write, the file has %q, want \"hello, world\"", got)
	}
	must(t, os.Rename(filepath.Join(a.dir, "vm/one"), filepath.Join(a.dir, "vm/two")))
	if _, err := os.Stat(filepath.Join(b.dir, "vm/one")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("Stat of the old name after Rename = %v, want ErrNotExist", err)
	}
	es, err := os.ReadDir(filepath.Join(b.dir, "vm/two"))
	must(t, err)
	if len(es) != 1 || es[0].Name() != "x" {
		t.Fatalf("entries of the renamed directory = %v, want only x", es)
	}
	must(t, os.Truncate(filepath.Join(b.dir, "vm/two/x"), 3))
	must(t, os.Truncate(filepath.Join(a.dir, "vm/two/x"), 8))
	got, err = os.ReadFile(filepath.Join(b.dir, "vm/two/x"))
	must(t, err)
	if string(got) != "hel\x00\x00\x00\x00\x00" {
		t.Fatalf("after truncating to 3 and then 8 bytes, the file has %q, want \"hel\" and 5 zero bytes", got)
	}
	must(t, os.RemoveAll(filepath.Join(b.dir, "vm")))
	if _, err := os.Stat(filepath.Join(a.dir, "vm")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("Stat of the removed entry = %v, want ErrNotExist", err)
	}
}

// TestTrafficIsCounted checks that each file operation is counted with its size.
func TestTrafficIsCounted(t *testing.T) {
	a := newRig(t, memoryLUN(64<<20)).mount(1)
	f, err := os.Create(filepath.Join(a.dir, "x"))
	must(t, err)
	defer f.Close()
	for range 3 {
		_, err = f.Write(make([]byte, 1000))
		must(t, err)
	}
	must(t, f.Sync())
	_, err = f.ReadAt(make([]byte, 500), 0)
	must(t, err)
	got := a.m.Traffic()
	for name, o := range map[string]struct {
		csv.Operations
		count, bytes uint64
	}{"reads": {got.Reads, 1, 500}, "writes": {got.Writes, 3, 3000}, "syncs": {got.Syncs, 1, 0}} {
		var count uint64
		for _, n := range o.Counts {
			count += n
		}
		if count != o.count || o.Bytes != o.bytes || o.Time <= 0 {
			t.Errorf("%s: %d of %d bytes in %v, want %d of %d", name, count, o.Bytes, o.Time, o.count, o.bytes)
		}
	}
}

// slow is a LUN with enough latency for other I/O to interleave with a read-modify-write.
type slow struct{ disk.Device }

func (s slow) WriteAt(ctx context.Context, p []byte, off int64) error {
	time.Sleep(time.Millisecond / 2)
	return s.Device.WriteAt(ctx, p, off)
}

// TestPartsOfABlock checks that two nodes that write different bytes of one device block do not undo each
// other's writes.
func TestPartsOfABlock(t *testing.T) {
	open := memoryLUN(64 << 20)
	r := newRig(t, open)
	nodes := []*node{r.clientOn(1, slow{open("node1")}), r.clientOn(2, slow{open("node2")})}
	i, err := nodes[0].CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
	must(t, err)
	must(t, nodes[0].Write(i.Ino, make([]byte, 65536), 0))
	must(t, nodes[1].Open(i.Ino))
	const rounds, size = 100, 16
	var work sync.WaitGroup
	for who, c := range nodes {
		work.Go(func() {
			for n := range rounds {
				at := int64(2*n+who) * size                                      // interleaved: a 512-byte block has 16 pieces from each node
				if _, err := c.Read(i.Ino, make([]byte, size), at); err != nil { // both nodes cache the block's location
					t.Error(err)
				}
				if err := c.Write(i.Ino, bytes.Repeat([]byte{byte(1 + who)}, size), at); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	work.Wait()
	got := make([]byte, 2*rounds*size)
	for _, c := range nodes {
		_, err := c.Read(i.Ino, got, 0)
		must(t, err)
		for n := range 2 * rounds {
			if got[n*size] != byte(1+n%2) {
				t.Fatalf("the write of node %d at offset %d was lost", 1+n%2, n*size)
			}
		}
	}
}

// TestUnlinkOpen checks that an unlinked file exists as long as any node has it open.
func TestUnlinkOpen(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	a, b := r.mount(1), r.mount(2)
	f, err := os.Create(filepath.Join(a.dir, "x"))
	must(t, err)
	_, err = f.Write(bytes.Repeat([]byte("abcd"), 100000))
	must(t, err)
	must(t, os.Remove(filepath.Join(b.dir, "x")))
	got := make([]byte, 8)
	_, err = f.ReadAt(got, 399992)
	must(t, err)
	if string(got) != "abcdabcd" {
		t.Fatalf("ReadAt of the unlinked file = %q, want \"abcdabcd\"", got)
	}
	must(t, f.Close())
}

// TestTools runs the tools that administrators and QEMU use on a volume.
func TestTools(t *testing.T) {
	r := newRig(t, memoryLUN(512<<20))
	a, b := r.mount(1), r.mount(2)
	src := t.TempDir()
	must(t, os.WriteFile(filepath.Join(src, "big"), bytes.Repeat([]byte("0123456789abcdef"), 500000), 0o644))
	must(t, os.Symlink("big", filepath.Join(src, "link")))
	must(t, os.MkdirAll(filepath.Join(src, "d/e/f"), 0o755))
	must(t, os.Link(filepath.Join(src, "big"), filepath.Join(src, "d/hard")))
	run(t, "cp", "-a", src, filepath.Join(a.dir, "copy"))
	run(t, "diff", "-r", src, filepath.Join(b.dir, "copy"))
	run(t, "tar", "-C", filepath.Join(b.dir, "copy"), "-cf", filepath.Join(b.dir, "t.tar"), ".")
	run(t, "tar", "-C", filepath.Join(a.dir), "-tf", filepath.Join(a.dir, "t.tar"))
	run(t, "mv", filepath.Join(b.dir, "copy"), filepath.Join(b.dir, "moved"))
	run(t, "rm", "-r", filepath.Join(a.dir, "moved"))
	if out := run(t, "df", "--output=used", a.dir); !strings.Contains(out, "Used") {
		t.Fatalf("df printed %q, want a Used column", out)
	}
	for _, format := range []string{"raw", "qcow2"} {
		img := filepath.Join(a.dir, "disk."+format)
		run(t, "qemu-img", "create", "-f", format, img, "64M")
		io := []string{
			"-f", format, "--cache=none", "-c", "write -P 0x5a 1M 3M", "-c", "write -P 7 512 512", "-c", "flush",
			"-c", "discard 2M 1M", "-c", "write -z 8M 1M",
		}
		run(t, "qemu-io", append(io, img)...)
		out := run(t, "qemu-io", "-f", format, "--cache=none", "-c", "read -P 0x5a 1M 1M", "-c", "read -P 7 512 512",
			"-c", "read -P 0 8M 1M", "-c", "read -P 0x5a 3M 1M", filepath.Join(b.dir, "disk."+format))
		if strings.Contains(out, "verification failed") {
			t.Fatalf("qemu-io read back the wrong data: %s", out)
		}
		run(t, "qemu-img", "convert", "-f", format, "-O", "raw", filepath.Join(b.dir, "disk."+format), filepath.Join(b.dir, "out"))
		run(t, "qemu-img", "compare", "-f", format, "-F", "raw", img, filepath.Join(a.dir, "out"))
		run(t, "qemu-img", "info", img)
	}
}

// TestTimesAndGroups checks timestamps before 1970 and beyond a volume's range, and that new files inherit
// the group of a set-group-ID directory.
func TestTimesAndGroups(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	a, b := r.mount(1), r.mount(2)
	file := filepath.Join(a.dir, "x")
	must(t, os.WriteFile(file, []byte("x"), 0o600))
	for _, c := range []struct{ set, want time.Time }{
		{time.Unix(-5, 7), time.Unix(-5, 7)},
		{time.Unix(0, 0), time.Unix(0, 0)},
		{time.Unix(7258118400, 0), time.Unix(7258118400, 0)},     // 2200
		{time.Unix(10413792000, 0), time.Unix(0, math.MaxInt64)}, // 2300
	} {
		at := syscall.Timespec{Sec: c.set.Unix(), Nsec: int64(c.set.Nanosecond())}
		must(t, syscall.UtimesNano(file, []syscall.Timespec{at, at}))
		for _, n := range []*node{a, b} {
			s, err := os.Stat(filepath.Join(n.dir, "x"))
			must(t, err)
			if !s.ModTime().Equal(c.want) {
				t.Errorf("ModTime after setting %v = %v, want %v", c.set, s.ModTime(), c.want)
			}
		}
	}
	dir := filepath.Join(a.dir, "group")
	must(t, os.Mkdir(dir, 0o755))
	must(t, os.Chown(dir, 0, 7))
	must(t, os.Chmod(dir, 0o775|os.ModeSetgid))
	must(t, os.Mkdir(filepath.Join(b.dir, "group", "d"), 0o755))
	must(t, os.WriteFile(filepath.Join(b.dir, "group", "d", "x"), nil, 0o600))
	for _, name := range []string{"d", "d/x"} {
		s, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
		if gid := s.Sys().(*syscall.Stat_t).Gid; gid != 7 || s.IsDir() != (s.Mode()&os.ModeSetgid != 0) {
			t.Errorf("%s has group %d and mode %v, want group 7, and setgid on directories and only there", name, gid, s.Mode())
		}
	}
}

// TestLocks checks that byte-range locks, whole-file locks and QEMU's image locks are enforced across both
// mounts.
func TestLocks(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	a, b := r.mount(1), r.mount(2)
	fa, err := os.Create(filepath.Join(a.dir, "x"))
	must(t, err)
	fb, err := os.OpenFile(filepath.Join(b.dir, "x"), os.O_RDWR, 0)
	must(t, err)
	defer fb.Close()
	const setOFD, setOFDWait = 37, 38
	lk := syscall.Flock_t{Type: syscall.F_WRLCK, Whence: io.SeekStart, Start: 100, Len: 10}
	must(t, syscall.FcntlFlock(fa.Fd(), setOFD, &lk))
	over := syscall.Flock_t{Type: syscall.F_RDLCK, Whence: io.SeekStart, Start: 105, Len: 1}
	if err := syscall.FcntlFlock(fb.Fd(), setOFD, &over); !errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("locking a range that the other node holds = %v, want EAGAIN", err)
	}
	got := make(chan error)
	go func() { got <- syscall.FcntlFlock(fb.Fd(), setOFDWait, &over) }()
	must(t, fa.Close())
	must(t, <-got)
	must(t, syscall.Flock(int(fb.Fd()), syscall.LOCK_EX))
	fa, err = os.Open(filepath.Join(a.dir, "x"))
	must(t, err)
	defer fa.Close()
	if err := syscall.Flock(int(fa.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); !errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("Flock of a file that the other node has locked = %v, want EAGAIN", err)
	}
	img := filepath.Join(a.dir, "i.raw")
	run(t, "qemu-img", "create", "-f", "raw", img, "16M")
	first, second := qemuOn(img), qemuOn(filepath.Join(b.dir, "i.raw"))
	out, err := first.StdoutPipe()
	must(t, err)
	in, err := first.StdinPipe()
	must(t, err)
	must(t, first.Start())
	_, err = io.WriteString(in, "info status\n")
	must(t, err)
	for prompt := ""; !strings.Contains(prompt, "VM status"); { // wait until the disk is open: the greeting may be printed earlier
		b := make([]byte, 4096)
		n, err := out.Read(b)
		must(t, err)
		prompt += string(b[:n])
	}
	second.Stdin = strings.NewReader("quit\n") // do not hang if QEMU wrongly gets the lock
	said, err := second.CombinedOutput()
	if err == nil || !strings.Contains(string(said), "lock") {
		t.Errorf("a second VM on the same image = %v %s, want a lock error", err, said)
	}
	_, err = io.WriteString(in, "quit\n")
	must(t, err)
	_, _ = io.Copy(io.Discard, out)
	must(t, first.Wait())
}

// qemuOn returns the command for a paused VM that has only a disk, with its monitor on standard input and
// output.
func qemuOn(img string) *exec.Cmd {
	return exec.Command("qemu-system-x86_64", "-nodefaults", "-display", "none", "-S", "-accel", "tcg", "-m", "32",
		"-monitor", "stdio", "-drive", "if=virtio,format=raw,cache=none,file="+img)
}

func TestWaitForALockEndsWithASignal(t *testing.T) {
	r := newRig(t, memoryLUN(64<<20))
	a, b := r.mount(1), r.mount(2)
	f, err := os.Create(filepath.Join(a.dir, "x"))
	must(t, err)
	defer f.Close()
	must(t, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	// flock(1) interrupts its wait with a timer signal.
	waiter := exec.Command("flock", "--timeout", "0.2", "--conflict-exit-code", "7", filepath.Join(b.dir, "x"), "true")
	out, err := waiter.CombinedOutput()
	if waiter.ProcessState.ExitCode() != 7 {
		t.Errorf("flock --timeout on a locked file = %v, want exit status 7; output: %s", err, out)
	}
}
