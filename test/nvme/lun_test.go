package nvme

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/kernel"
	"quorate/host/disk/open"
	"quorate/host/disk/san"
	"quorate/test/lab/nvmevm"
)

const shared = disk.WriteExclusiveRegistrantsOnly

func opened(t *testing.T, p *nvmevm.Path) disk.LUN {
	t.Helper()
	l, err := open.Open(t.Context(), p.Device(t, 1), open.Options{})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	until(t, "what was sent before the machine started is over", func() error { return l.ResetUnit(t.Context()) })
	return l
}

func gate(t *testing.T, p *nvmevm.Path, key disk.Key) *disk.Guard {
	t.Helper()
	g, err := disk.NewGuard(opened(t, p), disk.GuardOptions{Type: shared, Permit: func() error { return nil }, Paths: true})
	must(t, err)
	must(t, g.Admit(t.Context(), key))
	return g
}

func fence(t *testing.T, g *disk.Guard, victim disk.Key) {
	t.Helper()
	_, err := disk.Fence(t.Context(), g.LUN(), disk.FenceRequest{Own: g.Key(), Victim: victim, Type: shared})
	must(t, err)
}

// retryOnAttention repeats a command after unit attentions.
func retryOnAttention(do func() error) error {
	for {
		var attention *disk.AttentionError
		if err := do(); !errors.As(err, &attention) {
			return err
		}
	}
}

func block(b byte) []byte { return bytes.Repeat([]byte{b}, 4096) }

func basics(t *testing.T) {
	ctx, s := t.Context(), nvmevm.NewTarget(t)
	file := s.Add(t, 64<<20, 0, true)
	a, b := gate(t, s.Connect(t, 1), 0xa), gate(t, s.Connect(t, 2), 0xb)
	c, err := a.LUN().Capabilities(ctx)
	must(t, err)
	t.Logf("Linux %s: %+v, %+v", nvmevm.Run(t, "/bin/busybox", "uname", "-r"), a.Info(), c)
	if i := a.Info(); i.ID != s.ID(1) || i.ID != b.Info().ID || i.Size != 64<<20 || !c.Reservations {
		t.Fatalf("Info = %+v with capabilities %+v, want namespace 1 on both hosts, of 64 MiB and with reservations", i, c)
	}
	want := bytes.Repeat([]byte("quorate"), 3<<20)[:3<<20]
	must(t, a.WriteAt(ctx, want, 4096))
	must(t, disk.WriteForced(ctx, a.LUN(), want[:4096], 4096))
	must(t, a.Flush(ctx))
	got := make([]byte, len(want))
	must(t, b.ReadAt(ctx, got, 4096))
	if there, _ := os.ReadFile(file); !bytes.Equal(got, want) || !bytes.Equal(there[4096:][:len(want)], want) {
		t.Fatal("the data read by the other host, or stored in the backing file, differs from the data written")
	}
	for _, pair := range [][2]*disk.Guard{{a, b}, {b, a}} { // the first host created the reservation
		own, victim := pair[0], pair[1]
		fence(t, own, victim.Key())
		if err := victim.WriteAt(ctx, block(1), 0); !errors.Is(err, disk.ErrFenced) {
			t.Errorf("WriteAt by a fenced host = %v, want ErrFenced", err)
		}
		if err := retryOnAttention(func() error { return victim.LUN().WriteAt(ctx, block(1), 0) }); !errors.Is(err, disk.ErrConflict) {
			t.Errorf("WriteAt by a fenced host without its guard = %v, want ErrConflict", err)
		}
		must(t, own.WriteAt(ctx, block(2), 0))
		must(t, victim.Admit(ctx, victim.Key()+0x10))
		must(t, victim.WriteAt(ctx, block(3), 0))
	}
	must(t, a.LUN().Reserve(ctx, disk.ReserveOut{Action: disk.Clear, Key: a.Key()}))
	if r, err := a.LUN().Reservations(ctx); err != nil || len(r.Keys) > 0 || r.Type != 0 {
		t.Errorf("Reservations after Clear = %+v, %v, want none", r, err)
	}
}

