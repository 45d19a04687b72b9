package trash

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"quorate/test/kit/fullfs"
	"quorate/test/kit/skip"
)

const mebibyte = 1 << 20

func TestCopyStopsBeforeTheTrashIsEvicted(t *testing.T) {
	skip.IfShort(t)
	b := Bin{t.TempDir()}
	fullfs.Mount(t, b.Volume, 200)
	if space, err := b.SpaceForCopies(); err != nil || space != 190*mebibyte {
		t.Errorf("the space for copies on an empty volume = %d, %v; want all but a twentieth", space, err)
	}
	discard(t, b, Entry{Kind: Disk, Time: time.Unix(1, 0), Machine: "web"})
	if space, err := b.SpaceForCopies(); err != nil || space/mebibyte != 93 {
		t.Errorf("the space for copies beside a trash = %d, %v; want 96 MiB and the trash less", space, err)
	}
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			name    string
			written int
			stops   bool
		}{{"a copy that fits", 93 * mebibyte, false}, {"a larger one", 2 * mebibyte, true}, {"a blank VM in the margin", 4096, false}} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			stopped := make(chan bool)
			go func() { stopped <- b.AwaitMargin(ctx) }()
			synctest.Wait()
			must(t, os.WriteFile(filepath.Join(b.Volume, c.name), make([]byte, c.written), 0o600))
			if got := <-stopped; got != c.stops {
				t.Errorf("%s is stopped: %v, want %v", c.name, got, c.stops)
			}
			cancel()
		}
	})
}
