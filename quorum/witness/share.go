package witness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/host/mounts/mounttable"
	"quorate/internal/mutant"
	"quorate/quorum"
)

// Share stores a witness in a directory on a file system that all nodes mount. The host holds the lock on the
// file "head" and writes the heartbeat through the same descriptor: the file server breaks the lock of an
// unresponsive host, whose writes then fail. Each tenure has its own log file, so that a former host's late
// write goes to a file that is no longer read.
//
// A Share exists as long as the node monitors the witness; each session opens it again.
type Share struct {
	folder, cluster string
	logSize         int64
	files           Files
}

const (
	headName     = "head"
	headSize     = 2 * blockSize
	shareLogSize = 64 << 20
)

// ShareOptions are the options of a Share.
type ShareOptions struct {
	// Folder is the witness's own directory; see NewFolder.
	Folder    string
	ClusterID string
	// Guarded refuses unsuitable file systems; nil: the function Guarded. Tests with their own file
	// systems replace it.
	Guarded func(dir string) error
	// Files is the file system; nil: the one that is mounted on this server.
	Files Files
	// LogSize is the size of each tenure's log, in bytes; 0: 64 MiB.
	LogSize int64
}

// NewShare makes a Share. It opens nothing yet.
func NewShare(o ShareOptions) *Share {
	if o.Guarded == nil {
		o.Guarded = Guarded
	}
	if o.Files == nil {
		o.Files = mounted{guarded: o.Guarded, calls: newCalls()}
	}
	if o.LogSize == 0 {
		o.LogSize = shareLogSize
	}
	return &Share{folder: o.Folder, cluster: o.ClusterID, logSize: o.LogSize, files: o.Files}
}

// NewFolder returns the path of a new witness's subdirectory in dir. unique distinguishes several of them.
func NewFolder(dir, clusterID, unique string) string {
	return filepath.Join(dir, "quorate-witness-"+clusterID+"-"+unique)
}

func (s *Share) head() string { return filepath.Join(s.folder, headName) }

// LeaseTime returns for how long the file server keeps the lock of a silent host, or 0 if this node does not know that. It may block
// while the server does not respond.
func (s *Share) LeaseTime() time.Duration {
	folder, err := filepath.EvalSymlinks(s.folder)
	if err != nil {
		return 0
	}
	return mounttable.NFSLeaseTime(folder)
}

// Format creates the directory, which must not exist yet.
func (s *Share) Format(ctx context.Context, incarnation uint64) error {
	if err := s.files.Mkdir(ctx, s.folder); err != nil {
		return err
	}
	return s.files.Create(ctx, s.head(), append(encodeLabel(s.cluster, incarnation), encodeBeat(quorum.Beat{})...))
}

