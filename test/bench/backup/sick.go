package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"quorate/protection/store"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// States of a sick target, in their order.
const (
	slow = iota
	hung
	full
)

// slowRate is in bytes per second.
const slowRate = 1 << 20

// sickNode is a folder or file of a target whose writes follow its state.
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

// sickTarget runs one full backup to a target that is slow, then hangs, and then is full.
func (b *bench) sickTarget(ctx context.Context) (err error) {
	behind, folder, state := b.path("behind"), b.path("sick"), new(atomic.Int32)
	if err := errors.Join(os.Mkdir(behind, 0o700), os.Mkdir(folder, 0o700), store.New(store.Options{Dir: behind}).Init(ctx)); err != nil {
		return err
	}
	root, err := fs.NewLoopbackRoot(behind)
	if err != nil {
		return err
	}
	server, err := fs.Mount(folder, &sickNode{root.(*fs.LoopbackNode), state}, &fs.Options{MountOptions: fuse.MountOptions{DirectMount: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Unmount()) }()
	if err := b.rest(ctx); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := store.New(store.Options{Dir: folder, Stall: 2*b.phase + time.Minute}).Write(ctx, store.Request{Machine: "m", ID: "1"}, b.source())
		ended <- err
	}()
	for now, what := range []string{slow: "takes 1 MiB/s", hung: "hangs", full: "is full"} {
		state.Store(int32(now))
		err = errors.Join(err, b.measure("the target "+what, behind, func() error { return wait(ctx, b.phase) }))
	}
	if result := <-ended; !errors.Is(result, syscall.ENOSPC) {
		err = errors.Join(err, errors.New("the backup did not end with the full target"), result)
	} else {
		fmt.Println("the last backup ended with:", result)
	}
	return errors.Join(err, b.rest(ctx))
}