// lateWrites fences a victim that has 32 writes pending in a slow target. The fence is also retried after its
// Preempt and Abort timed out, and performed by another host meanwhile.
func lateWrites(t *testing.T) {
	const writers, runs = 32, 12
	ctx, s := t.Context(), nvmevm.NewTarget(t)
	file := s.Add(t, 1<<20, 700, true)
	a := gate(t, s.Connect(t, 1), 0xa)
	b := gate(t, s.Connect(t, 2), 0xb)
	c := gate(t, s.Connect(t, 3), 0xc)
	data := func() []byte { d, err := os.ReadFile(file); must(t, err); return d }
	during := 0
	for n := range runs {
		var wg sync.WaitGroup
		var value, written atomic.Int32
		for w := range int64(writers) {
			wg.Go(func() {
				for b.WriteAt(ctx, block(byte(value.Add(1))), w*4096) == nil {
					written.Add(1)
				}
			})
		}
		until(t, "the victim writes", func() error { return is(written.Load() >= writers) })
		before, by := data(), []*disk.Guard{a, a, c}[n%3]
		if n%3 > 0 {
			short, cancel := context.WithCancel(ctx)
			wg.Go(func() {
				_ = a.LUN().Reserve(short, disk.ReserveOut{Action: disk.Preempt, Key: 0xa, ServiceKey: 0xb, Type: shared})
			})
			until(t, "the key is gone", func() error { r, err := c.LUN().Reservations(ctx); return is(err == nil && !r.Has(0xb)) })
			cancel()
		}
		fence(t, by, 0xb)
		proven := data()
		wg.Wait()
		if !bytes.Equal(proven, data()) {
			t.Errorf("run %d: a write landed after the fence", n)
		}
		if !bytes.Equal(before, proven) {
			during++
		}
		must(t, b.Admit(ctx, 0xb))
	}
	t.Logf("in %d of %d runs, writes landed during the fence", during, runs)
	if during == 0 {
		t.Error("no write was in flight during any fence, so the test proved nothing")
	}
}

func is(so bool) error {
	if !so {
		return errors.New("not yet")
	}
	return nil
}

// witnessMoves checks that only the holder of a type 1 reservation can write, regardless of its key.
func witnessMoves(t *testing.T) {
	ctx, s := t.Context(), nvmevm.NewTarget(t)
	s.Add(t, 1<<20, 0, true)
	a, b := opened(t, s.Connect(t, 1)), opened(t, s.Connect(t, 2))
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 1}))
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.ReserveAction, Key: 1, Type: disk.WriteExclusive}))
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 2}))
	must(t, b.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 3}))
	must(t, a.WriteAt(ctx, block(1), 0))
	if err := b.WriteAt(ctx, block(2), 0); !errors.Is(err, disk.ErrConflict) {
		t.Errorf("WriteAt by a registered non-holder = %v, want ErrConflict", err)
	}
	_, err := disk.Fence(ctx, b, disk.FenceRequest{Own: 3, Victim: 2, Type: disk.WriteExclusive})
	must(t, err)
	must(t, b.WriteAt(ctx, block(2), 0))
	if err := retryOnAttention(func() error { return a.WriteAt(ctx, block(1), 0) }); !errors.Is(err, disk.ErrConflict) {
		t.Errorf("WriteAt by the former holder = %v, want ErrConflict", err)
	}
}

// restarts checks a target restart: the kernel reconnects silently, and the target has lost the keys.
func restarts(t *testing.T) {
	ctx, s := t.Context(), nvmevm.NewTarget(t)
	s.Add(t, 1<<20, 0, true)
	p := s.Connect(t, 1)
	a := gate(t, p, 0xa)
	must(t, a.WriteAt(ctx, block(1), 0))
	s.Restart(t)
	until(t, "the kernel notices", func() error {
		state, _ := os.ReadFile("/sys/class/nvme/" + p.Controller + "/state")
		return is(string(state) != "live\n")
	})
	p.Live(t)
	until(t, "it writes again", func() error { return a.WriteAt(ctx, block(2), 0) })
	if r, err := a.LUN().Reservations(ctx); err != nil || !r.Has(0xa) || r.Type != shared {
		t.Errorf("Reservations after the target's restart = %+v, %v, want key 0xa and the shared reservation", r, err)
	}
}

