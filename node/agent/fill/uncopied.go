package fill

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"

	"quorate/host/files/beneath"
	"quorate/host/files/socket"
	"quorate/internal/catalog"
	"quorate/protection"
	"quorate/protection/export"
	"quorate/resources/vm"
)

// Uncopied serves the images of an import to a VM whose disks are never copied. Begin has prepared its directory.
type Uncopied struct {
	source *source
	disks  []disk
	fault  atomic.Pointer[error]
	stop   context.CancelFunc
}

// ServeUncopied serves the disks of the VM in folder on the socket in dir, which is its Host.SourceDir. from has the images of
// its first disks. A disk without an image is read from its own file.
func ServeUncopied(ctx context.Context, dir, folder string, disks []vm.Disk, from []vm.Image) (*Uncopied, error) {
	ctx, stop := context.WithCancel(ctx)
	u := &Uncopied{stop: stop}
	u.source = &source{stall: Stall, open: func(ctx context.Context) (images, error) { return serveOpenImages(ctx, disks, from) }}
	err := u.addDisks(folder, disks, from)
	if err == nil {
		err = u.Check(ctx)
	}
	if err == nil {
		err = u.listen(ctx, filepath.Join(dir, vm.SourceSocket))
	}
	if err != nil {
		u.Close()
		return nil, err
	}
	return u, nil
}

func (u *Uncopied) addDisks(folder string, disks []vm.Disk, from []vm.Image) (err error) {
	for i, d := range disks {
		one := disk{path: d.Path, size: d.Size}
		if i < len(from) && from[i].File != nil {
			one.name = d.Path
		} else if one.file, err = beneath.Open(folder, d.Path, os.O_RDONLY, 0); err != nil {
			return err
		}
		u.disks = append(u.disks, one)
	}
	return nil
}

func (u *Uncopied) listen(ctx context.Context, path string) error {
	var exports []protection.Image
	for _, d := range u.disks {
		exports = append(exports, protection.Image{
			Name: d.path, Size: d.size, Data: []protection.Extent{{Length: d.size}},
			Content: readerFunc(func(b []byte, offset int64) (int, error) { return u.read(ctx, d, b, offset) }),
		})
	}
	listener, err := socket.Listen(path)
	if err != nil {
		return err
	}
	go func() { u.recordFault(export.ServeNBD(ctx, listener, exports)) }()
	return os.Chmod(path, 0o666) // the directory decides who can connect
}

func (u *Uncopied) read(ctx context.Context, d disk, b []byte, offset int64) (int, error) {
	if d.file != nil {
		return d.file.ReadAt(b, offset)
	}
	n, err := u.source.readCached(ctx, d.name, d.size, b, offset)
	u.recordFault(err)
	return n, err
}

func (u *Uncopied) recordFault(err error) {
	if err != nil {
		u.fault.CompareAndSwap(nil, &err)
	}
}

// Check returns an error if a read has failed, or an image has changed.
func (u *Uncopied) Check(ctx context.Context) error {
	if u.fault.Load() == nil {
		u.recordFault(u.source.confirm(ctx, u.disks))
	}
	if fault := u.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

// Close stops serving. It does not wait for a source that hangs.
func (u *Uncopied) Close() {
	u.stop()
	u.source.drop(nil)
	for _, d := range u.disks {
		if d.file != nil {
			d.file.Close()
		}
	}
}

// serveOpenImages is openImportFiles for images whose files are open.
func serveOpenImages(ctx context.Context, disks []vm.Disk, from []vm.Image) (_ *importFiles, err error) {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	files := &importFiles{disks: map[string]*importedDisk{}, stop: stop}
	defer func() {
		if err != nil {
			files.close()
		}
	}()
	for i, image := range from {
		if image.File == nil {
			continue
		}
		d := &importedDisk{name: image.Name}
		if d.image, err = image.Open(ctx); err != nil {
			return nil, err
		}
		files.disks[disks[i].Path] = d
		if d.stamp, err = d.image.Stamp(); err == nil {
			err = d.serve(ctx, serving)
		}
		if err != nil {
			return nil, catalog.FileUnreadable.Err(d.name, err)
		}
	}
	return files, nil
}