// Remove removes the directory of a former witness. No node may be hosting that witness.
func (s *Share) Remove(ctx context.Context) error {
	names, err := s.files.Logs(ctx, s.folder)
	for _, n := range append(names, s.head(), s.folder) {
		if failed := s.files.Remove(ctx, n); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// Probe checks from this node a share that another node has locked: it must be on a suitable file
// system and belong to the cluster, and locking it must fail.
func (s *Share) Probe(ctx context.Context) error {
	place, err := s.Open(ctx)
	if err != nil {
		return err
	}
	defer place.Close()
	if _, _, err := readHead(ctx, place, s.cluster, ^uint64(0)); err != nil {
		return err
	}
	held, err := place.Take(ctx, quorum.Beat{})
	switch {
	case errors.Is(err, disk.ErrConflict):
		return nil
	case err != nil:
		return err
	}
	return errors.Join(fmt.Errorf("%s: %w: this node got the lock that another node holds, so its locks do not work between nodes (for an "+
		"NFS server, nodes with the same host name are one client)", s.folder, ErrUnguarded), held.Release(ctx))
}

// Open opens the share for one session.
func (s *Share) Open(ctx context.Context) (Place, error) {
	head, err := s.files.OpenHead(ctx, s.head())
	if err != nil {
		return nil, fmt.Errorf("open the share: %w", err)
	}
	return &sharePlace{s: s, head: head}, nil
}

// sharePlace is one session on a share.
type sharePlace struct {
	s    *Share
	head Head
	log  LogFile // log of the tenure, if there is one
}

var (
	_ Place = (*sharePlace)(nil)
	_ Held  = (*sharePlace)(nil)
)

// ReadHead implements Place.
func (p *sharePlace) ReadHead(ctx context.Context, b []byte) error {
	return p.head.Read(ctx, b[:headSize])
}

// Take implements Place by acquiring the lock. If a former host still holds the lock, the file server breaks
// it when that host's lease expires.
func (p *sharePlace) Take(ctx context.Context, _ quorum.Beat) (Held, error) {
	if mutant.On("witness without its lock") {
		return p, nil
	}
	err := p.head.Lock(ctx)
	if errors.Is(err, disk.ErrConflict) {
		return nil, fmt.Errorf("%w: its host has the lock on %s, and the file server has not broken it yet: "+
			"that happens when the host has not answered for its lease time", err, p.s.folder)
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", p.s.head(), err)
	}
	return p, nil
}

// WriteHead implements Held.
func (p *sharePlace) WriteHead(ctx context.Context, b []byte, off int64) error {
	err := p.head.Write(ctx, b, off)
	if mutant.On("lost lock not noticed") {
		return ctx.Err()
	}
	return err
}

// Flush implements Held. Each write of the head is durable when it returns.
func (p *sharePlace) Flush(context.Context) error { return nil }

// logPrefix is the prefix of the names of logs.
const logPrefix = "log."

func (s *Share) logOf(b quorum.Beat) string {
	return filepath.Join(s.folder, fmt.Sprintf("%s%d.%d", logPrefix, b.Generation, b.Host))
}

// Log implements Held. The contents of the previous tenure's log are copied to a new file for this
// tenure, which is complete before the first heartbeat names it.
func (p *sharePlace) Log(ctx context.Context, voter uint64, last, next quorum.Beat) (Log, error) {
	s := p.s
	opt := journal.Options{Size: s.logSize, Owner: owner(s.cluster, voter)}
	var err error
	// An existing file comes from an unfinished takeover.
	if p.log, err = s.files.OpenLog(ctx, s.logOf(next), s.logSize); err != nil {
		p.log = nil
		return Log{}, fmt.Errorf("the witness's log: %w", err)
	}
	if needsNewLog(last, next) {
		err = resetLog(ctx, Log{p.log, journal.Options{Size: s.logSize, Owner: owner(s.cluster, nobody)}})
	} else if err = s.copyLog(ctx, last, p.log, opt); err != nil {
		err = fmt.Errorf("the log of the witness's last host: %w", err)
	}
	if err != nil {
		return Log{}, err
	}
	return Log{p.log, opt}, s.removeLogs(ctx, last)
}

// copyLog copies the voter's log from the previous tenure.
func (s *Share) copyLog(ctx context.Context, last quorum.Beat, to disk.Device, opt journal.Options) error {
	old, err := s.files.OpenLog(ctx, s.logOf(last), 0)
	if err != nil {
		return err
	}
	defer func() { _ = old.Close() }()
	_, kept, err := journal.Open(ctx, old, opt)
	if errors.Is(err, journal.ErrForeign) {
		return nil // no voter has started there
	}
	if err != nil {
		return err
	}
	j, err := journal.Create(ctx, to, opt, kept.Snapshot)
	if err != nil {
		return err
	}
	return j.Compact(ctx, kept.Snapshot, kept.Records)
}

// removeLogs removes the logs of generations before the last one. A removal that hangs may take
// effect much later, when another host has the witness, so it must not name a log that may still be
// used. The log of a failed takeover has the name that its host would use again, as long as no
// later generation has begun.
func (s *Share) removeLogs(ctx context.Context, last quorum.Beat) error {
	names, err := s.files.Logs(ctx, s.folder)
	for _, n := range names {
		var b quorum.Beat
		if _, parse := fmt.Sscanf(filepath.Base(n), logPrefix+"%d.%d", &b.Generation, &b.Host); parse == nil && b.Generation < last.Generation {
			err = errors.Join(err, s.files.Remove(ctx, n))
		}
	}
	return err
}

// Release implements Held.
func (p *sharePlace) Release(ctx context.Context) error { return p.head.Unlock(ctx) }

// Close implements Place. It does not wait: if a call hangs, the file is closed and the lock released when
// that call returns.
func (p *sharePlace) Close() error {
	var err error
	if p.log != nil {
		err = p.log.Close()
	}
	return errors.Join(err, p.head.Close())
}
