package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"quorate/host/files/socket"
	"quorate/host/files/tempdir"
	"quorate/host/qemu/qmp"
	"quorate/protection"
	"quorate/protection/capture/nbd"

	"golang.org/x/sys/unix"
)

// Limits of reading a disk.
const (
	// releaseEvery is the number of bytes read after which QEMU is allowed to stop preserving them.
	releaseEvery = 64 << 20
	// maxExtents limits the memory for a disk's extents to 64 MiB. Beyond that many extents, the smallest
	// gaps between them are read too.
	maxExtents = 4 << 20
	// statusSize is the number of bytes that QEMU scans for holes in one request. It serves no disk I/O
	// meanwhile.
	statusSize = 128 << 20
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
	// scratch is the node in which QEMU preserves blocks that the guest overwrites. It is empty if the VM is
	// off.
	scratch string
	// top is the node to which the guest writes. It is empty if the VM is off.
	top string
	// raw is the only image of a disk that is off, if that is a raw file: its holes are the disk's.
	raw *os.File
	// check adds any failure of the snapshot to the result of a request.
	check func(error) error
	// verifyJobs is set if a backup job preserves the disk; node is then the scratch node. It returns an error
	// if the data that was read so far may be wrong.
	verifyJobs func(context.Context) error
	// yielder is nil if the VM is off.
	yielder *yielder

	conn, scratchConn, topConn net.Conn
	// preserved reads the export of the scratch file, and live reads the export of the top node.
	client, preserved, live *nbd.Client
	released                int64 // all data before this offset is released
	last                    int64 // the end of the last extent
}

// filtered reports whether the disk is read through the copy-before-write filter.
func (d *disk) filtered() bool { return d.scratch != "" && d.verifyJobs == nil }

// needsScratchMap reports whether the disk's extents come from the block status of the guest's current disk
// and of the scratch file. The snapshot's own block status would show no holes below an overlay, because it
// considers only the top layer (cbw_co_snapshot_block_status in block/copy-before-write.c).
func (d *disk) needsScratchMap() bool { return d.filtered() && d.changesOn == "" }

