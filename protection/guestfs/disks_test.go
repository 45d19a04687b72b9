package guestfs

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"
)

func smallExt4(t *testing.T) Disks {
	dir := t.TempDir()
	shell(t, dir, "mkdir -p tree/a/b; echo one >tree/a/b/budget; mkfs.ext4 -q -d tree drive 16M")
	return diskAt(t, dir+"/drive")
}

func TestSlowDownloadsDoNotBlockAListing(t *testing.T) {
	d := smallExt4(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	begun := make(chan error, 2*cap(processes))
	for range cap(processes) {
		work.Go(func() {
			begun <- d.Read(ctx, "d/a/b/budget", func(Entry) (io.Writer, error) {
				begun <- nil
				<-ctx.Done()
				return nil, ctx.Err()
			})
		})
	}
	for range cap(downloads) {
		must(t, <-begun)
	}
	if entries, _, err := d.List(ctx, "d/a/b", 0, 10); err != nil || len(entries) != 1 {
		t.Errorf("List during stalled downloads = %v, %v, want one file", entries, err)
	}
}
