package mount

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
)

const (
	// maxWrite is the largest request, in bytes.
	maxWrite = 1 << 20
	// maxBackground is how many asynchronous requests the kernel sends at once, for all processes on the mount. Beyond that,
	// io_submit blocks (fuse_get_req in fs/fuse/dev.c), and with it a VM's I/O thread, which may serve disks on other volumes too.
	// Each write among them takes up to maxWrite of noded's memory. The congestion threshold does not concern direct I/O.
	maxBackground = 1024
)

// Options are the options of a mount.
type Options struct {
	// Path is the mount point; it is created if it does not exist.
	Path string
	// Name is shown as the file system's source.
	Name string
	// Volume is the volume to present.
	Volume Volume
	// From returns Volume bound to the kernel request with the given number. It may be nil.
	From func(request uint64) Volume
	// Keep records the open handles before the kernel gets them; it may be nil.
	Keep Keep
	// Inherited is the mount of an earlier process; nil if there is none.
	Inherited *Inherited
	Log       *zap.Logger
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var errs []error
	if o.Path == "" || o.Path[0] != '/' {
		errs = append(errs, fmt.Errorf("Path: %q: must be absolute", o.Path))
	}
	if o.Name == "" {
		errs = append(errs, errors.New("Name: is required"))
	}
	if o.Volume == nil {
		errs = append(errs, errors.New("Volume: is required"))
	}
	if o.Log == nil {
		errs = append(errs, errors.New("Log: is required"))
	}
	return errors.Join(errs...)
}

// Mount is a mounted volume.
type Mount struct {
	path   string
	served sync.WaitGroup
	// traffic is updated by fileSystem.
	traffic traffic

	// dev is the /dev/fuse descriptor, and init is the FUSE_INIT message that was read from it.
	dev  *os.File
	init []byte
}

// New mounts the volume and starts serving it, or takes over the mount that Inherited describes.
func New(o Options) (*Mount, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("mount: %w", err)
	}
	if o.Keep == nil {
		o.Keep = noKeep{}
	}
	m := &Mount{path: o.Path}
	var err error
	if in := o.Inherited; in != nil {
		m.dev, m.init = in.Dev, in.Init
	} else if m.dev, m.init, err = mountFUSE(o); err != nil {
		return nil, fmt.Errorf("mount %s: %w (does /dev/fuse exist, and is noded running as root?)", o.Path, err)
	}
	if err := m.serve(o); err != nil {
		_ = m.dev.Close()
		if o.Inherited == nil {
			_ = syscall.Unmount(o.Path, syscall.MNT_DETACH|syscall.MNT_FORCE)
		}
		return nil, fmt.Errorf("mount %s: %w", o.Path, err)
	}
	return m, nil
}

// Path returns the mount point.
func (m *Mount) Path() string { return m.path }

// lingerLimit is how long Unmount waits for the kernel to finish with a mount.
const lingerLimit = time.Second

// Unmount unmounts the volume. While files are in use it returns EBUSY, unless force is set. A forced unmount
// detaches the mount from the directory tree and completes when the last file is closed; the client must have
// been aborted first. If another mount namespace has a copy of the mount, Volume continues to serve requests
// from there.
func (m *Mount) Unmount(ctx context.Context, force bool) error {
	flags := 0
	if force {
		flags = syscall.MNT_DETACH | syscall.MNT_FORCE
	}
	if err := syscall.Unmount(m.path, flags); err != nil && !errors.Is(err, syscall.EINVAL) {
		return fmt.Errorf("unmount %s: %w", m.path, err)
	}
	_ = m.dev.Close()
	if force {
		return nil
	}
	served := make(chan struct{})
	go func() { m.served.Wait(); close(served) }()
	select {
	case <-served:
	case <-ctx.Done():
	case <-time.After(lingerLimit):
	}
	return nil
}

// zapWriter forwards go-fuse's log to zap.
type zapWriter struct{ log *zap.Logger }

func (w zapWriter) Write(p []byte) (int, error) {
	w.log.Debug("fuse", zap.ByteString("message", p))
	return len(p), nil
}
