package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"quorate/protection/store"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// The states of a degraded target, in order.
const (
	slow = iota
	hung
	full
)

// sickRows are the names of the states' rows.
var sickRows = []string{slow: "the target takes 1 MiB/s", hung: "the target hangs", full: "the target is full"}

// slowRate is in bytes per second.
const slowRate = 1 << 20

// sickNode is a directory or file of a degraded target, whose writes depend on the target's state.
type sickNode struct {
	*fs.LoopbackNode
	state *atomic.Int32
}

// WrapChild implements fs.NodeWrapChilder.
func (n *sickNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &sickNode{child.(*fs.LoopbackNode), n.state}
}

// Write implements fs.NodeWriter.
func (n *sickNode) Write(ctx context.Context, f fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	time.Sleep(time.Duration(len(data)) * time.Second / slowRate)
	for n.state.Load() == hung {
		time.Sleep(100 * time.Millisecond)
	}
	if n.state.Load() == full {
		return 0, syscall.ENOSPC
	}
	return f.(fs.FileWriter).Write(ctx, data, offset)
}

// sickTarget runs full backups to a target that is slow, then hangs, and then is full. Other users of
// the host can delay the guest's writes for some seconds, so one round says little.
func (b *bench) sickTarget(ctx context.Context) (err error) {
	behind := b.path("behind")
	folder := b.path("sick")
	state := new(atomic.Int32)
	if err := errors.Join(os.Mkdir(behind, 0o700), os.Mkdir(folder, 0o700), store.New(store.Options{Dir: behind}).Init(ctx)); err != nil {
		return err
	}
	root, err := fs.NewLoopbackRoot(behind)
	if err != nil {
		return err
	}
	server, err := fs.Mount(folder, &sickNode{root.(*fs.LoopbackNode), state},
		&fs.Options{DirectMount: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Unmount()) }()
	err = b.rest(ctx)
	for range b.rounds {
		if err == nil {
			err = b.sickRound(ctx, folder, behind, state)
		}
	}
	return err
}

// sickRound runs one backup to the directory folder, which is backed by the directory behind, followed by a
// period without a backup.
func (b *bench) sickRound(ctx context.Context, folder, behind string, state *atomic.Int32) (err error) {
	state.Store(slow)
	ended := make(chan error, 1)
	go func() {
		_, err := store.New(store.Options{Dir: folder, Stall: 2*b.phase + time.Minute}).Write(ctx, store.Request{Machine: "m", ID: "1"},
			b.source())
		ended <- err
	}()
	for now, what := range sickRows {
		state.Store(int32(now))
		err = errors.Join(err, b.measure(what, behind, func() error { return wait(ctx, b.phase) }))
	}
	if result := <-ended; !errors.Is(result, syscall.ENOSPC) {
		err = errors.Join(err, errors.New("the backup did not fail with ENOSPC when the target was full"), result)
	}
	return errors.Join(err, b.rest(ctx))
}

// printRounds prints the slowdown in each state of the target.
func (b *bench) printRounds() {
	for _, what := range sickRows {
		var all []float64
		for _, r := range b.rows {
			if r.what == what {
				all = append(all, b.slowdown(r))
			}
		}
		slices.Sort(all)
		if len(all) > 0 {
			fmt.Printf("%s: the median ratio of %d rounds is %.2f, the lowest %.2f and the highest %.2f\n",
				what, len(all), all[len(all)/2], all[0], all[len(all)-1])
		}
	}
}