// privateSocket returns a listening socket that only root can reach, until remove unlinks it.
func privateSocket() (f *os.File, path string, remove func(), err error) {
	dir, err := os.MkdirTemp(tempdir.Usable(), "quorate-backup-")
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

// startServer connects the disks' clients to a socket before passing it to QEMU. By then no other process can
// connect.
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
		if d.needsScratchMap() {
			if d.scratchConn, err = socket.Dial(ctx, path); err != nil {
				return err
			}
			if d.topConn, err = socket.Dial(ctx, path); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(os.Remove(path), q.NameDescriptor(ctx, serverSocket, f)); err != nil {
		return err
	}
	return q.Execute(ctx, "nbd-server-start", map[string]any{
		"addr": map[string]any{"type": "fd", "data": map[string]string{"str": serverSocket}},
	}, nil)
}

// export makes the disks readable. hangUp must follow, even after an error.
func export(ctx context.Context, q *qmp.Monitor, disks []*disk) error {
	if err := startServer(ctx, q, disks); err != nil {
		return fmt.Errorf("start QEMU's NBD server: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	for _, d := range disks {
		// A snapshot rejects writes, but only a writable export accepts a trim.
		options, status := map[string]any{"type": "nbd", "id": d.node, "node-name": d.node, "writable": d.filtered()}, nbd.Allocation
		if d.changesOn != "" {
			options["bitmaps"], status = []any{map[string]string{"node": d.changesOn, "name": changesBitmap}}, nbd.Bitmap+changesBitmap
		}
		err := q.Execute(ctx, "block-export-add", options, nil)
		if err == nil {
			d.client, err = nbd.Open(ctx, d.conn, d.node, status)
		}
		if err == nil && d.needsScratchMap() {
			if d.preserved, err = exportAllocation(ctx, q, d.scratchConn, d.scratch); err == nil {
				d.live, err = exportAllocation(ctx, q, d.topConn, d.top)
			}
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

// exportAllocation exports a node read-only, for its block status.
func exportAllocation(ctx context.Context, q *qmp.Monitor, conn net.Conn, node string) (*nbd.Client, error) {
	if err := q.Execute(ctx, "block-export-add", map[string]any{"type": "nbd", "id": node, "node-name": node}, nil); err != nil {
		return nil, err
	}
	return nbd.Open(ctx, conn, node, nbd.Allocation)
}

// hangUp closes the connections, which aborts all reads.
func hangUp(disks []*disk) {
	for _, d := range disks {
		for _, c := range []net.Conn{d.conn, d.scratchConn, d.topConn} {
			if c != nil {
				_ = c.Close()
			}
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

// If a request to a snapshot begins with preserved blocks and continues with others, QEMU 7.2 returns data
// from the guest's current disk (fixed by "hbitmap: fix hbitmap_status() return value for first dirty bit
// case"). So each read covers one block. The block status comes from the current disk: it reports zeros where
// the guest has trimmed meanwhile, but then the scratch file has data there.

// appendBlocks adds a range to a list, in whole blocks up to the size of a disk.
func appendBlocks(list []protection.Extent, from, to, size int64) []protection.Extent {
	const block = protection.BlockSize
	from, to = from/block*block, min(size, (to+block-1)/block*block)
	if from >= to {
		return list
	}
	return protection.AppendExtent(list, protection.Extent{Offset: from, Length: to - from})
}

// closeGaps joins the extents that are nearest to each other, until at most limit are left.
func closeGaps(list []protection.Extent, limit int) []protection.Extent {
	for gap := int64(protection.BlockSize); len(list) > limit; gap *= 2 {
		joined, excess := list[:1], len(list)-limit
		for _, e := range list[1:] {
			if last := &joined[len(joined)-1]; excess > 0 && e.Offset-last.End() <= gap {
				last.Length, excess = e.End()-last.Offset, excess-1
			} else {
				joined = append(joined, e)
			}
		}
		list = joined
	}
	return list
}

// Extents implements protection.Disk.
func (d *disk) Extents(ctx context.Context) (list []protection.Extent, changed bool, err error) {
	changed = d.changesOn != ""
	list, err = d.scan(ctx, changed)
	switch {
	case err != nil:
	case d.needsScratchMap():
		list, err = withPreserved(ctx, list, d.preserved)
	case d.verifyJobs != nil && !changed:
		// A block that the guest trims during QEMU's scan may be reported as a hole. By then it is in the
		// scratch file, where a second scan finds it.
		var again []protection.Extent
		again, err = d.scan(ctx, changed)
		list = union(list, again)
		if err == nil {
			err = d.verifyJobs(ctx)
		}
	}
	if len(list) > 0 {
		d.last = list[len(list)-1].End()
	}
	return list, changed, d.check(err)
}

// scan returns the extents that have changed, or otherwise those with data.
func (d *disk) scan(ctx context.Context, changed bool) (list []protection.Extent, err error) {
	add := func(offset, length int64, flags uint32) {
		if changed && flags&nbd.Dirty != 0 || !changed && flags&nbd.Zero == 0 {
			list = appendBlocks(list, offset, offset+length, d.size)
		}
	}
	most := map[bool]int64{true: nbd.MaxRequest, false: statusSize}[changed]
	for at := d.nextData(0); at < d.size && err == nil; {
		if len(list) >= maxExtents {
			list = closeGaps(list, maxExtents*3/4)
		}
		at, err = cmp.Or(d.live, d.client).Status(ctx, at, min(most, d.size-at), add)
		if d.scratch != "" {
			continue
		}
		// No guest waits for this QEMU, so empty ranges are scanned in large steps.
		most = statusSize
		if len(list) == 0 || list[len(list)-1].End() <= at-statusSize {
			most, at = nbd.MaxRequest, d.nextData(at)
		}
	}
	return list, err
}

// nextData returns an offset before which the disk has no data from at on (lseek(2), "Seeking file data and holes").
func (d *disk) nextData(at int64) int64 {
	if d.raw == nil {
		return at
	}
	next, err := d.raw.Seek(at, unix.SEEK_DATA) // QEMU shares the file's offset, but does not use it
	if errors.Is(err, unix.ENXIO) {
		return d.size
	} else if err != nil { // fall back to querying QEMU
		return at
	}
	return max(at, next/protection.BlockSize*protection.BlockSize)
}

// Read implements protection.Disk.
func (d *disk) Read(ctx context.Context, b []byte, offset int64) error {
	if d.yielder != nil {
		d.yielder.yield(ctx)
	}
	err := d.client.Read(ctx, b, offset, protection.BlockSize)
	if err == nil && offset+int64(len(b)) >= d.last {
		if err = d.release(ctx, d.size); err == nil && d.verifyJobs != nil {
			err = d.verifyJobs(ctx)
		}
	} else if err == nil && offset-d.released >= releaseEvery {
		err = d.release(ctx, offset)
	}
	return d.check(err)
}

// release stops preserving the blocks before an offset, so that the guest can write there at full speed.
func (d *disk) release(ctx context.Context, until int64) error {
	until = until / protection.BlockSize * protection.BlockSize // QEMU 7.2 aborts on a part of a cluster
	for d.filtered() && d.released < until {
		n := min(nbd.MaxRequest, until-d.released)
		// If the trim fails, QEMU merely continues to preserve these blocks.
		if err, refusal := d.client.Trim(ctx, d.released, n), (*nbd.Refusal)(nil); err != nil && !errors.As(err, &refusal) {
			return err
		}
		d.released += n
	}
	return nil
}
