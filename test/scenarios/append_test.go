package scenarios

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// appendEnv makes the test binary append lines to a file on a lab node. Its value is LOCK FILE NODE LINES.
const appendEnv = "QUORATE_TEST_APPEND"

// The kinds of lock that the appending program uses.
const (
	lockOFD   = "ofd"   // locks the whole file, and writes at the size that fstat reports
	lockFlock = "flock" // and written with O_APPEND
)

// lineOf returns a node's line without the newline. Lines differ in length, so that they cross block
// boundaries.
func lineOf(node string, n int) string {
	return fmt.Sprintf("%s %d %s.", node, n, strings.Repeat(string(rune('a'+n%26)), n%89))
}

func appendLines(args []string) error {
	if len(args) != 4 {
		return fmt.Errorf("arguments %q", args)
	}
	lines, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	flags := os.O_RDWR
	if args[0] == lockFlock {
		flags |= os.O_APPEND
	}
	f, err := os.OpenFile(args[1], flags, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for n := range lines {
		line := []byte(lineOf(args[2], n) + "\n")
		if args[0] == lockFlock {
			err = underFlock(f, line)
		} else {
			err = underOFD(f, line)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	return nil
}

func underFlock(f *os.File, line []byte) error {
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	if _, err := f.Write(line); err != nil {
		return err
	}
	return unix.Flock(int(f.Fd()), unix.LOCK_UN)
}

func underOFD(f *os.File, line []byte) error {
	lock := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &lock); err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(line, info.Size()); err != nil {
		return err
	}
	lock.Type = unix.F_UNLCK
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock)
}
