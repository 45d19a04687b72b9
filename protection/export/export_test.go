package export_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quorate/protection"
	"quorate/protection/export"
	"quorate/protection/store"
	"quorate/test/kit/skip"
)

const block = protection.BlockSize

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	if _, err := exec.LookPath(command[0]); err != nil {
		t.Skipf("%s is not here; see .ci/packages", command[0])
	}
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("running %s failed: %v\n%s", strings.Join(command, " "), err, out)
	}
	return string(out)
}

type damaged struct{}

func (damaged) ReadAt([]byte, int64) (int, error) { return 0, errors.New("the block is damaged") }

// images are a disk with two parts of data, and one that cannot be read.
func images() (all []protection.Image, content []byte) {
	content = make([]byte, 20*block+4096)
	data := []protection.Extent{{Offset: block, Length: 2 * block}, {Offset: 20 * block, Length: 4096}}
	for _, e := range data {
		for at := e.Offset; at < e.End(); at++ {
			content[at] = byte(at % 251)
		}
	}
	return []protection.Image{
		{
			Name: "disk0", Disk: "диск.raw", Size: int64(len(content)), Content: bytes.NewReader(content), Data: data,
			Changed: map[string][]protection.Extent{"p1": {{Offset: 2 * block, Length: 3 * block}}},
		},
		{Name: "disk1", Size: block, Content: damaged{}, Data: []protection.Extent{{Length: block}}},
	}, content
}

func serve(t testing.TB, all []protection.Image) (socket string) {
	dir, err := os.MkdirTemp("", "nbd-")
	must(t, err)
	socket = filepath.Join(dir, "socket")
	l, err := net.Listen("unix", socket)
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- export.ServeNBD(ctx, l, all) }()
	t.Cleanup(func() { cancel(); must(t, <-done); os.RemoveAll(dir) })
	return socket
}

func TestNBD(t *testing.T) {
	skip.IfShort(t)
	all, content := images()
	socket, raw := serve(t, all), filepath.Join(t.TempDir(), "raw")
	url := func(name string) string { return "nbd+unix:///" + name + "?socket=" + socket }
	run(t, "qemu-img", "convert", "-f", "raw", "-O", "raw", url("disk0"), raw)
	if got, _ := os.ReadFile(raw); !bytes.Equal(got, content) {
		t.Error("the copy made over NBD differs from the image")
	}
	for context, want := range map[string]string{"base:allocation": "[0+1 3+17]", "qemu:dirty-bitmap:p1": "[2+3]"} {
		var parts []struct{ Offset, Length, Type int64 }
		must(t, json.Unmarshal([]byte(run(t, "nbdinfo", "--json", "--map="+context, url(""))), &parts))
		var got []string
		for _, p := range parts {
			if p.Type != 0 {
				got = append(got, fmt.Sprintf("%d+%d", p.Offset/block, p.Length/block))
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", context, got, want)
		}
	}
	if list := run(t, "qemu-nbd", "--list", "-k", socket); !strings.Contains(list, "диск.raw") ||
		!strings.Contains(list, "qemu:dirty-bitmap:p1") || !strings.Contains(list, "readonly") {
		t.Errorf("qemu-nbd --list printed\n%s\nwant диск.raw, qemu:dirty-bitmap:p1 and readonly", list)
	}
	for name, want := range map[string]string{"disk1": "Input/output error", "disk2": "not available"} {
		if out, err := exec.Command("qemu-img", "convert", "-f", "raw", url(name), raw).CombinedOutput(); err == nil ||
			!strings.Contains(string(out), want) {
			t.Errorf("converting %s = %v: %s, want a failure with %q", name, err, out, want)
		}
	}
}

// FuzzNBD checks that, for any input, the server closes the connection when the client does.
func FuzzNBD(f *testing.F) {
	const chosen = "\x00\x00\x00\x03IHAVEOPT\x00\x00\x00\x08\x00\x00\x00\x00" +
		"IHAVEOPT\x00\x00\x00\x0a\x00\x00\x00\x1b\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x0fbase:allocation" +
		"IHAVEOPT\x00\x00\x00\x01\x00\x00\x00\x00"
	for _, command := range "\x00\x01\x07" {
		for _, offset := range []string{"\x00\x00\x00\x00\x00\x01\x00\x00", "\x7f\xff\xff\xff\xff\xff\xff\xff"} {
			f.Add([]byte(chosen + "\x25\x60\x95\x13\x00\x00\x00" + string(command) + "cookie.." + offset + "\x00\x00\x10\x00"))
		}
	}
	all, _ := images()
	socket := serve(f, all)
	f.Fuzz(func(t *testing.T, sent []byte) {
		conn, err := net.Dial("unix", socket)
		must(t, err)
		defer conn.Close()
		go func() { conn.Write(sent); conn.(*net.UnixConn).CloseWrite() }()
		if got, _ := io.ReadAll(conn); !bytes.HasPrefix(got, []byte("NBDMAGIC")) {
			t.Errorf("the server sent %.20q, want the prefix NBDMAGIC", got)
		}
	})
}

func mount(t *testing.T, all []protection.Image) string {
	if f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0); err != nil || f.Close() != nil || os.Geteuid() != 0 {
		t.Skip("it needs root and /dev/fuse")
	}
	folder := t.TempDir()
	unmount, err := export.Mount(folder, all)
	must(t, err)
	t.Cleanup(func() { must(t, unmount()) })
	return folder
}

