package holder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// Outdated reports whether the holder runs another program file than this process, or code from a file that was
// deleted or replaced, as a package manager does with libraries (proc_pid_maps(5)). An earlier release's would kill held VMs.
func (c *Client) Outdated() bool {
	if c.holder.Pid == os.Getpid() { // in tests both are the same process
		return false
	}
	its, err := os.Stat(fmt.Sprintf("/proc/%d/exe", c.holder.Pid))
	own, ownErr := os.Stat("/proc/self/exe")
	if err == nil && ownErr == nil && !os.SameFile(its, own) {
		return true
	}
	holder, err := procfs.NewProc(c.holder.Pid)
	if err != nil {
		return false
	}
	maps, _ := holder.ProcMaps() // the process may have exited
	return slices.ContainsFunc(maps, func(m *procfs.ProcMap) bool { return m.Perms.Execute && strings.HasSuffix(m.Pathname, " (deleted)") })
}

// StartSuccessor starts a second holder by calling start, and connects to it. The current holder keeps its
// mounts and connections but loses its socket, so the caller must Kill it. After an error it gets its socket
// back.
func StartSuccessor(ctx context.Context, dir string, start func() error) (*Client, error) {
	path := socketPath(dir)
	aside := path + ".previous"
	if err := os.Rename(path, aside); err != nil {
		return nil, err
	}
	var next *Client
	err := start()
	if err == nil {
		next, err = Await(ctx, dir)
	}
	if err != nil {
		return nil, errors.Join(err, os.Rename(aside, path))
	}
	_ = os.Remove(aside) // the next replacement overwrites it anyway
	return next, nil
}

// Kill kills the holder and disconnects. A holder that stopped by itself would remove its successor's socket,
// and one that was only disconnected would freeze the VMs when its last known lease expires.
func (c *Client) Kill() {
	_ = c.holder.Kill() // fails only if the process has already exited
	_ = c.Close()
}
