package client

import (
	"fmt"
	"syscall"

	"quorate/csv/csvpb"
)

func (c *Client) inode(ino uint64) *inode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inodeLocked(ino)
}

// overlay returns a copy of an inode with the changes that only this node knows.
func (c *Client) overlay(i *csvpb.Inode) *csvpb.Inode {
	out := &csvpb.Inode{
		Ino: i.Ino, Mode: i.Mode, Nlink: i.Nlink, Uid: i.Uid, Gid: i.Gid, Rdev: i.Rdev, Size: i.Size, Blocks: i.Blocks,
		Atime: i.Atime, Mtime: i.Mtime, Ctime: i.Ctime, Target: i.Target, HasXattrs: i.HasXattrs,
	}
	if in := c.inodes[i.Ino]; in != nil {
		size, mtime := in.localSize()
		out.Size = max(out.Size, size)
		if mtime != 0 && mtime > out.Mtime { // out.Mtime may be before 1970
			out.Mtime, out.Ctime = mtime, max(mtime, out.Ctime)
		}
	}
	return out
}

// inodeOf executes a request that returns an inode. touched lists the other inodes that the request changes.
func (c *Client) inodeOf(req *csvpb.Request, touched ...uint64) (*csvpb.Inode, error) {
	resp, err := c.do(req, func(r *csvpb.Response) {
		if r.Errno == 0 {
			c.markStale(touched...)
		}
	}, nil)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if resp.Inode == nil {
		return nil, nil
	}
	return c.overlay(resp.Inode), nil
}

// Lookup finds a name in a directory. A directory's lease is recalled before another node changes it, and
// responses arrive in the order of the operations. A result obtained under the lease is therefore valid for
// as long as the lease is held.
func (c *Client) Lookup(dir uint64, name string) (*csvpb.Inode, error) {
	c.mu.Lock()
	if i, err := c.cachedLookup(dir, name); i != nil || err != nil {
		c.mu.Unlock()
		return i, err
	}
	k := c.startLookup(dir, name)
	c.mu.Unlock()
	resp, err := c.finish(k, nil)
	if err != nil || resp.Inode == nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.overlay(resp.Inode), nil
}

// maxAhead is the number of pending requests at which prefetching of names stops. A coordinator disconnects a
// node with 1,024 pending requests, and responds to none while it waits for another node.
const maxAhead = 512

// LookAhead prefetches the uncached names concurrently, so that subsequent lookups need no round trip each.
func (c *Client) LookAhead(dir uint64, entries []*csvpb.Entry) {
	var calls []*call
	c.mu.Lock()
	for _, e := range entries {
		if len(c.link.calls) >= maxAhead {
			break
		}
		if i, err := c.cachedLookup(dir, string(e.Name)); i == nil && err == nil {
			calls = append(calls, c.startLookup(dir, string(e.Name)))
		}
	}
	c.mu.Unlock()
	for _, k := range calls {
		_, _ = c.finish(k, nil) // a later Lookup of the name gets the error
	}
}

// startLookup sends a lookup request. The caller holds mu.
func (c *Client) startLookup(dir uint64, name string) *call {
	return c.start(&csvpb.Request{Op: &csvpb.Request_Lookup{Lookup: &csvpb.Lookup{Dir: dir, Name: []byte(name)}}}, func(r *csvpb.Response) {
		switch {
		case r.Errno == 0 && r.Inode != nil:
			c.cacheName(dir, name, r.Inode.Ino)
		case syscall.Errno(r.Errno) == syscall.ENOENT:
			c.cacheName(dir, name, 0)
		}
	})
}

// cachedLookup looks a name up in the cache, and returns nil, nil on a miss. The caller holds mu.
func (c *Client) cachedLookup(dir uint64, name string) (*csvpb.Inode, error) {
	d := c.inodes[dir]
	if !d.current() {
		return nil, nil
	}
	ino, ok := d.names[name]
	switch in := c.inodes[ino]; {
	case !ok:
		return nil, nil
	case ino == 0:
		d.used = c.tick
		return nil, fmt.Errorf("%q in directory %d: %w", name, dir, syscall.ENOENT)
	case !in.current():
		return nil, nil
	default:
		d.used, in.used = c.tick, c.tick
		return c.overlay(in.attr), nil
	}
}

// cacheName caches the result of a lookup. The caller holds mu.
func (c *Client) cacheName(dir uint64, name string, ino uint64) {
	d := c.inodes[dir]
	if !d.current() {
		return
	}
	if d.names == nil || len(d.names) >= maxInodes {
		d.names = map[string]uint64{}
	}
	d.names[name] = ino
}

// Stat returns an inode's current attributes, consistent across all nodes.
func (c *Client) Stat(ino uint64) (*csvpb.Inode, error) {
	c.mu.Lock()
	if in := c.inodes[ino]; in.current() {
		defer c.mu.Unlock()
		in.used = c.tick
		return c.overlay(in.attr), nil
	}
	c.mu.Unlock()
	return c.inodeOf(&csvpb.Request{Op: &csvpb.Request_GetInode{GetInode: &csvpb.GetInode{Ino: ino}}})
}

