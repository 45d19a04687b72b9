package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"quorate/host/disk"
	"quorate/quorum/witness"
)

// fileServer is an NFSv4 server with one export (RFC 8881). Locks are leased to clients, reclaimed in a grace
// period after a restart, and broken when their client's lease expires. Uncommitted writes may be lost when
// the server loses power, so a client keeps them until they are committed, and resends them.
type fileServer struct {
	w     *world
	files map[string]*shareFile // by path
	dirs  map[string]bool
	down  bool
	slow  time.Duration // added to each call
	lease time.Duration
	// courteous means that a silent client's state is kept until another client requests a conflicting lock,
	// as in Linux since 5.19.
	courteous bool
	boot      int           // raised at each restart
	grace     time.Duration // the end of the grace period, in which locks can only be reclaimed
	// reclaims are the clients that may take their locks back in the grace period.
	reclaims map[*mount]bool
}

// newFileServer uses a separate random source, so that runs without a share do not depend on it. first
// reports whether the cluster starts with a share witness.
func newFileServer(w *world) (s *fileServer, first bool) {
	r := rand.New(rand.NewPCG(w.opt.Seed, 0x5a4e))
	return &fileServer{
		w: w, files: map[string]*shareFile{}, dirs: map[string]bool{}, lease: 3*time.Second + time.Duration(r.Int64N(int64(9*time.Second))),
		courteous: r.IntN(2) == 0, reclaims: map[*mount]bool{},
	}, r.IntN(3) == 0 || w.opt.Theme == "share"
}

// restart restarts the server. If power is true, uncommitted writes are lost.
func (s *fileServer) restart(power bool) {
	if s.w.e.now >= s.grace {
		clear(s.reclaims) // a client that missed the previous grace period may not reclaim now
	}
	for _, name := range sorted(s.files) {
		f := s.files[name]
		if power {
			f.s.lose()
		}
		if f.holder != nil {
			s.reclaims[f.holder.m] = true
			f.holder = nil
		}
	}
	s.boot++
	s.grace = s.w.e.now + s.lease
}

// shareFile is the server's copy of a file.
type shareFile struct {
	s      *store
	size   int64
	gone   bool // the file was removed
	holder *shareHead
}

// mount is a node's kernel NFS client. It lives from boot until power loss.
type mount struct {
	s     *fileServer
	n     *node
	dead  bool
	boot  int           // the server boot in which the client's state was established
	seen  time.Duration // when the server last heard from the client
	heads []*shareHead  // that are open
	// pending holds the writes that are not known to be committed, by file and block.
	pending map[*shareFile]map[int64][]byte
	ticks   bool
	met     bool // the client has contacted the server
}

var _ witness.Files = shareFiles{}

// shareFiles is the mount, as one process uses it.
type shareFiles struct {
	m *mount
	p *process
}

// mounted returns the node's NFS client, creating it if necessary.
func (n *node) mounted() *mount {
	if n.mount == nil {
		n.mount = &mount{s: n.w.server, n: n, seen: n.w.e.now, boot: n.w.server.boot, pending: map[*shareFile]map[int64][]byte{}}
	}
	return n.mount
}

// share returns a witness directory as a process on the node sees it.
func (n *node) share(p *process, folder string) *witness.Share {
	return witness.NewShare(witness.ShareOptions{Folder: folder, ClusterID: n.w.id, Files: shareFiles{n.mounted(), p}, LogSize: shareLog})
}

// shareLog is the size of the log of a tenure, in bytes.
const shareLog = 4 << 20

func (m *mount) reached() bool { return !m.s.down && !m.n.shareLost && !m.n.frozen }

// contact updates the client's lease and lock state, as every call to the server does.
func (m *mount) contact() {
	s, now := m.s, m.s.w.e.now
	for _, f := range s.files { // release the locks that the node held before its power loss
		if !m.met && f.holder != nil && f.holder.m.n == m.n && f.holder.m.dead {
			f.holder = nil
		}
	}
	m.met = true
	if s.boot != m.boot {
		m.boot = s.boot
		for _, h := range m.heads {
			if may := now < s.grace && s.reclaims[m] && h.f.holder == nil; h.locked && may {
				h.f.holder = h
			} else if h.locked {
				h.lost = true
			}
		}
	}
	if now-m.seen > s.lease && !s.courteous {
		m.expire()
	}
	m.seen = now
	m.heads = slices.DeleteFunc(m.heads, func(h *shareHead) bool {
		over := h.isReleased()
		if over && h.f.holder == h {
			h.f.holder = nil
		}
		return over
	})
}

// expire makes the server break the client's locks.
func (m *mount) expire() {
	for _, h := range m.heads {
		if h.f.holder == h {
			h.f.holder, h.lost = nil, true
			m.s.w.done.Broken++
			m.s.w.tell("share", "breaks the lock of %s", m.n.name)
		}
	}
}

