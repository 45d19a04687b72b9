package fill

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/files/beneath"
	"quorate/host/files/socket"
	"quorate/host/files/tempdir"
	"quorate/host/mounts/sshdir"
	"quorate/internal/catalog"
	"quorate/node/agent/sourcemount"
	"quorate/protection"
	"quorate/protection/capture/nbd"
	"quorate/resources/vm/qemuimg"
)

// stampInterval is how often reads check that an image is unchanged.
const stampInterval = time.Second

// importFiles implements images with the files of an import that this node can open.
type importFiles struct {
	disks   map[string]*importedDisk
	mounted *sshdir.Dir // may be nil
	release func()      // of a source of VMs; may be nil
	stop    context.CancelFunc
}

// importedDisk is an image that a qemu-nbd serves.
type importedDisk struct {
	name    string // for messages
	image   *qemuimg.Source
	stamp   string
	checked atomic.Int64 // when the stamp was last compared, in Unix ns
	size    int64        // of the export, which may be less than a disk's whole blocks
	conns   []net.Conn
	idle    chan *nbd.Client
}

func openImportFiles(ctx context.Context, mounts sourcemount.Node, from *pb.ImportSource) (_ *importFiles, err error) {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	files := &importFiles{disks: map[string]*importedDisk{}, stop: stop}
	defer func() {
		if err != nil {
			files.close()
		}
	}()
	if from.Remote != "" {
		if files.mounted, err = sshdir.Mount(ctx, from.Remote, nil); err != nil {
			return nil, err
		}
	}
	var estate sourcemount.Mount
	if from.EstateSource != "" {
		if estate, err = mounts.Open(ctx, from.EstateSource); err != nil {
			return nil, err
		}
		files.release = estate.Release
	}
	for disk, described := range from.Images {
		d, path := &importedDisk{name: described.Path, stamp: described.Stamp}, filepath.Join(estate.Dir, described.Path)
		if !filepath.IsAbs(path) && files.mounted != nil {
			path = filepath.Join(files.mounted.Path, path)
			d.name = files.mounted.WithURL(path)
		}
		if d.image, err = openImage(ctx, d.name, path, described); err != nil {
			return nil, err
		}
		files.disks[disk] = d
		if err := d.checkUnchanged(); err != nil {
			return nil, err
		}
		if err := d.serve(ctx, serving); err != nil {
			return nil, catalog.FileUnreadable.Err(d.name, err)
		}
	}
	return files, nil
}

// reopenImage opens an image by the path without links that it had when the import was checked. A link may have taken its place since.
func reopenImage(path string, isDevice bool) (*os.File, error) {
	if isDevice { // which only root may import
		return beneath.Peek(path)
	}
	return beneath.File(path, os.O_RDONLY, 0)
}

func openImage(ctx context.Context, name, path string, described *pb.ImportImage) (*qemuimg.Source, error) {
	f, err := reopenImage(path, described.Device)
	if err != nil {
		return nil, catalog.FileUnreadable.Err(name, cmp.Or(errors.Unwrap(err), err))
	}
	defer f.Close()
	image := qemuimg.Image{Name: name, File: f, Offset: described.Offset, Size: described.Length, Raw: described.Raw}
	if described.Length == 0 {
		image.Beside = func(part string) (*os.File, error) { return beneath.Open(filepath.Dir(path), part, os.O_RDONLY, 0) }
	}
	for _, relative := range described.Parents {
		parent, err := reopenImage(filepath.Join(filepath.Dir(path), relative), false)
		if err != nil {
			return nil, catalog.FileUnreadable.Err(relative, cmp.Or(errors.Unwrap(err), err))
		}
		defer parent.Close()
		image.Parents = append(image.Parents, parent)
	}
	return image.Open(ctx)
}

