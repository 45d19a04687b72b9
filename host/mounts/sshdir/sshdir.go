// Package sshdir mounts a directory of another computer read-only, with sshfs. Mount uses the system's ssh with its settings
// and keys. MountAs logs in by itself, with the credentials of a source of VMs.
//
// clusterctl calls it for an import, and clusterd for an import whose VM runs before its disks are copied.
//
// Caveats: it needs root. The mount ends with the process.
package sshdir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/system/child"
)

// Dir is a mounted directory.
type Dir struct {
	// Path is the local mount point.
	Path  string
	url   string // as the user typed it
	sshfs *exec.Cmd
	ended chan struct{}
	why   error // exit error of sshfs
	said  lastWords
}

// lastWords keeps the end of a program's output.
type lastWords []byte

// Write implements io.Writer.
func (w *lastWords) Write(b []byte) (int, error) {
	const most = 400
	*w = append(*w, b...)
	*w = (*w)[max(0, len(*w)-most):]
	return len(b), nil
}

// CheckURL returns an error unless text is ssh://[USER@]HOST[:PORT]/DIRECTORY.
func CheckURL(text string) error {
	_, _, err := sshTarget(text)
	return err
}

// mountPollInterval is the interval between checks whether the directory is mounted. ssh may be waiting for a
// password.
const mountPollInterval = 50 * time.Millisecond

// sshTarget parses ssh://[USER@]HOST[:PORT]/DIRECTORY into the target and port for sshfs.
func sshTarget(text string) (target, port string, err error) {
	u, err := url.Parse(text)
	bad := func(why string) (string, string, error) {
		return "", "", fmt.Errorf("%s: %s: write it as in ssh://root@esxi1/vmfs/volumes/datastore1/sql", text, why)
	}
	if err != nil || !strings.EqualFold(u.Scheme, "ssh") || u.Hostname() == "" || u.Path == "" || u.RawQuery != "" || u.Fragment != "" {
		return bad("this is not a directory on another computer")
	}
	if _, has := u.User.Password(); has {
		return bad("the URL contains a password, which others could see; ssh prompts for it")
	}
	// ssh would treat a name with a leading dash as an option, and sshfs splits its target at the colon.
	host, user := u.Hostname(), u.User.Username()
	if strings.HasPrefix(host, "-") || strings.HasPrefix(user, "-") || strings.ContainsAny(user, ":/ ") || strings.ContainsAny(host, "/ ") {
		return bad("the user name or host name is invalid")
	}
	if strings.Contains(host, ":") {
		if _, err := netip.ParseAddr(host); err != nil {
			return bad("an IPv6 address needs brackets")
		}
		host = "[" + host + "]"
	}
	if user != "" {
		host = user + "@" + host
	}
	return host + ":" + u.Path, u.Port(), nil
}

// Mount mounts the directory with this URL. ssh may prompt for a password, and writes its messages to terminal. If that is nil,
// ssh asks nothing, and its messages are in the error.
func Mount(ctx context.Context, from string, terminal io.Writer) (*Dir, error) {
	target, port, err := sshTarget(from)
	if err != nil {
		return nil, err
	}
	r := &Dir{url: strings.TrimSuffix(from, "/"), ended: make(chan struct{})}
	if r.Path, err = os.MkdirTemp("/run", "quorate-import-"); err != nil {
		return nil, err
	}
	// Resolve symlinks on the remote side: resolved locally, a link could point to any file on this node.
	args := []string{"-f", "-o", "ro,follow_symlinks,ServerAliveInterval=10,ServerAliveCountMax=3", target, r.Path}
	if port != "" {
		args = append([]string{"-p", port}, args...)
	}
	if terminal == nil {
		args, terminal = append([]string{"-o", "BatchMode=yes,ConnectTimeout=10"}, args...), &r.said
	}
	r.sshfs = exec.Command("sshfs", args...)
	r.sshfs.Stderr = terminal
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	// The remote computer could return a symlink anyway, so forbid following symlinks.
	const flags = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSYMFOLLOW | unix.MS_NODEV | unix.MS_NOSUID
	if err := unix.Mount("", r.Path, "", flags, ""); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// start runs sshfs, and waits for its mount. After an error the mount point is removed.
func (r *Dir) start(ctx context.Context) error {
	if r.sshfs.Err != nil {
		return errors.Join(fmt.Errorf("an import over ssh needs Debian's package sshfs: %w", r.sshfs.Err), os.Remove(r.Path))
	}
	r.sshfs.WaitDelay = time.Second                                        // ssh inherits the pipe, and may outlive sshfs
	r.sshfs.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // sshfs unmounts the directory on SIGTERM
	started := make(chan error)
	go func() {
		defer close(r.ended)
		runtime.LockOSThread() // the parent-death signal is sent when the starting thread exits (prctl(2))
		defer runtime.UnlockOSThread()
		err := child.Start(r.sshfs)
		started <- err
		if err == nil {
			r.why = r.sshfs.Wait()
		}
	}()
	if err := <-started; err != nil {
		return errors.Join(err, os.Remove(r.Path))
	}
	err := r.await(ctx)
	if err != nil {
		r.Close()
	}
	return err
}

// await waits until the directory is mounted.
func (r *Dir) await(ctx context.Context) error {
	for tick := time.NewTicker(mountPollInterval); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.ended:
			if said := bytes.Join(bytes.Fields(r.said), []byte(" ")); len(said) > 0 {
				r.why = errors.New(strings.ToValidUTF8(string(said), ""))
			}
			return fmt.Errorf("%s cannot be read: try `sftp` to that computer by hand (sshfs: %w)", r.url, r.why)
		case <-tick.C:
		}
		var s unix.Statfs_t
		if err := unix.Statfs(r.Path, &s); err == nil && s.Type == unix.FUSE_SUPER_MAGIC {
			return nil
		}
	}
}

// Close stops sshfs, which unmounts the directory. Reads that are still in progress fail.
func (r *Dir) Close() {
	const longest = 5 * time.Second
	_ = r.sshfs.Process.Signal(syscall.SIGTERM)
	select {
	case <-r.ended:
	case <-time.After(longest):
		_ = r.sshfs.Process.Kill()
	}
	_ = unix.Unmount(r.Path, unix.MNT_DETACH) // in case sshfs did not unmount
	_ = os.Remove(r.Path)
}

// WithURL replaces the local mount point in text with the URL that the user typed.
func (r *Dir) WithURL(text string) string { return strings.ReplaceAll(text, r.Path, r.url) }
