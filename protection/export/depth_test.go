package export_test

import (
	"bytes"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"quorate/protection"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// gathering is a disk whose reads return only when a number of them have been in progress at once.
type gathering struct {
	want   int
	enough chan struct{}

	mu        sync.Mutex
	now, most int
}

func (g *gathering) ReadAt(b []byte, _ int64) (int, error) {
	g.add(1)
	defer g.add(-1)
	select {
	case <-g.enough:
		return len(b), nil
	case <-time.After(wait.Limit):
		return 0, errors.New("too few reads are in progress")
	}
}

func (g *gathering) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.now += n; g.now > g.most {
		if g.most = g.now; g.most == g.want {
			close(g.enough)
		}
	}
}

func TestNBDServesReadsAtOnceWithinItsMemory(t *testing.T) {
	skip.IfShort(t)
	for size, want := range map[int]int{4096: 16, 8 << 20: 4} {
		g := &gathering{want: want, enough: make(chan struct{})}
		socket := serve(t, []protection.Image{{Name: "d", Size: 1 << 30, Content: g}})
		run(t, "qemu-img", "bench", "-f", "raw", "-d", "32", "-c", "32", "-s", strconv.Itoa(size), "nbd+unix:///d?socket="+socket)
		g.mu.Lock()
		if g.most != want {
			t.Errorf("%d reads of %d bytes were in progress at once, want %d", g.most, size, want)
		}
		g.mu.Unlock()
	}
}

// overtaken is a disk whose first block can be read only after another one.
type overtaken struct {
	*bytes.Reader
	other chan struct{}
}

func (o overtaken) ReadAt(b []byte, offset int64) (int, error) {
	if offset != 0 {
		defer close(o.other)
		return o.Reader.ReadAt(b, offset)
	}
	select {
	case <-o.other:
		return o.Reader.ReadAt(b, offset)
	case <-time.After(wait.Limit):
		return 0, errors.New("the second read has not begun")
	}
}

func TestNBDRepliesOutOfOrderWithTheRightData(t *testing.T) {
	skip.IfShort(t)
	content := append(bytes.Repeat([]byte{1}, block), bytes.Repeat([]byte{2}, block)...)
	socket := serve(t, []protection.Image{{Name: "d", Size: 2 * block, Content: overtaken{bytes.NewReader(content), make(chan struct{})}}})
	out := []byte(run(t, "qemu-io", "-r", "-f", "raw", "-c", "aio_read -P 1 0 64k", "-c", "aio_read -P 2 64k 64k", "-c", "aio_flush",
		"nbd+unix:///d?socket="+socket))
	if bytes.Count(out, []byte("read 65536/65536")) != 2 || bytes.Contains(out, []byte("failed")) {
		t.Errorf("qemu-io printed\n%s\nwant two reads with their patterns", out)
	}
}
