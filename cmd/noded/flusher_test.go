package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"

	"golang.org/x/sys/unix"
)

// TestEveryThreadIsAnIOFlusher checks that no thread can wait for memory that noded itself has to free.
func TestEveryThreadIsAnIOFlusher(t *testing.T) {
	if is, err := unix.PrctlRetInt(unix.PR_GET_IO_FLUSHER, 0, 0, 0, 0); err != nil {
		skip.NotApplicable(t, "needs Linux 5.6 and CAP_SYS_RESOURCE: %v", err)
	} else if is != 1 {
		t.Fatalf("PR_GET_IO_FLUSHER of this thread = %d, want 1", is)
	}
	stats, err := filepath.Glob("/proc/self/task/*/stat")
	if err != nil || len(stats) < 2 {
		t.Fatalf("listing the threads = %v, %v, want at least two", stats, err)
	}
	for _, f := range stats {
		b, err := os.ReadFile(f)
		if err != nil {
			continue // the thread has exited
		}
		const noIO = 0x00080000 // PF_MEMALLOC_NOIO, linux/sched.h
		_, after, _ := strings.Cut(string(b), ") ")
		var flags uint
		if _, err := fmt.Sscan(strings.Fields(after)[6], &flags); err != nil || flags&noIO == 0 {
			t.Errorf("%s: flags = %#x, %v, want PF_MEMALLOC_NOIO set", f, flags, err)
		}
	}
}
