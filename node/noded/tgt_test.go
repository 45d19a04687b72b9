package noded

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/node/noded/keeperpb"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

const target = "iqn.2026-11.io.quorate:keeper"

// newTarget returns a rig with a 1 TiB LUN on a real iSCSI target.
func newTarget(t *testing.T) (*rig, tgttest.Target) {
	t.Helper()
	r := newRig(t)
	tg, portal := tgttest.Start(t, tgt.Options{
		IQN:  target,
		LUNs: []tgt.LUN{{Number: 1, Name: "V", Size: 1 << 40, ID: "6000000000000002", Serial: "F1"}},
	})
	r.url = fmt.Sprintf("iscsi://%s/%s/1", portal, target)
	return r, tg
}

// TestTarget checks a real target: a large LUN is formatted with few writes, two nodes use it over iSCSI, the target
// restarts and forgets all keys during writes, and a writing node is fenced and replaced.
func TestTarget(t *testing.T) {
	r, tg := newTarget(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	var lunFile unix.Stat_t
	must(t, unix.Stat(tg.File(1), &lunFile))
	if written := lunFile.Blocks * 512; written > lunFile.Size/1000 {
		t.Errorf("Format wrote %d of the LUN's %d bytes, want at most a thousandth", written, lunFile.Size)
	}
	pa := r.attach(a, 0x101, a, 1)
	pb := r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	want := bytes.Repeat([]byte("0123456789abcdef"), 1<<18)
	must(t, os.WriteFile(filepath.Join(pb, "x"), want, 0o600))
	got, err := os.ReadFile(filepath.Join(pa, "x"))
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatal("the data read on node a differs from the data written on node b")
	}

	must(t, tg.Restart(background))
	f, err := os.OpenFile(filepath.Join(pb, "x"), os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("after the target's restart"), 0)
	must(t, err)
	must(t, f.Sync())
	must(t, os.WriteFile(filepath.Join(pa, "y"), want, 0o600))

	// Node 1, the coordinator, loses contact with the leader. Node 2 fences it and takes over, keeping its
	// own file open.
	r.expel(a)
	_, err = b.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x101, VictimNode: 1}))
	must(t, err)
	// The agent repeats this call too. QEMU's network delivers logins late that were abandoned while LIO restarted,
	// and each of them ends the node's session.
	must(t, wait.Poll(t.Context(), time.Minute, func() error {
		_, err := b.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 2, Evicted: []uint64{1}}))
		return err
	}))
	r.attach(b, 0x102, b, 2)
	must(t, os.WriteFile(filepath.Join(pb, "z"), []byte("new coordinator"), 0o600))
	_, err = f.WriteAt([]byte("goes on"), 1<<20)
	must(t, err)
	must(t, f.Close())
	got, err = os.ReadFile(filepath.Join(pb, "y"))
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatal("the contents of the file y differ from what was written")
	}
	res, err := b.api.Check(background, connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1"}))
	must(t, err)
	for _, f := range res.Msg.Findings {
		t.Errorf("Check of the volume found %q, want no findings", f.What)
	}
}

// TestQEMU writes and verifies data through the mounts with QEMU's own tools.
func TestQEMU(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	for _, tool := range []string{"qemu-img", "qemu-io"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("needs %s (Debian package qemu-utils)", tool)
		}
	}
	r, _ := newTarget(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa := r.attach(a, 0x101, a, 1)
	pb := r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	run := func(argv ...string) string {
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v failed: %v\n%s", argv, err, out)
		}
		return string(out)
	}
	img := filepath.Join(pb, "d.raw")
	run("qemu-img", "create", "-f", "raw", img, "20G")
	for _, c := range []string{
		"bench -w -f raw -t none -c 2000 -d 32 -s 4096", "bench -w -f raw -t none -c 200 -d 8 -s 1048576",
		"bench -w -f raw -t none -c 200 -d 8 -s 1048576", "bench -f raw -t none -c 200 -d 8 -s 1048576",
		"bench -f raw -t none -c 20000 -d 32 -s 4096", "bench -w -f raw -t none -c 20000 -d 32 -s 4096",
	} {
		begin := time.Now()
		run(append(append([]string{"qemu-img"}, strings.Fields(c)...), img)...)
		t.Logf("qemu-img %s: %v", c, time.Since(begin))
	}
	run("qemu-io", "-f", "raw", "--cache=none", "-c", "write -P 7 5G 8M", "-c", "flush", img)
	out := run("qemu-io", "-f", "raw", "--cache=none", "-c", "read -P 7 5G 8M", "-c", "read -P 0 6G 1M", filepath.Join(pa, "d.raw"))
	if strings.Contains(out, "failed") {
		t.Fatalf("qemu-io on the other node did not read the written pattern:\n%s", out)
	}
}
