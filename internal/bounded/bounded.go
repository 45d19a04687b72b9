// Package bounded limits external input, so that it cannot exhaust a daemon's memory. It limits hand-written
// files such as settings (so that a wrong file, for example a disk image, is rejected immediately), requests,
// and the connections and attempts of unauthenticated clients.
//
// Code that reads such files or listens on the network uses this package. Kernel files and files that Quorate
// writes itself need no limit.
package bounded

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// Settings is the maximum size of a settings or key file, in bytes. The largest valid file, the settings of a
// VM with the maximum number of disks and NICs, is about 5 KiB.
const Settings = 1 << 20

// ReadFile reads a whole file, pipe or device, and fails if it is larger than the given number of bytes.
func ReadFile(path string, most int64) ([]byte, error) {
	// Without O_NONBLOCK, opening a pipe that has no writer blocks forever (fifo(7)).
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(f, most)
}

// Read is like ReadFile for a file that is already open.
func Read(f *os.File, most int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(f, most+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > most {
		return nil, fmt.Errorf("%s is larger than %d bytes, which is the limit for such a file: is it the right one?", f.Name(), most)
	}
	return b, nil
}