func TestFolder(t *testing.T) {
	skip.IfShort(t)
	all, content := images()
	folder := mount(t, all)
	disk, overlay := filepath.Join(folder, "disk0.raw"), filepath.Join(t.TempDir(), "overlay")
	if got, err := os.ReadFile(disk); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the data read differs from the image: %v", err)
	}
	if _, err := os.ReadFile(filepath.Join(folder, "disk1.raw")); !errors.Is(err, syscall.EIO) {
		t.Errorf("ReadFile of a damaged disk = %v, want EIO", err)
	}
	if err := os.WriteFile(disk, nil, 0o600); !errors.Is(err, syscall.EROFS) {
		t.Errorf("WriteFile to an exported disk = %v, want EROFS", err)
	}
	if parts := run(t, "qemu-img", "map", "--output=json", "-f", "raw", disk); strings.Count(parts, `"data": true`) != 2 {
		t.Errorf("qemu-img map = %s, want 2 data extents", parts)
	}
	must(t, store.Overlay(overlay, disk, all[0].Size))
	run(t, "qemu-io", "-t", "none", "-c", "write -P 9 65536 4k", "-c", "read -P 9 65536 4k",
		"-c", fmt.Sprintf("read -P %d 70000 1", 70000%251), overlay)
}

func TestSingleFileIsTakenOut(t *testing.T) {
	files := t.TempDir()
	image := filepath.Join(t.TempDir(), "image")
	inside := t.TempDir()
	must(t, os.WriteFile(filepath.Join(files, "отчёт.txt"), []byte("the figures"), 0o600))
	run(t, "mkfs.ext4", "-q", "-d", files, image, "8M")
	content, err := os.ReadFile(image)
	must(t, err)
	size := int64(len(content))
	folder := mount(t, []protection.Image{
		{Name: "disk0", Size: size, Content: bytes.NewReader(content), Data: []protection.Extent{{Length: size}}},
	})
	if out, err := exec.Command("mount", "-o", "ro,loop,noload", filepath.Join(folder, "disk0.raw"), inside).CombinedOutput(); err != nil {
		if _, noLoop := os.Stat("/dev/loop-control"); noLoop != nil {
			t.Skip("there are no loop devices")
		}
		t.Fatalf("mounting the exported disk failed: %v: %s", err, out)
	}
	defer run(t, "umount", inside)
	if got := run(t, "cat", filepath.Join(inside, "отчёт.txt")); got != "the figures" {
		t.Errorf("the file in the mounted disk has %q, want \"the figures\"", got)
	}
}
