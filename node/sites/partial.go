package sites

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"quorate/protection"
)

const (
	// A transfer's data is kept if its rate is below slowLine bytes per second after measureLine. On a faster
	// link, repeating the transfer is cheaper than writing everything twice.
	slowLine    = 50 << 20
	measureLine = 2 * time.Second
	// partialReserve is the free space, in bytes, that kept data must leave on the volume in addition to what
	// the restore point still needs.
	partialReserve = 1 << 30
)

// partial keeps the data of a slow full transfer in sparse files next to the replicas. The first transfer of
// a VM may take days, and every backup or migration of the VM interrupts it. The next transfer offers the
// checksums of the kept data, so that it is not sent again. Nothing depends on the files, because the sender
// compares each block, so all errors are ignored.
type partial struct {
	dir   string
	began time.Time
	// received and total are the bytes of the disks that are sent whole.
	received, total int64
	// resumed means that an earlier transfer has left files. full means that the volume has no space for
	// them.
	resumed, full bool

	mu    sync.Mutex
	files map[string]*os.File // by disk
}

// partialDir returns the directory for a VM within that of a peer's replicas. No VM's name begins with a dot.
func partialDir(replicas, machine string) string { return filepath.Join(replicas, ".partial", machine) }

func newPartial(dir string) *partial {
	_, err := os.Stat(dir)
	return &partial{dir: dir, resumed: err == nil, files: map[string]*os.File{}}
}

// file returns the file of a disk, or nil. The peer chooses the disk's name, so that is not used as a path.
func (p *partial) file(disk string, flags int) *os.File {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files != nil && p.files[disk] == nil {
		if flags&os.O_CREATE != 0 {
			_ = os.MkdirAll(p.dir, 0o700)
		}
		name := sha256.Sum256([]byte(disk))
		p.files[disk], _ = os.OpenFile(filepath.Join(p.dir, hex.EncodeToString(name[:8])), os.O_RDWR|flags, 0o600)
	}
	return p.files[disk]
}

// close ends the transfer. Its files are removed if the restore point was stored.
func (p *partial) close(stored bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.files {
		_ = f.Close()
	}
	p.files = nil
	if stored {
		_ = os.RemoveAll(p.dir)
	}
}

// over adds the kept data to an earlier state of the disks; see sitelink.Receiving.Similar.
func (p *partial) over(earlier func(disk string) io.ReaderAt) func(disk string) io.ReaderAt {
	return func(disk string) io.ReaderAt {
		if kept := p.file(disk, 0); kept != nil {
			return layered{kept, earlier(disk)}
		}
		return earlier(disk)
	}
}

// layered reads the blocks of top that are not zero, and the others from below, which may be nil.
type layered struct{ top, below io.ReaderAt }

// ReadAt implements io.ReaderAt. What cannot be read is zero.
func (l layered) ReadAt(b []byte, offset int64) (int, error) {
	clear(b)
	_, _ = l.top.ReadAt(b, offset)
	for block := range slices.Chunk(b, protection.BlockSize) {
		if l.below != nil && isZero(block) {
			_, _ = l.below.ReadAt(block, offset)
		}
		offset += int64(len(block))
	}
	return len(b), nil
}

func isZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }

// keeping wraps a source so that data read from its disks is also saved.
func (p *partial) keeping(source protection.Source) protection.Source {
	return func(ctx context.Context, base protection.Base) (protection.Snapshot, error) {
		s, err := source(ctx, base)
		if err != nil {
			return nil, err
		}
		out := keptSnapshot{Snapshot: s}
		for _, d := range s.Disks() {
			// Checksums are not compared for a disk that is sent incrementally.
			if extents, changed, err := d.Extents(ctx); err == nil && !changed {
				for _, e := range extents {
					p.total += e.Length
				}
				d = keptDisk{d, p}
			}
			out.disks = append(out.disks, d)
		}
		p.began = time.Now()
		return out, nil
	}
}

type keptSnapshot struct {
	protection.Snapshot
	disks []protection.Disk
}

// Disks implements protection.Snapshot.
func (s keptSnapshot) Disks() []protection.Disk { return s.disks }

type keptDisk struct {
	protection.Disk
	p *partial
}

// Read implements protection.Disk. The disks of a transfer are read one after the other.
func (d keptDisk) Read(ctx context.Context, b []byte, offset int64) error {
	err := d.Disk.Read(ctx, b, offset)
	if err == nil {
		d.p.keep(d.Name(), b, offset)
	}
	return err
}

func (p *partial) keep(disk string, b []byte, offset int64) {
	p.received += int64(len(b))
	took := time.Since(p.began)
	p.resumed = p.resumed || took >= measureLine && float64(p.received) < slowLine*took.Seconds()
	if !p.resumed || p.full || isZero(b) {
		return
	}
	f := p.file(disk, os.O_CREATE)
	var fs unix.Statfs_t
	if f == nil || unix.Statfs(p.dir, &fs) != nil {
		return
	}
	if p.full = int64(fs.Bavail)*fs.Bsize < p.total-p.received+partialReserve; p.full {
		p.close(true)
		return
	}
	_, _ = f.WriteAt(b, offset)
}
