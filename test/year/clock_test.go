package year

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// jumpTable is the file that all programs of the test map. testdata/jumps.go has the same type.
type jumpTable struct {
	count atomic.Int64
	jumps [4096]struct{ atNS, offsetSeconds int64 }
}

// clock is the wall clock of the programs that are built with its overlay and its linker flag.
type clock struct {
	overlay, linkerFlag string
	table               *jumpTable
	offset              time.Duration
}

func newClock(dir string) (*clock, error) {
	const size = int(unsafe.Sizeof(jumpTable{}))
	f, err := os.Create(filepath.Join(dir, "jumps"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := f.Truncate(int64(size)); err != nil {
		return nil, err
	}
	data, err := syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	overlay, err := writeOverlay(dir)
	return &clock{overlay: overlay, linkerFlag: "-X time.jumpsFile=" + f.Name(), table: (*jumpTable)(unsafe.Pointer(&data[0]))}, err
}

func (c *clock) now() time.Time { return time.Now().Round(0).Add(c.offset) }

// jumpTo sets the clock of all programs at once, to less than a second after the given time.
func (c *clock) jumpTo(to time.Time) {
	c.offset = time.Until(to).Truncate(time.Second) + time.Second
	jump := &c.table.jumps[c.table.count.Load()]
	jump.atNS = time.Now().UnixNano()
	jump.offsetSeconds = int64(c.offset / time.Second)
	c.table.count.Add(1)
}

// patches make the standard library call testdata/jumps.go.
var patches = []struct{ file, from, to string }{
	{"time/time.go", "sec, nsec, mono := runtimeNow()", "sec, nsec, mono := jumpedNow()"},
	{"time/tick.go", "func NewTicker(d Duration) *Ticker {", "func NewTicker(d Duration) *Ticker { d = hastened(d)"},
	{"os/stat_linux.go", "time.Unix(fs.sys.Mtim.Unix())", "time.JumpedFileTime(fs.sys.Mtim.Unix())"},
}

// writeOverlay returns a file for `go build -overlay`.
func writeOverlay(dir string) (string, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", err
	}
	source := filepath.Join(strings.TrimSpace(string(root)), "src")
	added, err := filepath.Abs("testdata/jumps.go")
	if err != nil {
		return "", err
	}
	replace := map[string]string{filepath.Join(source, "time", "jumps.go"): added}
	for _, p := range patches {
		original := filepath.Join(source, p.file)
		text, err := os.ReadFile(original)
		if err != nil {
			return "", err
		}
		if n := strings.Count(string(text), p.from); n != 1 {
			return "", fmt.Errorf("%s has %q %d times, want once: adapt the patch to this version of Go", original, p.from, n)
		}
		replace[original] = filepath.Join(dir, filepath.Base(p.file))
		if err := os.WriteFile(replace[original], []byte(strings.Replace(string(text), p.from, p.to, 1)), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, text, 0o600)
}