// tick simulates the kernel, which renews the lease and closes the files of dead processes.
func (m *mount) tick() {
	if m.dead || len(m.heads) == 0 {
		m.ticks = false
		return
	}
	due := m.s.w.e.now-m.seen > m.s.lease/3 || slices.ContainsFunc(m.heads, (*shareHead).isReleased)
	if due && m.reached() {
		m.contact()
	}
	m.s.w.e.after(100*time.Millisecond, nil, m.tick)
}

// call makes a call to the server. As on a hard mount, it blocks while the server does not respond, and may
// still be executed after the caller has timed out. If early is set, the call is also served during the grace
// period.
func (f shareFiles) call(ctx context.Context, early bool, do func() error) error {
	return f.callAndNotify(ctx, early, do, func() {})
}

// callAndNotify is like call. It calls returned when the system call returns, even if the caller has abandoned it.
func (f shareFiles) callAndNotify(ctx context.Context, early bool, do func() error, returned func()) error {
	if err := ctx.Err(); err != nil {
		returned()
		return err
	}
	m, e := f.m, f.m.s.w.e
	s := e.signal()
	var result error
	answer := func(err error) {
		if !s.done {
			result = err
			s.fire()
		}
	}
	if c := contextOf(ctx); c != nil {
		h := c.onEnd(func() { answer(fmt.Errorf("the file server does not answer: %w", c.err)) })
		defer h.remove()
	}
	var try func()
	again := func() { e.after(e.between(50*time.Millisecond, 800*time.Millisecond), nil, try) }
	try = func() {
		switch {
		case m.dead || f.p.dead:
			return
		case !m.reached():
			again()
			return
		}
		e.after(m.s.w.travel()+m.s.slow, nil, func() {
			if m.dead || !m.reached() {
				again()
				return
			}
			m.contact()
			if !early && e.now < m.s.grace {
				again()
				return
			}
			boot, err := m.s.boot, do()
			var back func()
			back = func() {
				switch {
				case m.s.boot != boot: // the response was lost when the server restarted
					again()
				case !m.reached():
					e.after(e.between(50*time.Millisecond, 800*time.Millisecond), nil, back)
				default:
					returned()
					answer(err)
				}
			}
			e.after(m.s.w.travel(), nil, back)
		})
	}
	try()
	s.wait()
	return result
}

// Errors with the kernel's wording.
var (
	errNoFile = fmt.Errorf("no such file or directory")
	errExists = fmt.Errorf("file exists")
	errStale  = fmt.Errorf("stale file handle")
)

// Mkdir implements witness.Files.
func (f shareFiles) Mkdir(ctx context.Context, dir string) error {
	return f.call(ctx, false, func() error {
		if f.m.s.dirs[dir] {
			return errExists
		}
		f.m.s.dirs[dir] = true
		return nil
	})
}

// Create implements witness.Files.
func (f shareFiles) Create(ctx context.Context, name string, data []byte) error {
	return f.call(ctx, false, func() error {
		if f.m.s.files[name] != nil {
			return errExists
		}
		made := &shareFile{s: newStore(f.m.s.w.e), size: int64(len(data))}
		made.s.write(data, 0)
		made.s.flush()
		f.m.s.files[name] = made
		return nil
	})
}

// Logs implements witness.Files.
func (f shareFiles) Logs(ctx context.Context, folder string) (paths []string, err error) {
	err = f.call(ctx, false, func() error {
		paths = nil
		for _, name := range sorted(f.m.s.files) {
			if path.Dir(name) == folder && strings.HasPrefix(path.Base(name), "log.") {
				paths = append(paths, name)
			}
		}
		return nil
	})
	return paths, err
}

// Remove implements witness.Files.
func (f shareFiles) Remove(ctx context.Context, name string) error {
	return f.call(ctx, false, func() error {
		switch have := f.m.s.files[name]; {
		case have != nil:
			have.gone = true
			delete(f.m.s.files, name)
		case f.m.s.dirs[name]:
			delete(f.m.s.dirs, name)
		default:
			return errNoFile
		}
		return nil
	})
}

// OpenHead implements witness.Files.
func (f shareFiles) OpenHead(ctx context.Context, name string) (witness.Head, error) {
	h := &shareHead{shareFiles: f}
	err := f.call(ctx, false, func() error {
		if h.f = f.m.s.files[name]; h.f == nil {
			return errNoFile
		}
		f.m.heads = append(f.m.heads, h)
		if !f.m.ticks {
			f.m.ticks = true
			f.m.s.w.e.after(0, nil, f.m.tick)
		}
		return nil
	})
	if err != nil {
		h.closed = true
		return nil, err
	}
	return h, nil
}

// OpenLog implements witness.Files.
func (f shareFiles) OpenLog(ctx context.Context, name string, size int64) (witness.LogFile, error) {
	d := &shareLogFile{shareFiles: f}
	err := f.call(ctx, false, func() error {
		if size > 0 {
			if old := f.m.s.files[name]; old != nil {
				old.gone = true
			}
			f.m.s.files[name] = &shareFile{s: newStore(f.m.s.w.e), size: size}
		}
		if d.f = f.m.s.files[name]; d.f == nil {
			return errNoFile
		}
		d.info = disk.Info{URL: name, Size: d.f.size, BlockSize: blockSize}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}