// Create creates an inode under a new name.
func (c *Client) Create(m *csvpb.Create) (*csvpb.Inode, error) {
	m.Open = false
	return c.inodeOf(&csvpb.Request{Op: &csvpb.Request_Create{Create: m}, Origin: c.origin}, m.Dir)
}

// CreateOpen creates and opens a file. It opens an existing file unless m.Exclusive is set.
func (c *Client) CreateOpen(m *csvpb.Create) (*csvpb.Inode, error) {
	m.Open = true
	resp, err := c.do(&csvpb.Request{Op: &csvpb.Request_Create{Create: m}, Origin: c.origin}, func(r *csvpb.Response) {
		if r.Errno == 0 {
			c.markStale(m.Dir)
		}
		if r.Errno == 0 && r.Inode != nil {
			c.opens[r.Inode.Ino]++
			c.scheduleMapping(c.inodeLocked(r.Inode.Ino))
		}
	}, nil)
	if err != nil {
		return nil, err
	}
	if resp.Inode == nil {
		return nil, fmt.Errorf("%q was created, but removed since then: %w", m.Name, syscall.ESTALE)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.overlay(resp.Inode), nil
}

// Link gives an inode another name.
func (c *Client) Link(ino, dir uint64, name string) (*csvpb.Inode, error) {
	return c.inodeOf(&csvpb.Request{Op: &csvpb.Request_Link{Link: &csvpb.Link{Ino: ino, Dir: dir, Name: []byte(name)}}, Origin: c.origin}, dir)
}

// Remove removes a name. If directory is set, the name must refer to a directory.
func (c *Client) Remove(dir uint64, name string, directory bool) error {
	req := &csvpb.Request{
		Op: &csvpb.Request_Remove{Remove: &csvpb.Remove{Dir: dir, Name: []byte(name), Directory: directory}}, Origin: c.origin,
	}
	_, err := c.do(req, func(r *csvpb.Response) {
		if r.Errno == 0 {
			c.markStale(dir)
			if r.Inode != nil {
				c.markStale(r.Inode.Ino)
			}
		}
	}, nil)
	return err
}

// Rename moves a name; flags are those of renameat2(2). Earlier writes are recorded first, so that
// a file that replaces another one has either the old or the new contents, whatever fails.
func (c *Client) Rename(dir uint64, name string, newDir uint64, newName string, flags uint32) error {
	if err := c.flushAll(); err != nil {
		return err
	}
	req := &csvpb.Request{Op: &csvpb.Request_Rename{Rename: &csvpb.Rename{
		Dir: dir, Name: []byte(name), NewDir: newDir, NewName: []byte(newName), Flags: flags,
	}}, Origin: c.origin}
	_, err := c.do(req, func(r *csvpb.Response) {
		if r.Errno != 0 {
			return
		}
		c.markStale(dir, newDir)
		for _, in := range c.inodes { // the response does not say which inode was moved
			in.stale = true
		}
		if r.Inode != nil {
			c.markStale(r.Inode.Ino)
		}
	}, nil)
	return err
}

// SetAttr changes attributes, including the size. Earlier writes are recorded first, with their time.
func (c *Client) SetAttr(m *csvpb.SetAttr) (*csvpb.Inode, error) {
	if err := c.flushFile(m.Ino); err != nil {
		return nil, err
	}
	if m.Mtime != nil || m.Size != nil {
		c.mu.Lock()
		if in := c.inodes[m.Ino]; in != nil {
			in.mtime = 0
		}
		c.mu.Unlock()
	}
	return c.inodeOf(&csvpb.Request{Op: &csvpb.Request_SetAttr{SetAttr: m}, Origin: c.origin})
}

// ReadDir lists a whole directory, without "." and "..".
func (c *Client) ReadDir(dir uint64) ([]*csvpb.Entry, error) {
	var all []*csvpb.Entry
	var after []byte
	for {
		resp, err := c.do(&csvpb.Request{Op: &csvpb.Request_ReadDir{ReadDir: &csvpb.ReadDir{Dir: dir, After: after, Limit: 1024}}}, nil, nil)
		if err != nil {
			return nil, err
		}
		if len(resp.Entries) == 0 {
			return all, nil
		}
		all = append(all, resp.Entries...)
		after = all[len(all)-1].Name
	}
}

// StatFS returns the volume's size and free space, in bytes.
func (c *Client) StatFS() (size, free int64, err error) {
	resp, err := c.do(&csvpb.Request{Op: &csvpb.Request_StatFs{StatFs: &csvpb.StatFS{}}}, nil, nil)
	if err != nil {
		return 0, 0, err
	}
	return resp.Size, resp.Free, nil
}
