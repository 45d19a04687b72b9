package noded

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"quorate/host/disk"
	"quorate/test/kit/wait"
)

// TestUnresponsiveNodeIsTimed checks that the coordinator's noded measures how long a node with a hung write
// fails to return its file lease, and stops when the node responds.
func TestUnresponsiveNodeIsTimed(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	must(t, os.WriteFile(filepath.Join(pb, "x"), []byte("of node 2"), 0o600))

	owed := func() int64 {
		for _, v := range a.fetchStatus().Volumes {
			if len(v.Owing) == 1 && v.Owing[0].Node == 2 {
				return v.Owing[0].Ms
			}
		}
		return -1
	}
	if n := owed(); n >= 0 {
		t.Fatalf("a silence of %d ms is reported although no request was sent", n)
	}
	hangs, goOn := make(chan struct{}, 16), make(chan struct{})
	b.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpWrite && !op.Done {
			hangs <- struct{}{}
			<-goOn
		}
		return nil
	})
	write := func(path string, done chan<- error) {
		f, err := os.OpenFile(filepath.Join(path, "x"), os.O_WRONLY, 0)
		if err == nil {
			_, err = f.Write([]byte("again"))
			err = errors.Join(err, f.Close())
		}
		done <- err
	}
	first, second := make(chan error, 1), make(chan error, 1)
	go write(pb, first)
	<-hangs
	go write(pa, second)
	wait.For(t, "it is counted", func() bool { return owed() >= probeEvery.Milliseconds() })
	close(goOn)
	must(t, <-first)
	must(t, <-second)
	wait.For(t, "it has answered", func() bool { return owed() < 0 })
}
