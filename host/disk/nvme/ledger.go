package nvme

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// ledger tracks whether a command of this server can still change a namespace.
//
// A command is finished when the controller has completed it. A command that the kernel abandoned is finished
// after the quiesce period (see controller.afterlife). A killed process cannot record which of the two
// happened. Each process therefore has a file in memory that says whether it has unfinished commands, and
// holds a lock on that file, which the kernel releases when the last command has returned. Commands sent
// before the server booted are finished once the uptime exceeds the quiesce period.
type ledger struct {
	dir, prefix string

	mu sync.Mutex
	// The fields below are guarded by mu.
	afterlife time.Duration
	inside    [reserving + 1]int // commands in the kernel, by their effect
	abandoned int                // commands in the kernel that their callers have abandoned
	until     time.Time          // when all commands that the kernel abandoned are finished
	file      *os.File
	name      string               // of the file
	marked    bool                 // the file's current value
	ended     map[string]time.Time // by file, when its process was first seen to have exited
}

// ticket is one command in the ledger. Its fields are guarded by the ledger's mu.
type ticket struct {
	effect       effect
	inside, left bool
}

// ledgers has the ledger of each namespace and host for the whole process, since commands outlive the
// opening that sent them.
var ledgers = struct {
	sync.Mutex
	of map[string]*ledger
}{of: map[string]*ledger{}}

func ledgerOf(dir string, a attachment, afterlife, uptime time.Duration) *ledger {
	ledgers.Lock()
	defer ledgers.Unlock()
	prefix := a.info.ID + "@" + a.host + "_"
	l := ledgers.of[filepath.Join(dir, prefix)]
	if l == nil {
		l = newLedger(dir, prefix, afterlife, uptime)
		ledgers.of[filepath.Join(dir, prefix)] = l
	}
	l.extend(afterlife)
	return l
}

func newLedger(dir, prefix string, afterlife, uptime time.Duration) *ledger {
	l := &ledger{dir: dir, prefix: prefix, afterlife: afterlife, until: time.Now().Add(afterlife - uptime), ended: map[string]time.Time{}}
	_ = l.othersLocked() // the wait for processes that have ended begins now
	return l
}

// extend raises the quiesce period to at least afterlife.
func (l *ledger) extend(afterlife time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.afterlife = max(l.afterlife, afterlife)
}

// errUnsettled means that a command has to wait for earlier ones.
var errUnsettled = errors.New("earlier commands of this server may still reach the namespace")

// begin admits a command to the kernel, or returns why it must wait. A key may change only when no other
// command can take effect; otherwise a write that was abandoned before the key was removed could succeed. No
// write is admitted while a registration or an abandoned command can take effect.
func (l *ledger) begin(t *ticket) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	switch {
	case t.left:
		return errors.New("the command was abandoned")
	case t.effect == harmless:
		return nil
	case t.effect == registration:
		err = l.settledLocked()
	case t.effect == writing && l.inside[registration] > 0:
		err = errUnsettled
	case t.effect == writing:
		err = l.lingeringLocked()
	}
	if err == nil {
		err = l.markLocked(true)
	}
	if err == nil {
		t.inside = true
		l.inside[t.effect]++
	}
	return err
}

// end is called when the kernel has finished a command; over means that the command cannot take effect later.
func (l *ledger) end(t *ticket, over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !t.inside {
		return
	}
	t.inside = false
	l.inside[t.effect]--
	if t.left {
		l.abandoned--
	}
	if !over {
		l.until = time.Now().Add(l.afterlife)
	}
	l.unmarkLocked()
}

// giveUp is called when the caller abandons a command. If the command has not entered the kernel yet, it
// never will.
func (l *ledger) giveUp(t *ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.left = true
	if t.inside {
		l.abandoned++
	}
}

// lingers reports whether an abandoned command may still change the namespace.
func (l *ledger) lingers() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lingeringLocked() != nil
}

func (l *ledger) lingeringLocked() error {
	if l.abandoned > 0 {
		return fmt.Errorf("%w: %d are still in the kernel", errUnsettled, l.abandoned)
	}
	return waitUntil(l.until)
}

func waitUntil(t time.Time) error {
	if left := time.Until(t); left > 0 {
		return fmt.Errorf("%w, for another %v", errUnsettled, left.Truncate(time.Second)+time.Second)
	}
	return nil
}

// settled returns nil if no command of this server can change the namespace any more.
func (l *ledger) settled() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.settledLocked()
}

func (l *ledger) settledLocked() error {
	err := errors.Join(l.lingeringLocked(), l.othersLocked())
	if err == nil && l.inside != [reserving + 1]int{} {
		return errUnsettled
	}
	return err
}

// othersLocked checks the files of other processes, and removes obsolete ones.
func (l *ledger) othersLocked() error {
	entries, err := os.ReadDir(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), l.prefix) && e.Name() != l.name {
			err = errors.Join(err, l.otherLocked(filepath.Join(l.dir, e.Name())))
		}
	}
	return err
}

func (l *ledger) otherLocked(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	alive := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil
	mark := make([]byte, 1)
	if _, err := f.Read(mark); err != nil || mark[0] != '0' {
		if alive {
			return fmt.Errorf("%w: another process has commands in progress", errUnsettled)
		}
		if l.ended[path].IsZero() {
			l.ended[path] = time.Now()
		}
		if err := waitUntil(l.ended[path].Add(l.afterlife)); err != nil {
			return err
		}
	}
	if !alive {
		delete(l.ended, path)
		_ = os.Remove(path) // another process may have been faster
	}
	return nil
}

// unmarkLocked clears the file's mark once no command can take effect, immediately or by a timer.
func (l *ledger) unmarkLocked() {
	if l.inside != [reserving + 1]int{} {
		return
	}
	if left := time.Until(l.until); left > 0 {
		time.AfterFunc(left, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.unmarkLocked()
		})
		return
	}
	_ = l.markLocked(false) // a leftover mark only makes other processes wait
}

func (l *ledger) markLocked(marked bool) (err error) {
	if marked == l.marked {
		return nil
	}
	if l.file == nil {
		err = l.createLocked()
	}
	mark := []byte{'0'}
	if marked {
		mark[0] = '1'
	}
	if err == nil {
		_, err = l.file.WriteAt(mark, 0)
	}
	if err != nil {
		return fmt.Errorf("note the commands in progress in %s: %w", l.dir, err)
	}
	l.marked = marked
	return nil
}

// createLocked creates this process's file. The file gets its final name only once it is locked, so that
// other processes do not mistake it for a leftover.
func (l *ledger) createLocked() error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(l.dir, "new-")
	if err != nil {
		return err
	}
	name := l.prefix + strings.TrimPrefix(filepath.Base(f.Name()), "new-")
	_, err = f.WriteString("0")
	if err = errors.Join(err, unix.Flock(int(f.Fd()), unix.LOCK_EX)); err == nil {
		err = os.Rename(f.Name(), filepath.Join(l.dir, name))
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	l.file, l.name = f, name
	return nil
}
