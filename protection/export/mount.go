package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"quorate/protection"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Mount exposes each image as the file NAME.raw in an empty directory, to this user only. A loop device or a
// VM can use such a file. unmount succeeds even then; their reads fail once the restore point is closed or
// this process has exited.
func Mount(folder string, images []protection.Image) (unmount func() error, err error) {
	if entries, err := os.ReadDir(folder); err != nil {
		return nil, err
	} else if len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty: use an empty directory", folder)
	}
	root := &fs.Inode{}
	server, err := fs.Mount(folder, root, &fs.Options{
		// Other users, such as VMs, have access only through a descriptor that this user has opened.
		FsName: "point", Name: "quorate-backup", DirectMount: true, AllowOther: os.Geteuid() == 0,
		Options: []string{"ro", "default_permissions"}, MaxWrite: 1 << 20,
		UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()),
		OnAdd: func(ctx context.Context) {
			for _, image := range images {
				root.AddChild(image.Name+".raw", root.NewPersistentInode(ctx, &file{image: image}, fs.StableAttr{}), false)
			}
		},
	})
	if err != nil {
		return nil, fmt.Errorf("cannot mount %s, which needs /dev/fuse: %w", folder, err)
	}
	return func() error {
		err := server.Unmount()
		if err != nil && unix.Unmount(folder, unix.MNT_DETACH) == nil { // the mount is busy
			return nil
		}
		return err
	}, nil
}

// file is a disk image in the mounted directory.
type file struct {
	fs.Inode
	image protection.Image
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeOpener
	fs.NodeReader
	fs.NodeLseeker
} = (*file)(nil)

// Getattr implements fs.NodeGetattrer.
func (f *file) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode = 0o400
	out.Nlink = 1
	out.Size = uint64(f.image.Size)
	out.Blksize = protection.BlockSize
	for _, e := range f.image.Data {
		out.Blocks += uint64(e.Length) / 512 // stat(2)
	}
	return 0
}

// Open implements fs.NodeOpener. The kernel refuses to open it for writing.
func (f *file) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_KEEP_CACHE, 0
}

// Read implements fs.NodeReader.
func (f *file) Read(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n, err := f.image.Content.ReadAt(b, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, syscall.EIO
	}
	return fuse.ReadResultData(b[:n]), 0
}

// Lseek implements fs.NodeLseeker, so that copies stay sparse.
func (f *file) Lseek(_ context.Context, _ fs.FileHandle, offset uint64, whence uint32) (uint64, syscall.Errno) {
	size := uint64(f.image.Size)
	if offset >= size {
		return 0, syscall.ENXIO
	}
	data, end := runAt(f.image.Data, int64(offset), f.image.Size)
	switch {
	case data == (whence == unix.SEEK_DATA):
		return offset, 0
	case !data && uint64(end) == size:
		return 0, syscall.ENXIO
	}
	return uint64(end), 0
}
