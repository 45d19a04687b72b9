package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap/zaptest"

	"quorate/csv/coordinator"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
	"quorate/host/disk"
)

func (p *peer) create(name string) uint64 {
	p.t.Helper()
	p.ask(&csvpb.Request{Op: &csvpb.Request_Create{Create: &csvpb.Create{Dir: volume.RootIno, Name: []byte(name), Mode: 0o100644}}})
	created := p.answer()
	p.send(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Settled{Settled: &csvpb.Settled{Ino: created.Inode.Ino, Seen: created.Grant}}})
	return created.Inode.Ino
}

// TestVolumeIsUpgradedOnlyWhenAllCanReadIt tries every way past the limits of version 1: while a node with
// an earlier noded is connected, and when nothing prevents it.
func TestVolumeIsUpgradedOnlyWhenAllCanReadIt(t *testing.T) {
	const size, block = 62 << 40, 9 << 40 / volume.BlockSize
	for name, request := range map[string]func(ino uint64) *csvpb.Request{
		"truncate": func(ino uint64) *csvpb.Request {
			return &csvpb.Request{Op: &csvpb.Request_SetAttr{SetAttr: &csvpb.SetAttr{Ino: ino, Size: new(int64(size))}}}
		},
		"fallocate": func(ino uint64) *csvpb.Request {
			return &csvpb.Request{Op: &csvpb.Request_Allocate{Allocate: &csvpb.Allocate{Ino: ino, Mode: 1, Off: size, Len: 1}}}
		},
		"write": func(ino uint64) *csvpb.Request {
			return &csvpb.Request{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, From: block, To: block + 1, Write: true}}}
		},
		"grow": nil,
	} {
		t.Run(name, func(t *testing.T) {
			mem := formattedLUN(t).(*disk.Memory)
			c, err := coordinator.New(t.Context(), coordinator.Options{
				Device: mem, Epoch: 1, Now: time.Now, Log: zaptest.NewLogger(t),
				Settle: func(context.Context) error { return nil }, Supplant: func(context.Context, []byte) error { return nil },
			})
			must(t, err)
			t.Cleanup(c.Abandon)
			current := connectWith(t, c, &csvpb.Hello{Node: 1, Incarnation: 1, ReadsLarge: true})
			connect(t, c, 2)
			ino := current.create("disk")
			mem.Resize(17 << 40)
			try := func(wantRefusal string) {
				t.Helper()
				var got string
				if request != nil {
					current.ask(request(ino))
					if r := (<-current.got).GetResponse(); r.Errno != 0 {
						got = fmt.Sprint(r.Message, r.Errno == int32(syscall.EFBIG))
					}
				} else if _, _, err := c.Extend(t.Context()); err != nil {
					got = fmt.Sprint(err, errors.Is(err, coordinator.ErrUpgradeRefused))
				}
				l, err := volume.ReadLabel(t.Context(), mem)
				must(t, err)
				if wantRefusal == "" && (got != "" || !l.Large) {
					t.Fatalf("error %q, upgraded: %v; want no error and an upgraded volume", got, l.Large)
				}
				if wantRefusal != "" && (!strings.Contains(got, wantRefusal) || !strings.HasSuffix(got, "true") || l.Large) {
					t.Fatalf("error %q, upgraded: %v; want a refusal with %q and no upgrade", got, l.Large, wantRefusal)
				}
			}
			try("node 2 runs an earlier version")
			c.Evict(2)
			try("")
		})
	}
}

// slowLeaves is a LUN on which writes beyond the journal wait for release while hold is set.
type slowLeaves struct {
	disk.Device
	hold          atomic.Bool
	held, release chan struct{}
}

func (s *slowLeaves) WriteAt(ctx context.Context, p []byte, off int64) error {
	const journalEnd = 2 << 20
	if off >= journalEnd && s.hold.CompareAndSwap(true, false) {
		close(s.held)
		select {
		case <-s.release:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.Device.WriteAt(ctx, p, off)
}

// TestCheckpointHoldsUpNoRequest blocks the first write of a checkpoint. Changes must still become durable,
// and the next coordinator must find them, whether or not the checkpoint has ended.
func TestCheckpointHoldsUpNoRequest(t *testing.T) {
	for _, ends := range []bool{false, true} {
		lun := &slowLeaves{Device: formattedLUN(t), held: make(chan struct{}), release: make(chan struct{})}
		c := startCoordinator(t, lun, 1)
		p := connect(t, c, 1)
		lun.hold.Store(true)
		files := 200 // each takes a record of 4 KiB, and the journal has 1 MiB
		for n := range files {
			p.create(fmt.Sprint(n))
		}
		<-lun.held
		if ends {
			close(lun.release)
			for ; files < 600; files++ {
				p.create(fmt.Sprint(files))
			}
		}
		c.Abandon()
		found, err := startCoordinator(t, lun, 2).Check(t.Context(), false)
		if err != nil || found.Files != uint64(files) || len(found.Findings) > 0 {
			t.Errorf("checkpoint ended: %v; Check after a takeover = %+v, %v; want %d files and no findings", ends, found, err, files)
		}
	}
}
