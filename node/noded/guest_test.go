package noded

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/guest"
)

// consoleOutput returns a guest's console output.
func consoleOutput(t *testing.T, console string) guest.Console {
	t.Helper()
	f, err := os.Open(console)
	if err != nil {
		return guest.Console{}
	}
	defer f.Close()
	c, err := guest.ParseConsole(f)
	must(t, err)
	return c
}

// waitForCount waits until a guest has counted to n.
func waitForCount(t *testing.T, console string, n uint64) {
	t.Helper()
	if !wait.True(wait.Limit, func() bool { return consoleOutput(t, console).Last() >= n }) {
		t.Fatalf("timed out waiting for the guest to count to %d", n)
	}
}

// abandon stops a coordinator as if its process had been killed.
func abandon(t *testing.T, n *testNode) {
	t.Helper()
	v, err := n.volume("Volume1")
	must(t, err)
	v.mu.Lock()
	c := v.coord
	v.coord = nil
	v.mu.Unlock()
	c.Abandon()
}

// TestGuest runs a real guest from the volume on node 2 while the coordinator is moved and killed in turn,
// and checks that the guest sees no error and loses no write.
func TestGuest(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("needs qemu-system-x86_64 (Debian package qemu-system-x86)")
	}
	img, err := guest.Build(background, guest.Options{})
	if err != nil {
		t.Skip(err)
	}
	r, _ := newTarget(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	p := r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	disk := filepath.Join(p, "disk0.raw")
	if out, err := exec.Command("cp", "--sparse=always", img.Path, disk).CombinedOutput(); err != nil {
		t.Fatalf("copy the guest image: %v: %s", err, out)
	}
	console := filepath.Join(r.base, "console.log")
	q := exec.Command("qemu-system-x86_64", "-machine", "pc,accel=tcg", "-m", "256", "-nodefaults", "-display", "none",
		"-serial", "file:"+console, "-monitor", "stdio",
		"-drive", "if=none,id=d,format=raw,cache=none,aio="+vm.AIO+",file="+disk,
		"-object", "iothread,id=io", "-device", "virtio-blk-pci,drive=d,iothread=io,werror=stop,rerror=stop")
	in, err := q.StdinPipe()
	must(t, err)
	must(t, q.Start())
	defer func() { _ = q.Process.Kill(); _ = q.Wait() }()
	waitForCount(t, console, 5)
	from, to := a, b
	for epoch := uint64(2); epoch < 14; epoch++ {
		if epoch%2 == 0 {
			_, err := from.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1"}))
			must(t, err)
		} else {
			abandon(t, from)
		}
		r.coordinate(to, epoch)
		r.attach(a, 0x101, to, epoch)
		r.attach(b, 0x102, to, epoch)
		waitForCount(t, console, consoleOutput(t, console).Last()+3)
		from, to = to, from
	}
	_, err = io.WriteString(in, "info status\nquit\n")
	must(t, err)
	must(t, q.Wait())
	rep, err := guest.Verify(disk)
	must(t, err)
	c := consoleOutput(t, console)
	if lost := guest.Lost(c, rep); len(lost) > 0 {
		t.Fatalf("the guest lost acknowledged writes:\n%s", strings.Join(lost, "\n"))
	}
	t.Logf("%d ticks, %d on the disk, no fault", len(c.Ticks), rep.Last)
}
