package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster/client"
)

// remoteDir is a directory on another computer that is mounted on this node during an import, so that each
// disk is copied only once, directly to its destination. sshfs uses the system's ssh with its settings and
// keys, and ssh may prompt for a password.
type remoteDir struct {
	url   string // URL as the user typed it
	dir   string // local mount point
	sshfs *exec.Cmd
	ended chan struct{}
	why   error // exit error of sshfs
}

// mountPollInterval is the interval between checks whether the directory is mounted. ssh may be waiting for a
// password.
const mountPollInterval = 50 * time.Millisecond

// sshTarget parses ssh://[USER@]HOST[:PORT]/DIRECTORY into the target and port for sshfs.
func sshTarget(text string) (target, port string, err error) {
	u, err := url.Parse(text)
	bad := func(why string) (string, string, error) {
		return "", "", usage("--from %s: %s: write it as in ssh://root@esxi1/vmfs/volumes/datastore1/sql", text, why)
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
		host = "[" + host + "]"
	}
	if user != "" {
		host = user + "@" + host
	}
	return host + ":" + u.Path, u.Port(), nil
}

// mountRemote mounts a directory of another computer read-only.
func mountRemote(ctx context.Context, from string) (*remoteDir, error) {
	target, port, err := sshTarget(from)
	if err != nil {
		return nil, err
	}
	if os.Geteuid() != 0 {
		return nil, usage("--from reads files with ssh on a node: run this command there as root")
	}
	program, err := exec.LookPath("sshfs")
	if err != nil {
		return nil, fmt.Errorf("--from needs Debian's package sshfs: %w", err)
	}
	r := &remoteDir{url: strings.TrimSuffix(from, "/"), ended: make(chan struct{})}
	if r.dir, err = os.MkdirTemp("/run", "quorate-import-"); err != nil {
		return nil, err
	}
	// Resolve symlinks on the remote side: resolved locally, a link could point to any file on this node.
	args := []string{"-f", "-o", "ro,follow_symlinks,ServerAliveInterval=10,ServerAliveCountMax=3", target, r.dir}
	if port != "" {
		args = append([]string{"-p", port}, args...)
	}
	r.sshfs = exec.Command(program, args...)
	r.sshfs.Stderr = os.Stderr
	r.sshfs.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // sshfs unmounts the directory on SIGTERM
	if err := r.sshfs.Start(); err != nil {
		return nil, errors.Join(err, os.Remove(r.dir))
	}
	go func() { defer close(r.ended); r.why = r.sshfs.Wait() }()
	if err := r.await(ctx); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// await waits until the directory is mounted.
func (r *remoteDir) await(ctx context.Context) error {
	for tick := time.NewTicker(mountPollInterval); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.ended:
			return fmt.Errorf("%s cannot be read: try `sftp` to that computer by hand (sshfs: %w)", r.url, r.why)
		case <-tick.C:
		}
		var s unix.Statfs_t
		if err := unix.Statfs(r.dir, &s); err == nil && s.Type == unix.FUSE_SUPER_MAGIC {
			// The remote computer could return a symlink anyway, so forbid following symlinks.
			return unix.Mount("", r.dir, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|unix.MS_NOSYMFOLLOW|unix.MS_NODEV|unix.MS_NOSUID, "")
		}
	}
}

// close stops sshfs, which unmounts the directory. Reads that are still in progress fail.
func (r *remoteDir) close() {
	const longest = 5 * time.Second
	_ = r.sshfs.Process.Signal(syscall.SIGTERM)
	select {
	case <-r.ended:
	case <-time.After(longest):
		_ = r.sshfs.Process.Kill()
	}
	_ = unix.Unmount(r.dir, unix.MNT_DETACH) // in case sshfs did not unmount
	_ = os.Remove(r.dir)
}

// restoreURL replaces the local mount point in text with the URL that the user typed.
func (r *remoteDir) restoreURL(text string) string { return strings.ReplaceAll(text, r.dir, r.url) }

// requestFrom imports files of the directory that --from names.
func (c *cmdVMImport) requestFrom(ctx context.Context, cl *client.Client, args []string) error {
	if c.app.clusterName != "" {
		return usage("--from reads files with ssh on a node: run this command there as root, without --cluster")
	}
	remote, err := mountRemote(ctx, c.from)
	if err != nil {
		return err
	}
	defer remote.close()
	c.shown = remote.restoreURL
	for i, file := range args {
		if !filepath.IsAbs(file) {
			if !filepath.IsLocal(file) {
				return usage("%s is not in the directory that --from names", file)
			}
			args[i] = filepath.Join(remote.dir, file)
		}
	}
	return withMessage(c.request(ctx, cl, args), remote.restoreURL)
}
