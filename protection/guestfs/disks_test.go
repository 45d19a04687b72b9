package guestfs

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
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

// slowDisk takes most of the limit for a stall for each read, in the time of synctest.
type slowDisk struct{ io.ReaderAt }

func (d slowDisk) ReadAt(b []byte, offset int64) (int, error) {
	<-time.After(stallLimit * 2 / 3)
	return d.ReaderAt.ReadAt(b, offset)
}

func TestSearchContinuesAfterAMinuteWithoutAMatch(t *testing.T) {
	d := smallExt4(t)
	d[0].Content = slowDisk{d[0].Content}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		entries, hasMore, err := d.Find(t.Context(), "d", "budget", 10, time.Hour)
		if took := time.Since(began); err != nil || hasMore || len(entries) != 1 || took < stallLimit {
			t.Errorf("Find = %v, %v, %v after %v, want the file after more than %v", entries, hasMore, err, took, stallLimit)
		}
	})
}
