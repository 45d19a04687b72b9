package agent_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// held counts this process's resources, which must not grow with each migration.
type held struct {
	files, goroutines int
	heap              int      // bytes
	children          int      // child processes, including zombies
	left              []string // files in the run directories of both nodes
}

func (h held) String() string {
	return fmt.Sprintf("%d files, %d goroutines, %d KiB of heap, %d processes, in the run folders %v",
		h.files, h.goroutines, h.heap>>10, h.children, h.left)
}

// slack is the tolerated growth, for connections that are closing and memory that is not collected yet.
var slack = held{files: 4, goroutines: 8, heap: 16 << 20}

// held counts the resources in use, once the VM runs on one node and no migration is in progress.
func (l *lab) held() held {
	l.t.Helper()
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	h := held{goroutines: runtime.NumGoroutine(), heap: int(m.HeapInuse), children: children(l.t)}
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		l.t.Fatal(err)
	}
	h.files = len(files)
	for _, n := range []*node{l.s1, l.s2} {
		err := filepath.WalkDir(filepath.Dir(filepath.Dir(n.host.ConsoleLog(machine))), func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				h.left = append(h.left, n.name+"/"+d.Name())
			}
			return err
		})
		if err != nil {
			l.t.Fatal(err)
		}
	}
	return h
}

// holdsNoMore waits until resource use is back at its earlier level.
func (l *lab) holdsNoMore(before held) {
	l.t.Helper()
	now := l.held()
	until(l.t, fmt.Sprintf("no more is held than before: %v", before), func() bool {
		now = l.held()
		return now.files <= before.files+slack.files && now.goroutines <= before.goroutines+slack.goroutines &&
			now.heap <= before.heap+slack.heap && now.children <= before.children && len(now.left) <= len(before.left)
	}, func() { l.t.Logf("now it is: %v", now) })
	l.t.Logf("held before: %v", before)
	l.t.Logf("held now: %v", now)
}

// children are the processes that this one has started and that are not gone.
func children(t testing.TB) (n int) {
	t.Helper()
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range stats {
		text, err := os.ReadFile(f)
		if errors.Is(err, os.ErrNotExist) || err != nil && strings.Contains(err.Error(), "no such process") {
			continue // the process has exited meanwhile
		}
		if err != nil {
			t.Fatal(err)
		}
		_, after, _ := strings.Cut(string(text), ") ") // state, parent
		if f := strings.Fields(after); len(f) > 1 && f[1] == strconv.Itoa(os.Getpid()) {
			n++
		}
	}
	return n
}
