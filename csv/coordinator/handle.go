package coordinator

import (
	"errors"
	"fmt"
	"syscall"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
	"quorate/host/disk"
)

// errNoResponse ends a request without a response: either the client is gone, or it will resend the request
// to the next coordinator.
var errNoResponse = errors.New("no response")

// request is one request in progress. Its methods are called with the coordinator's mu held.
type request struct {
	*Coordinator
	s  *session
	id uint64
	// key identifies the stored result of the request.
	key uint64
}

// handle executes one request.
func (c *Coordinator) handle(s *session, m *csvpb.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() {
		delete(s.running, m.Id)
		delete(s.cancelled, m.Id)
	}()
	r := &request{Coordinator: c, s: s, id: m.Id, key: resultKey(m)}
	resp, err := r.dispatch(m)
	if errors.Is(err, syscall.ENOSPC) && needsSpace(m) {
		if err = r.awaitFreeing(freeingWaitForSpace); err == nil {
			err = r.awaitUnmap()
		}
		if err == nil {
			resp, err = r.dispatch(m)
		}
	}
	if errors.Is(err, errNoResponse) {
		return
	}
	if err != nil {
		resp = &csvpb.Response{Errno: int32(errno(err)), Message: err.Error()}
	}
	if m.Answered > s.forgotten+maxRequests/16 && !c.stopping {
		s.forgotten = m.Answered
		c.v.Forget(s.incarnation, m.Answered)
		c.changedLocked()
	}
	resp.Id = m.Id
	c.send(s, &csvpb.ToClient{Body: &csvpb.ToClient_Response{Response: resp}})
}

func errno(err error) syscall.Errno {
	if e, ok := errors.AsType[syscall.Errno](err); ok {
		return e
	}
	return syscall.EIO
}

func isFenced(err error) bool {
	return errors.Is(err, disk.ErrConflict) || errors.Is(err, disk.ErrClosed) || errors.Is(err, disk.ErrFenced)
}

func (r *request) dispatch(m *csvpb.Request) (*csvpb.Response, error) {
	switch op := m.Op.(type) {
	case *csvpb.Request_Lookup:
		return r.lookup(op.Lookup)
	case *csvpb.Request_GetInode:
		return r.getInode(op.GetInode)
	case *csvpb.Request_Create:
		return r.create(op.Create)
	case *csvpb.Request_Link:
		return r.link(op.Link)
	case *csvpb.Request_Remove:
		return r.remove(op.Remove)
	case *csvpb.Request_Rename:
		return r.rename(op.Rename)
	case *csvpb.Request_SetAttr:
		return r.setAttr(op.SetAttr)
	case *csvpb.Request_ReadDir:
		return r.readDir(op.ReadDir)
	case *csvpb.Request_Open:
		return r.open(op.Open)
	case *csvpb.Request_Close:
		return r.close(op.Close)
	case *csvpb.Request_Map:
		return r.mapBlocks(op.Map)
	case *csvpb.Request_Commit:
		return r.commitWrite(op.Commit)
	case *csvpb.Request_Allocate:
		return r.allocate(op.Allocate)
	case *csvpb.Request_SetLock:
		return r.setLock(op.SetLock)
	case *csvpb.Request_TestLock:
		return r.testLock(op.TestLock)
	case *csvpb.Request_ReleaseLocks:
		return r.releaseLocks(op.ReleaseLocks)
	case *csvpb.Request_StatFs:
		return r.statFS()
	case *csvpb.Request_GetXattr:
		return r.getXattr(op.GetXattr)
	case *csvpb.Request_SetXattr:
		return r.setXattr(op.SetXattr)
	case *csvpb.Request_RemoveXattr:
		return r.removeXattr(op.RemoveXattr)
	case *csvpb.Request_ListXattr:
		return r.listXattr(op.ListXattr)
	case *csvpb.Request_Redirect:
		return r.redirect(op.Redirect)
	case *csvpb.Request_Readmit:
		return r.readmit()
	case *csvpb.Request_ReadDevice:
		return r.readDevice(op.ReadDevice)
	case *csvpb.Request_WriteDevice:
		return r.writeDevice(op.WriteDevice)
	case *csvpb.Request_FlushDevice:
		return r.flushDevice()
	}
	return nil, fmt.Errorf("this coordinator does not support request %d; upgrade its node: %w", m.Id, syscall.ENOSYS)
}

// wait blocks until the grace period is over and ready returns true.
func (r *request) wait(ready func() bool) error {
	for {
		switch {
		case r.stopping || r.s.gone:
			return errNoResponse
		case r.s.cancelled[r.id]:
			return fmt.Errorf("request %d was cancelled: %w", r.id, syscall.EINTR)
		case len(r.awaited) == 0 && ready():
			return nil
		}
		r.cond.Wait()
	}
}

// awaitExclusive waits until no other client has a lease on the inodes that find returns. It calls find after
// every wakeup, because names may have changed.
func (r *request) awaitExclusive(find func() []uint64) error {
	return r.wait(func() bool {
		all := true
		for _, ino := range find() {
			ask, ok := r.leases.Blockers(r.s.node, ino, csv.Exclusive)
			r.recall(ask)
			all = all && ok
		}
		return all
	})
}

// awaitNoLeases waits until no node, including the requesting one, has a lease on ino.
func (r *request) awaitNoLeases(ino uint64) error {
	return r.wait(func() bool {
		ask, ok := r.leases.Exclude(ino)
		r.recall(ask)
		return ok
	})
}

// awaitShared waits until the client can be granted a shared lease on the inode that find returns.
func (r *request) awaitShared(find func() uint64) error {
	return r.wait(func() bool {
		ask, ok := r.leases.Blockers(r.s.node, find(), csv.Shared)
		r.recall(ask)
		return ok
	})
}

func (c *Coordinator) recall(ask []csv.Recall) {
	for _, a := range ask {
		if s := c.sessions[a.Holder]; s != nil {
			c.send(s, &csvpb.ToClient{Body: &csvpb.ToClient_Recall{Recall: &csvpb.Recall{Ino: a.Ino, Keep: uint32(a.Keep)}}})
		}
	}
}

// storedResponse returns the stored result if the request was already executed.
func (r *request) storedResponse() (*csvpb.Response, bool) {
	ino, ok := r.v.Result(r.s.incarnation, r.key)
	if !ok {
		return nil, false
	}
	i, err := r.v.Stat(ino)
	if err != nil {
		return &csvpb.Response{}, true
	}
	return r.withLease(i, csv.None), true
}

// recordResult stores the result of a change that must not be executed twice, and returns the response.
func (r *request) recordResult(i volume.Inode, grant csv.Mode) *csvpb.Response {
	r.v.Record(r.s.incarnation, r.key, i.Ino)
	r.s.trackOrigin(r.Coordinator, r.key)
	r.changedLocked()
	return r.withLease(i, grant)
}

// withLease builds a response with an inode and the client's lease on that inode.
func (r *request) withLease(i volume.Inode, grant csv.Mode) *csvpb.Response {
	n := r.leases.Grant(r.s.node, i.Ino, grant)
	return &csvpb.Response{Inode: r.inodeTo(i), Lease: uint32(r.leases.Mode(r.s.node, i.Ino)), Grant: n}
}