func refusals(t *testing.T) {
	s := nvmevm.NewTarget(t)
	for _, reservations := range []bool{true, false, true, true, true} {
		s.Add(t, 4<<20, 0, reservations)
	}
	p := s.Connect(t, 1)
	p.Names(t, "/dev/disk/by-id")
	nvmevm.Run(t, "/bin/busybox", "mkswap", p.Device(t, 3))
	nvmevm.Run(t, "/bin/busybox", "swapon", p.Device(t, 3))
	nvmevm.Run(t, "dmsetup", "--noudevsync", "create", "lv", "--table", "0 2048 linear "+p.Device(t, 4)+" 0")
	raw, err := os.OpenFile(p.Device(t, 5), os.O_RDWR, 0)
	must(t, err)
	user := exec.CommandContext(t.Context(), "/bin/busybox", "sleep", "600")
	user.Stdin = raw
	must(t, errors.Join(user.Start(), raw.Close()))
	node, err := san.Open(san.Options{StateDir: t.TempDir(), Kernel: kernel.Server, Log: zap.NewNop()})
	must(t, err)
	defer node.Close()
	list, err := node.List(t.Context())
	must(t, err)
	t.Logf("%+v", list)
	if len(list) != 1 || len(list[0].LUNs) != 1 || list[0].LUNs[0].ID != s.ID(1) || list[0].LUNs[0].HostID != nvmevm.HostID(1) ||
		len(list[0].Withheld) != 4 {
		t.Fatalf("List = %+v, want the first namespace available and 4 withheld", list)
	}
	for i, says := range []string{"no persistent reservations", "is busy", "is made of", "open for writing"} {
		if !strings.Contains(list[0].Withheld[i], says) {
			t.Errorf("%s, want %q", list[0].Withheld[i], says)
		}
		if _, err := node.Device(t.Context(), p.Device(t, i+2)); i > 0 && !errors.Is(err, kernel.ErrInUse) {
			t.Errorf("Device of namespace %d = %v, want ErrInUse", i+2, err)
		}
	}
	for name, says := range map[string]string{
		p.Device(t, 3): "this server uses it",
		"/dev/" + nvmevm.Run(t, "dmsetup", "info", "-c", "--noheadings", "-o", "blkdevname", "lv"): "name the whole LUN",
	} {
		if _, err := open.Open(t.Context(), name, open.Options{}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want %q", name, err, says)
		}
	}
}

// pathIsLost delays a write in the network. The host must continue on its other path with its key, but only
// once that write can no longer land.
func pathIsLost(t *testing.T) {
	ctx, s := t.Context(), nvmevm.NewTarget(t)
	file := s.Add(t, 1<<20, 0, true)
	first := s.Connect(t, 1, "keep_alive_tmo=0") // the kernel uses its default instead
	says(t, nvmevm.Run(t, "/bin/busybox", "cat", "/sys/class/nvme/"+first.Controller+"/kato"), "5")
	g := gate(t, first, 0xa)
	s.Connect(t, 1).Live(t)
	must(t, g.WriteAt(ctx, block(1), 0))
	first.Cut(true)
	began := time.Now()
	if err := g.WriteAt(ctx, block('o'), 0); !errors.Is(err, disk.ErrPathLost) || !disk.Uncertain(err) || !g.LUN().(disk.Lingerer).Lingers() {
		t.Fatalf("WriteAt over a cut path = %v, want an uncertain ErrPathLost and a lingering write", err)
	}
	until(t, "it reads again", func() error { return g.ReadAt(ctx, block(0), 0) })
	t.Logf("reads again after %v", time.Since(began))
	t.Log(g.WriteAt(ctx, block('y'), 0))
	until(t, "it writes again", func() error { return g.WriteAt(ctx, block('y'), 0) })
	t.Logf("writes again after %v", time.Since(began))
	first.Cut(false)
	first.Live(t)
	if there, _ := os.ReadFile(file); there[0] != 'y' {
		t.Errorf("first byte of the namespace = %q, want 'y' from the later write", there[0])
	}
	s.Connect(t, 2).Live(t)
	if _, err := open.Open(ctx, first.Device(t, 1), open.Options{}); !strings.Contains(fmt.Sprint(err), "different host IDs") {
		t.Errorf("Open with paths of two hosts = %v, want an error containing \"different host IDs\"", err)
	}
}
