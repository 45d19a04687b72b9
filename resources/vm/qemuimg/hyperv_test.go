package qemuimg

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quorate/host/image"
	"quorate/test/kit/skip"
	"quorate/test/kit/vhdtest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileIn(t testing.TB, dir, name string) *os.File {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func imageIn(t testing.TB, dir, name string) Image {
	t.Helper()
	beside := func(name string) (*os.File, error) { return os.Open(filepath.Join(dir, name)) }
	return Image{Name: name, File: fileIn(t, dir, name), Beside: beside}
}

func sourceOf(t testing.TB, img Image) *Source {
	t.Helper()
	src, err := img.Open(t.Context())
	must(t, err)
	t.Cleanup(src.Close)
	return src
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// TestChainIsCopiedAndServed has a disk of a terabyte, which would take minutes if its holes were read.
func TestChainIsCopiedAndServed(t *testing.T) {
	skip.IfShort(t)
	const size = 1<<40 + 512
	dir, want := t.TempDir(), randomBytes(9<<20)
	at := int64(size - len(want))
	base := vhdtest.New(size)
	base.Write(at, want)
	top := base.Child(`.\base`)
	clear(want[512:2048])
	top.Write(at+512, want[512:2048])
	base.VHDX().Save(t, filepath.Join(dir, "base"))
	top.LoggedVHDX().Save(t, filepath.Join(dir, "top"))
	img := imageIn(t, dir, "top")
	if got := img.Summarize(); got.Sectors != (Sectors{512, 4096}) || got.Bytes < int64(len(want)) {
		t.Errorf("Summarize = %+v, want 512, 4096 and the parent's data", got)
	}
	img.Bandwidth = 40 << 20
	src, to, began := sourceOf(t, img), fileIn(t, dir, "raw"), time.Now()
	var progress int64
	must(t, src.CopyTo(t.Context(), to, func(n int64) { progress += n }))
	got := make([]byte, len(want))
	_, err := to.ReadAt(got, at)
	if !bytes.Equal(got, want) || progress != DiskSize(size) || time.Since(began) < 190*time.Millisecond {
		t.Errorf("the copy differs (%v), has reported %d bytes, or was too fast with %v", err, progress, time.Since(began))
	}
	cancelled, cancel := context.WithCancel(t.Context())
	if err := src.CopyTo(cancelled, fileIn(t, dir, "cancelled"), func(int64) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Errorf("CopyTo that is cancelled = %v", err)
	}
	cancel()
	img.Parents = []*os.File{img.File}
	if _, err := img.Open(t.Context()); !errors.Is(err, image.ErrUnfit) {
		t.Errorf("Open with the wrong parent = %v, want ErrUnfit", err)
	}

	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("there is no qemu-img; install Debian's qemu-utils")
	}
	t.Chdir(dir) // the path of a socket is short
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "socket"})
	must(t, err)
	defer l.Close()
	listening, err := l.File()
	must(t, err)
	defer listening.Close()
	served := make(chan error, 1)
	go func() { served <- src.Serve(t.Context(), listening, 1) }()
	if out, err := exec.Command("qemu-img", "compare", "-f", "raw", "-F", "raw", "nbd:unix:socket", "raw").CombinedOutput(); err != nil {
		t.Fatalf("qemu-img compare: %v: %s", err, out)
	}
	must(t, <-served)
}

// BenchmarkVHDX copies a plain VHDX with 256 MiB of data, with host/image/vhd and with qemu-img.
func BenchmarkVHDX(b *testing.B) {
	data := randomBytes(256 << 20)
	for name, size := range map[string]int64{"full": 256 << 20, "thin": 32 << 30} {
		dir, d := b.TempDir(), vhdtest.New(size)
		d.BlockSize = 32 << 20
		d.Write(0, data)
		d.VHDX().Save(b, filepath.Join(dir, "image"))
		src, to := sourceOf(b, imageIn(b, dir, "image")), fileIn(b, dir, "raw")
		must(b, src.file.Sync())
		run := func(b *testing.B) {
			b.Helper()
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				must(b, errors.Join(to.Truncate(0), src.CopyTo(b.Context(), to, func(int64) {}), to.Sync()))
			}
		}
		b.Run(name+"/own", run)
		src.chain = nil
		b.Run(name+"/qemu-img", run)
	}
}
