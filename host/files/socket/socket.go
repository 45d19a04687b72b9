// Package socket supports Unix sockets whose paths are too long for a socket address. Code that talks to a
// VM's process uses it: the socket is in a directory named after the VM, and each character of the name may
// take several bytes.
package socket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// maxPath is the maximum path length in a Unix socket address (unix(7), sun_path) without the terminating
// NUL, in bytes.
const maxPath = 107

// Dial connects to the socket at path.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer done()
	return (&net.Dialer{}).DialContext(ctx, "unix", short)
}

// Listen creates a socket at path. A socket with a long path is not removed when the listener is closed.
func Listen(path string) (net.Listener, error) {
	short, done, err := shorten(path)
	if err != nil {
		return nil, err
	}
	defer done()
	l, err := net.Listen("unix", short)
	if u, is := l.(*net.UnixListener); is && short != path {
		u.SetUnlinkOnClose(false) // the short path is gone by then
	}
	return l, err
}

// shorten returns a short path to the same socket, through a descriptor of its directory. The path is valid
// until done is called.
func shorten(path string) (short string, done func(), err error) {
	if len(path) <= maxPath {
		return path, func() {}, nil
	}
	dir, err := os.OpenFile(filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), func() { _ = dir.Close() }, nil
}
