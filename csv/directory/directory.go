package directory

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
)

// metaDir is the subdirectory of a volume that holds Quorate's own files.
const metaDir = ".quorate"

// markName is the file in metaDir that identifies the volume.
const markName = "volume"

// maxHanging limits how many calls on one directory may be outstanding.
const maxHanging = 4

// Directory is a shared directory, as seen from one node.
type Directory struct {
	path  string
	slots chan struct{}
}

// New returns a Directory without accessing the path.
func New(path string) *Directory {
	return &Directory{path: path, slots: make(chan struct{}, maxHanging)}
}

// do calls f, but returns early if ctx is done.
func (d *Directory) do(ctx context.Context, f func() error) error {
	select {
	case d.slots <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%s: %d calls are already hanging: %w", d.path, maxHanging, ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.slots }()
		done <- f()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s does not respond: %w", d.path, ctx.Err())
	}
}

// writeFileSync creates or overwrites a file, and syncs it.
func writeFileSync(name, content string, flags int) error {
	f, err := beneath.File(name, os.O_WRONLY|os.O_CREATE|flags, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Sync(), f.Close())
}

func readFile(path string) ([]byte, error) {
	return beneath.ReadFile(filepath.Dir(path), filepath.Base(path))
}

// Mark marks the directory as the volume id. It refuses a directory that is already a volume.
func (d *Directory) Mark(ctx context.Context, id string) error {
	return d.do(ctx, func() error {
		root, err := beneath.MakeDir(d.path, 0o700)
		if err != nil {
			return err
		}
		defer root.Close()
		err = beneath.In(d.path, metaDir, 0o700, func(meta string) error {
			return writeFileSync(filepath.Join(meta, markName), id+"\n", os.O_EXCL)
		})
		if errors.Is(err, os.ErrExist) {
			return fmt.Errorf("%s is already a volume of a cluster: remove it there, or delete %s if that cluster no longer exists",
				d.path, filepath.Join(d.path, metaDir, markName))
		}
		return err
	})
}

// Unmark undoes Mark.
func (d *Directory) Unmark(ctx context.Context) error {
	return d.do(ctx, func() error { return os.RemoveAll(filepath.Join(d.path, metaDir)) })
}

// Marked verifies that the directory is marked as the volume id. If the file system is not mounted, the
// marker is missing from the mount point.
func (d *Directory) Marked(ctx context.Context, id string) error {
	return d.do(ctx, func() error {
		// An NFS client caches the names in a directory for half a minute, including missing ones.
		// Opening the directory refreshes them.
		for _, dir := range []string{d.path, filepath.Join(d.path, metaDir)} {
			if f, err := beneath.Peek(dir); err == nil {
				_ = f.Close() // reading the marker below reports any error
			}
		}
		b, err := beneath.ReadFile(d.path, filepath.Join(metaDir, markName))
		switch {
		case errors.Is(err, os.ErrNotExist):
			return fmt.Errorf("%s is not the volume's directory: is its file system mounted?", d.path)
		case err != nil:
			return err
		case strings.TrimSpace(string(b)) != id:
			return fmt.Errorf("%s belongs to another volume", d.path)
		}
		return nil
	})
}

// Probe writes and reads a file of this node, to check whether the directory works.
func (d *Directory) Probe(ctx context.Context, id, node, content string) error {
	if err := d.Marked(ctx, id); err != nil {
		return err
	}
	return d.do(ctx, func() error {
		name := filepath.Join(d.path, metaDir, "node-"+node)
		if err := writeFileSync(name, content, os.O_TRUNC); err != nil {
			return err
		}
		got, err := readFile(name)
		if err == nil && string(got) != content {
			err = fmt.Errorf("%s: read %q instead of %q", name, got, content)
		}
		return err
	})
}

// Space returns the size and the free space of the directory's file system, in bytes.
func (d *Directory) Space(ctx context.Context) (size, free int64, err error) {
	err = d.do(ctx, func() error {
		var st unix.Statfs_t
		if err := unix.Statfs(d.path, &st); err != nil {
			return err
		}
		size, free = int64(st.Blocks)*st.Frsize, int64(st.Bavail)*st.Frsize
		return nil
	})
	return size, free, err
}

// Test is a directory test in progress on the initiating node. It holds a locked file.
type Test struct {
	d    *Directory
	name string
	f    *os.File
}

func (d *Directory) file(name string) string { return filepath.Join(d.path, metaDir+"-test-"+name) }

// Begin starts a test: it writes nonce to a test file with the given name, and locks that file.
func (d *Directory) Begin(ctx context.Context, name, nonce string) (*Test, error) {
	t := &Test{d: d, name: name}
	err := d.do(ctx, func() error {
		if err := writeFileSync(d.file(name), nonce, os.O_EXCL); err != nil {
			return err
		}
		f, err := beneath.File(d.file(name), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		t.f = f
		return lock(f)
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("test %s: %w", d.path, err), t.End(ctx))
	}
	return t, nil
}

// lock takes a lock in the same way as QEMU locks a disk.
func lock(f *os.File) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart})
}

// Answer runs the other node's half of a test. That node must see the nonce and must not get the lock. It
// then writes answer to a file, and renames the file.
func (d *Directory) Answer(ctx context.Context, name, nonce, node, answer string) error {
	return d.do(ctx, func() error {
		got, err := readFile(d.file(name))
		switch {
		case errors.Is(err, os.ErrNotExist):
			return fmt.Errorf("%s is a different directory on this node: the test file is missing", d.path)
		case err != nil:
			return err
		case string(got) != nonce:
			return fmt.Errorf("%s is not coherent: the test file has different contents on this node than were written", d.path)
		}
		f, err := beneath.File(d.file(name), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		err = lock(f)
		if err == nil {
			err = fmt.Errorf("%s: locks do not work between nodes: this node got a lock that another node holds, so two QEMU processes could use "+
				"the same disk (an NFS server treats nodes with the same host name as one client)", d.path)
		} else if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
			err = nil
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		if err := writeFileSync(d.file(name+"-"+node+".new"), answer, os.O_EXCL); err != nil {
			return err
		}
		return os.Rename(d.file(name+"-"+node+".new"), d.file(name+"-"+node))
	})
}

// Answered verifies that the file that another node wrote in Answer is visible here, and only under its new
// name.
func (t *Test) Answered(ctx context.Context, node, answer string) error {
	return t.d.do(ctx, func() error {
		got, err := readFile(t.d.file(t.name + "-" + node))
		if err != nil || string(got) != answer {
			return errors.Join(fmt.Errorf("%s is not coherent: a file that the other node has written and renamed is not visible", t.d.path), err)
		}
		if _, err := readFile(t.d.file(t.name + "-" + node + ".new")); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("%s is not coherent: a renamed file is still visible under its old name", t.d.path), err)
		}
		return nil
	})
}

// End ends a test and removes its files.
func (t *Test) End(ctx context.Context) error {
	return t.d.do(ctx, func() error {
		names, err := filepath.Glob(t.d.file(t.name) + "*")
		if t.f != nil {
			err = errors.Join(err, t.f.Close())
		}
		for _, n := range names {
			err = errors.Join(err, os.Remove(n))
		}
		return err
	})
}