// serve starts the disk's qemu-nbd, which lives until serving is done. All clients connect before the socket is removed.
func (d *importedDisk) serve(ctx, serving context.Context) error {
	dir, err := os.MkdirTemp(tempdir.Usable(), "quorate-import-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // at most a socket stays in the directory for temporary files
	path := filepath.Join(dir, "socket")
	listener, err := socket.Listen(path)
	if err != nil {
		return err
	}
	defer listener.Close()
	for range callsAtOnce {
		conn, err := socket.Dial(ctx, path)
		if err != nil {
			return err
		}
		d.conns = append(d.conns, conn)
	}
	listening, err := listener.(*net.UnixListener).File()
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	go func() {
		defer listening.Close()
		fail(cmp.Or(d.image.Serve(serving, listening, callsAtOnce), catalog.QEMUNbdEnded.Err()))
	}()
	d.idle = make(chan *nbd.Client, callsAtOnce)
	for _, conn := range d.conns {
		client, err := nbd.Open(ctx, conn, "", nbd.Allocation)
		if err != nil {
			return err
		}
		d.size = client.Size
		d.idle <- client
	}
	return nil
}

func (d *importedDisk) checkUnchanged() error {
	stamp, err := d.image.Stamp()
	if err != nil {
		return catalog.FileUnreadable.Err(d.name, errors.Unwrap(err))
	} else if stamp != d.stamp {
		return catalog.ImportedFileChanged.Err(d.name)
	}
	d.checked.Store(time.Now().UnixNano())
	return nil
}

// use runs a request on a disk, and then checks the image if the last check is older than maxAge.
func (f *importFiles) use(ctx context.Context, name string, maxAge time.Duration, do func(*nbd.Client, int64) error) error {
	d := f.disks[name]
	if d == nil {
		return catalog.ImportLacksDisk.Err(name)
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case client := <-d.idle:
		err := do(client, d.size)
		d.idle <- client
		if err != nil {
			return catalog.FileUnreadable.Err(d.name, err)
		}
	}
	if time.Since(time.Unix(0, d.checked.Load())).Abs() < maxAge {
		return nil
	}
	return d.checkUnchanged()
}

func (f *importFiles) read(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data := make([]byte, length)
	return data, f.use(ctx, name, stampInterval, func(c *nbd.Client, size int64) error {
		return c.Read(ctx, data[:max(0, min(length, size-offset))], offset, chunkSize)
	})
}

// extents rounds to whole chunks, which bounds the list. The copy skips the zeros in them.
func (f *importFiles) extents(ctx context.Context, name string, offset, length int64) (list []protection.Extent, _ error) {
	end := offset + length
	add := func(at, n int64, flags uint32) {
		from := max(offset, at/chunkSize*chunkSize)
		if flags&nbd.Zero == 0 {
			list = protection.AppendExtent(list, protection.Extent{Offset: from, Length: min(end, (at+n+chunkSize-1)/chunkSize*chunkSize) - from})
		}
	}
	err := f.use(ctx, name, 0, func(c *nbd.Client, size int64) (err error) {
		for at := offset; err == nil && at < min(end, size); {
			at, err = c.Status(ctx, at, min(nbd.MaxRequest, min(end, size)-at), add)
		}
		return err
	})
	return list, err
}

func (f *importFiles) close() {
	f.stop()
	if f.mounted != nil { // first, because that ends the calls that hang in it
		f.mounted.Close()
	}
	if f.release != nil {
		f.release()
	}
	for _, d := range f.disks {
		for _, conn := range d.conns {
			_ = conn.Close() // nothing was written to the image
		}
		d.image.Close()
	}
}

// CheckImport returns an error if this node cannot read the files of an import by itself.
func CheckImport(ctx context.Context, mounts sourcemount.Node, from *pb.ImportSource) error {
	open := func(ctx context.Context) (*importFiles, error) { return openImportFiles(ctx, mounts, from) }
	files, err := within(ctx, slowSteps*Stall, open, (*importFiles).close)
	if err == nil {
		go files.close()
	}
	return err
}
