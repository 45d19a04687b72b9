//go:build cgo

package iscsi

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// start begins a transfer, and returns where its result will be.
func start(t *testing.T, ctx context.Context, d disk.Starter, x disk.Transfer) <-chan error {
	t.Helper()
	ended := make(chan error, 1)
	if !d.Start(ctx, x, func(err error) { ended <- err }) {
		t.Fatal("Start = false, want true")
	}
	return ended
}

func TestStartedTransfers(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	d := l.(disk.Starter)
	block := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 4096) }
	var writes []<-chan error
	for i := range 2 * batch {
		writes = append(writes, start(t, ctx, d, disk.Transfer{Write: true, Data: block(i), Offset: int64(i) * 4096}))
	}
	for i, ended := range writes {
		must(t, <-ended)
		got := make([]byte, 4096)
		must(t, <-start(t, ctx, d, disk.Transfer{Data: got, Offset: int64(i) * 4096}))
		if !bytes.Equal(got, block(i)) {
			t.Fatalf("block %d, which begins with %d, differs from what was written", i, got[0])
		}
	}
	var attention *disk.AttentionError
	if err := <-start(t, disk.OnSession(ctx, 7), d, disk.Transfer{Write: true, Data: block(0)}); !errors.As(err, &attention) {
		t.Errorf("started write bound to another session = %v, want an AttentionError", err)
	}
	if d.Start(ctx, disk.Transfer{Data: block(0), Offset: l.Info().Size}, nil) {
		t.Error("a read beyond the end was started")
	}
	must(t, l.Close())
	if err := <-start(t, ctx, d, disk.Transfer{Data: block(0)}); !errors.Is(err, disk.ErrClosed) {
		t.Errorf("read started after Close = %v, want ErrClosed", err)
	}
}

func TestTransfersOfABatchEnd(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	o.Timeout, o.ResetTimeout = 5*time.Minute, 5*time.Minute // so that no NOP-OUT flushes the queued commands
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	var b disk.Batch
	write := func(i int) <-chan error {
		return start(t, ctx, l.(disk.Starter),
			disk.Transfer{Write: true, Data: bytes.Repeat([]byte{byte(i)}, 4096), Offset: int64(i) * 4096, Batch: &b})
	}
	first, second := write(1), write(2)
	b.Send()
	must(t, errors.Join(<-first, <-second))
	must(t, <-write(3)) // the batch of this request is never sent
	got := make([]byte, 4*4096)
	must(t, l.ReadAt(ctx, got, 0))
	for i, v := range got {
		if int(v) != i/4096 {
			t.Fatalf("byte %d after the batched writes = %d, want %d", i, v, i/4096)
		}
	}

	last := write(4)
	must(t, l.Close())
	b.Send()
	if err := <-last; err != nil && !errors.Is(err, disk.ErrClosed) && !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("write that was queued at Close = %v, want nil, ErrClosed or ErrPathLost", err)
	}
}

func TestStartedTransferTimesOut(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t)
	o.Timeout = 5 * time.Second
	must(t, o.check(true))
	s, err := newSession(ctx, o)
	must(t, err)
	defer s.Close()
	l, err := scsi.NewUnit(ctx, path{s, scsi.AddressOf(o.LUN)}, "test")
	must(t, err)

	must(t, target.Pause())
	given, giveUp := context.WithCancel(ctx)
	b := make([]byte, 4096)
	ended := start(t, given, l, disk.Transfer{Data: b})
	giveUp()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatalf("cancelled read = %v, want context.Canceled", err)
	}
	b[0] = 1
	must(t, target.Resume())
	awaitPending(t, ctx, s, 0)
	if b[0] != 1 {
		t.Error("an abandoned read changed its caller's buffer")
	}

	must(t, target.Pause())
	if err := <-start(t, ctx, l, disk.Transfer{Write: true, Data: b}); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("a write without a response = %v, want ErrPathLost", err)
	}
	must(t, target.Resume())
}

// TestPolledTransfersEndOnce lets a poll compete with the goroutine that reads the responses.
func TestPolledTransfersEndOnce(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	var b disk.Batch
	var all []<-chan error
	for i := range 400 {
		want, x := bytes.Repeat([]byte{byte(i / 2)}, 4096), disk.Transfer{Write: i%2 == 0, Data: make([]byte, 4096), Batch: &b}
		if x.Write {
			copy(x.Data, want)
		}
		ended := start(t, ctx, l.(disk.Starter), x)
		b.Send()
		for len(ended) == 0 {
			b.Poll()
		}
		if err := <-ended; err != nil || !bytes.Equal(x.Data, want) {
			t.Fatalf("transfer %d = %v with data that begins with %d, want %d", i, err, x.Data[0], want[0])
		}
		all = append(all, ended)
	}
	must(t, l.Close())
	if b.Poll() {
		t.Error("a poll after Close has ended a transfer")
	}
	for i, ended := range all {
		if len(ended) > 0 {
			t.Errorf("transfer %d has ended twice", i)
		}
	}
}
