package capture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"quorate/internal/qmp"
	"quorate/internal/socket"
	"quorate/protection"
	"quorate/protection/capture/nbd"
)

// Limits of reading a disk.
const (
	// releaseEvery is after how many bytes QEMU is told that it need not preserve them any more.
	releaseEvery = 64 << 20
	// maxExtents limits the memory for the extents of a disk to 64 MiB. After so many, all the rest is read.
	maxExtents = 4 << 20
)

// serverSocket is QEMU's name of the socket of its NBD server.
const serverSocket = "backup"

// disk is a disk of a snapshot.
type disk struct {
	name string
	size int64
	// node is the block node that is exported.
	node string
	// changesOn is the node with the bitmap of the changes; empty: the disk is offered whole.
	changesOn string
	// filtered says that QEMU preserves its blocks until they are released.
	filtered bool
	// check adds what has gone wrong with the snapshot to the result of a request.
	check func(error) error

	conn     net.Conn
	client   *nbd.Client
	released int64 // all before this offset
	last     int64 // the end of the last extent
}

// privateSocket is a listening socket that only root can reach, until remove takes its name away.
func privateSocket() (f *os.File, path string, remove func(), err error) {
	dir, err := os.MkdirTemp("", "quorate-backup-")
	if err != nil {
		return nil, "", nil, err
	}
	path = filepath.Join(dir, "socket")
	l, err := socket.Listen(path)
	if err == nil {
		unixListener := l.(*net.UnixListener)
		unixListener.SetUnlinkOnClose(false)
		f, err = unixListener.File()
		_ = l.Close()
	}
	if err != nil {
		return nil, "", nil, errors.Join(err, os.RemoveAll(dir))
	}
	return f, path, func() { _, _ = f.Close(), os.RemoveAll(dir) }, nil
}

// startServer connects the disks to a socket before QEMU gets it. By then nobody else can connect.
func startServer(ctx context.Context, q *qmp.Monitor, disks []*disk) error {
	f, path, remove, err := privateSocket()
	if err != nil {
		return err
	}
	defer remove()
	for _, d := range disks {
		if d.conn, err = socket.Dial(ctx, path); err != nil {
			return err
		}
	}
	if err := errors.Join(os.Remove(path), q.NameDescriptor(ctx, serverSocket, f)); err != nil {
		return err
	}
	return q.Execute(ctx, "nbd-server-start", map[string]any{"addr": map[string]any{"type": "fd", "data": map[string]string{"str": serverSocket}}}, nil)
}

// export makes the disks readable. hangUp must follow, even after an error.
func export(ctx context.Context, q *qmp.Monitor, disks []*disk) error {
	if err := startServer(ctx, q, disks); err != nil {
		return fmt.Errorf("start QEMU's NBD server: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	for _, d := range disks {
		// A snapshot refuses writes, but only a writable export takes a trim.
		options, status := map[string]any{"type": "nbd", "id": d.node, "node-name": d.node, "writable": d.filtered}, nbd.Allocation
		if d.changesOn != "" {
			options["bitmaps"], status = []any{map[string]string{"node": d.changesOn, "name": changesBitmap}}, nbd.Bitmap+changesBitmap
		}
		err := q.Execute(ctx, "block-export-add", options, nil)
		if err == nil {
			d.client, err = nbd.Open(ctx, d.conn, d.node, status)
		}
		if err != nil {
			return fmt.Errorf("export the disk %s: %w", d.name, err)
		}
		if d.size = d.client.Size; d.size <= 0 || d.size > protection.MaxDiskSize {
			return fmt.Errorf("the disk %s has %d bytes; a backup takes between 512 bytes and 64 TiB", d.name, d.size)
		}
	}
	return nil
}

// hangUp ends the connections, and so all reads.
func hangUp(disks []*disk) {
	for _, d := range disks {
		if d.conn != nil {
			_ = d.conn.Close()
		}
	}
}

func asDisks(disks []*disk) (out []protection.Disk) {
	for _, d := range disks {
		out = append(out, d)
	}
	return out
}

// Name implements protection.Disk.
func (d *disk) Name() string { return d.name }

// Size implements protection.Disk.
func (d *disk) Size() int64 { return d.size }

// Extents implements protection.Disk.
func (d *disk) Extents(ctx context.Context) (list []protection.Extent, changed bool, err error) {
	const block = protection.BlockSize
	changed = d.changesOn != ""
	add := func(offset, length int64, flags uint32) {
		if changed && flags&nbd.Dirty != 0 || !changed && flags&nbd.Zero == 0 {
			from := offset / block * block
			d.last = min(d.size, (offset+length+block-1)/block*block)
			list = protection.AppendExtent(list, protection.Extent{Offset: from, Length: d.last - from})
		}
	}
	for at := int64(0); at < d.size && err == nil; {
		if len(list) >= maxExtents {
			add(at, d.size-at, nbd.Dirty)
			break
		}
		at, err = d.client.Status(ctx, at, min(nbd.MaxRequest, d.size-at), add)
	}
	return list, changed, d.check(err)
}

// Read implements protection.Disk.
func (d *disk) Read(ctx context.Context, b []byte, offset int64) error {
	err := d.client.Read(ctx, b, offset)
	if err == nil && offset+int64(len(b)) >= d.last {
		err = d.release(ctx, d.size)
	} else if err == nil && offset-d.released >= releaseEvery {
		err = d.release(ctx, offset)
	}
	return d.check(err)
}

// release lets the guest write before an offset at full speed, and frees that part of the scratch file.
func (d *disk) release(ctx context.Context, until int64) error {
	until = until / protection.BlockSize * protection.BlockSize // QEMU 7.2 aborts on a part of a cluster
	for d.filtered && d.released < until {
		n := min(nbd.MaxRequest, until-d.released)
		// A refusal only means that the scratch file keeps its size.
		if err, refusal := d.client.Trim(ctx, d.released, n), (*nbd.Refusal)(nil); err != nil && !errors.As(err, &refusal) {
			return err
		}
		d.released += n
	}
	return nil
}
